// Roles grant access by name, and names are reused. This keeps the retained logs of a name's
// earlier use from its new users. Nothing happens at a removal, so no node can miss one.
// @see docs/design/logs.md#authorization
import type { LogCutoff } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { ALL_STACKS, matches } from '../../services/permissions/permissions.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'

/** Returns the times from which the user may read retained logs. The first match applies. */
export function logCutoffs(tx: ReadTx, user: Principal): readonly LogCutoff[] {
  // allows() would make an open stream depend on each name that is tested.
  const patterns = user.rights.grants.flatMap(each =>
    each.rights.includes('logs') ? each.stacks : [],
  )
  if (patterns.some(pattern => matches(pattern, ALL_STACKS))) return []
  const isGranted = ({ owner }: LogCutoff): boolean => patterns.some(each => matches(each, owner))
  const stacks = tx
    .list('stack')
    .filter(({ removing }) => !removing)
    .map(each => ({ owner: nameOf(each), atMs: each.recreatedAtMs ?? each.meta?.createdAtMs ?? 0 }))
  const workloads = [...tx.list('service'), ...tx.list('container')].map(each => ({
    owner: storedOwner(each),
    atMs: each.meta?.createdAtMs ?? 0,
  }))
  // A removed stack's workloads can outlast the creation of its successor.
  const names = new Set(stacks.map(({ owner }) => owner.toLowerCase()))
  const others = workloads.filter(({ owner }) => !names.has(owner.toLowerCase()))
  const all = [...stacks, ...others, ...grantTimes(tx, user)].toSorted((a, b) => a.atMs - b.atMs)
  const first = new Map<string, LogCutoff>()
  for (const each of all) if (!first.has(each.owner)) first.set(each.owner, each)
  return [...first.values()].filter(isGranted)
}

/** Returns since when the user has certainly had each pattern. */
function grantTimes(tx: ReadTx, { credential, roles }: Principal): readonly LogCutoff[] {
  const { spec, meta } = tx.get('credential', credential.parentId) ?? credential
  const assignedMs = tx.get('user', spec?.userId ?? '')?.meta?.updatedAtMs ?? meta?.createdAtMs ?? 0
  return roles
    .flatMap(name => tx.byName('role', name))
    .flatMap(role => {
      const atMs = Math.max(assignedMs, role.meta?.updatedAtMs ?? 0)
      return role.spec?.rights.includes('logs')
        ? role.spec.stacks.map(owner => ({ owner, atMs }))
        : []
    })
}
