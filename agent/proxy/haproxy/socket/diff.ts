// Computes the socket commands that change a running HAProxy's servers and maps to those of a plan.
import { join } from 'node:path'
import type { HaproxyBackend, HaproxyMap, HaproxyPlan } from '../types.ts'
import {
  addEntry,
  addServer,
  deleteEntry,
  type HaproxyCommand,
  setEntry,
  setServerAddress,
  setServerState,
} from './commands.ts'

export interface LoadedServer {
  readonly address: string
  readonly port: number
  /** Undefined if the server is neither ready nor in maintenance mode. */
  readonly isReady: boolean | undefined
}

export interface LoadedBackend extends Omit<HaproxyBackend, 'servers'> {
  readonly servers: ReadonlyMap<string, LoadedServer>
}

/** What a running HAProxy contains: either the last applied plan, or what was read back. */
export interface HaproxyContents extends Pick<HaproxyPlan, 'maps' | 'certificates'> {
  /** By their names in HAProxy, so each twin has an entry of its own. */
  readonly backends: ReadonlyMap<string, LoadedBackend>
}

export interface HaproxyChanges {
  /** Each batch may be sent only after all commands in the earlier batches have succeeded. */
  readonly batches: readonly (readonly HaproxyCommand[])[]
  /** The servers that are no longer planned, as `backend/server`, to be deleted once idle. */
  readonly retired: ReadonlySet<string>
}

const NO_BACKEND: LoadedBackend = { routeId: '', servers: new Map() }

/**
 * A route's servers exist before a map refers to them, and leave only after the maps have changed.
 * The order is reversed for a backend that passes from one route to another: it has no ready server
 * while the maps change, so that neither route's requests reach the other route's tasks.
 * Entries are written in the order of the plan, and deleted in the reverse order.
 * @param retiredBefore the servers that are in maintenance mode and have not been deleted yet
 */
export function diffContents(
  dir: string,
  from: Pick<HaproxyContents, 'maps' | 'backends'>,
  to: Pick<HaproxyPlan, 'maps' | 'backends'>,
  retiredBefore: ReadonlySet<string>,
): HaproxyChanges {
  const retired = new Set(retiredBefore)
  const backends = [...to.backends]
    .filter(([name, backend]) => backend !== from.backends.get(name))
    .map(([name, backend]) => {
      const before = from.backends.get(name) ?? NO_BACKEND
      const { enable, disable } = diffServers(name, before, backend, retired)
      return changesRoute(before, backend)
        ? { first: disable, last: enable }
        : { first: enable, last: disable }
    })
  const maps = [...to.maps]
    .filter(([file, map]) => map.entries !== from.maps.get(file)?.entries)
    .map(([file, map]) => diffMap(join(dir, file), from.maps.get(file)?.entries ?? new Map(), map))
  const batches = [
    backends.flatMap(backend => backend.first),
    ...maps.map(map => map.writes),
    ...maps.map(map => map.deletions).toReversed(),
    backends.flatMap(backend => backend.last),
  ]
  return { batches: batches.filter(batch => batch.length > 0), retired }
}

function changesRoute(from: LoadedBackend, to: HaproxyBackend): boolean {
  const wasUsed = from.routeId !== '' || from.servers.size > 0
  const isSame = to.routeId === from.routeId && to.ownerId === from.ownerId
  return wasUsed && to.routeId !== '' && !isSame
}

/** Also updates `retired`. */
function diffServers(
  backend: string,
  from: LoadedBackend,
  to: HaproxyBackend,
  retired: Set<string>,
): { enable: HaproxyCommand[]; disable: HaproxyCommand[] } {
  const enable: HaproxyCommand[] = []
  const disable: HaproxyCommand[] = []
  for (const [name, server] of to.servers) {
    const id = `${backend}/${name}`
    const before = from.servers.get(name)
    const wasRetired = retired.delete(id)
    if (!before && !wasRetired) enable.push(addServer(id, server))
    if (before && (before.address !== server.address || before.port !== server.port))
      enable.push(setServerAddress(id, server))
    if (server.isReady === (before ? before.isReady : false)) continue
    if (server.isReady) enable.push(setServerState(id, true))
    else disable.push(setServerState(id, false))
  }
  for (const [name, server] of from.servers) {
    if (to.servers.has(name)) continue
    retired.add(`${backend}/${name}`)
    if (server.isReady !== false) disable.push(setServerState(`${backend}/${name}`, false))
  }
  return { enable, disable }
}

function diffMap(
  path: string,
  from: HaproxyMap['entries'],
  { kind, entries }: HaproxyMap,
): { writes: HaproxyCommand[]; deletions: HaproxyCommand[] } {
  const writes: HaproxyCommand[] = []
  const deletions: HaproxyCommand[] = []
  for (const [key, value] of entries) {
    const before = from.get(key)
    if (before === undefined) writes.push(addEntry(kind, path, key, value))
    else if (before !== value) writes.push(setEntry(path, key, value))
  }
  for (const key of from.keys()) if (!entries.has(key)) deletions.push(deleteEntry(kind, path, key))
  return { writes, deletions: deletions.toReversed() }
}
