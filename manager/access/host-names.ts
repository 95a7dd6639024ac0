// A certificate has no owner. Its permissions are those of the stacks that route its host name.
import type { Permission } from '../../services/permissions/permissions.ts'
import { routedWorkloads } from '../routes/routed-workloads.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'

/** Caches the owners of each host name, because a list checks many names in one view. */
const OWNERS = new WeakMap<ReadTx, { version: number; byHost: Map<string, Set<string>> }>()

/** Whether the user has the permission on all stacks, or on a stack that routes `host`. */
export function allowsHostName(
  tx: ReadTx,
  { rights }: Principal,
  permission: Permission,
  host: string,
): boolean {
  if (rights.allowsAllStacks(permission)) return true
  return [...(ownersByHost(tx).get(host) ?? [])].some(owner => rights.allows(permission, owner))
}

function ownersByHost(tx: ReadTx): ReadonlyMap<string, ReadonlySet<string>> {
  const cached = OWNERS.get(tx)
  if (cached?.version === tx.version) return cached.byHost
  const byHost = new Map<string, Set<string>>()
  for (const { owner, routes } of routedWorkloads(tx))
    for (const { host } of routes) byHost.getOrInsertComputed(host, () => new Set()).add(owner)
  OWNERS.set(tx, { version: tx.version, byHost })
  return byHost
}
