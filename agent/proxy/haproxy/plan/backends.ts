// Assigns a backend to each route. Adding a backend requires a reload, so there are spare ones.
import type { HaproxyBackend } from '../types.ts'
import { backendName } from './names.ts'
import { reuseMap } from './reuse.ts'
import { equal } from '../../../../runtime/equal.ts'

/** The number of backends is a multiple of this. */
const GROWTH_STEP = 128
/** A reload makes room for this many times the routes. Spare backends use memory too. */
const GROWTH_FACTOR = 1.25
const SPARE: HaproxyBackend = { routeId: '', servers: new Map() }

/**
 * Returns all backends by name. Spare backends are taken in the order of the result, in which freed
 * ones come last. A backend is never freed and taken in the same plan.
 *
 * A route gets another backend when its owner changes. Otherwise, the new owner's servers would
 * briefly be reachable with the previous owner's access rules.
 * @param wanted the backends of the routes, by route ID
 */
export function assignBackends(
  wanted: ReadonlyMap<string, HaproxyBackend>,
  previous: ReadonlyMap<string, HaproxyBackend> = new Map(),
): ReadonlyMap<string, HaproxyBackend> {
  const backends = new Map<string, HaproxyBackend>()
  const assigned = new Set<string>()
  const spare: string[] = []
  const freed: string[] = []
  for (const [name, before] of previous) {
    const next = wanted.get(before.routeId)
    if (before.routeId === '') {
      spare.push(name)
      backends.set(name, SPARE)
    } else if (next && keepsBackend(before, next)) {
      const isSame = reuseMap(next.servers, before.servers) === before.servers
      const hasSameOwners = before.ownerId === next.ownerId && equal(before.peerIds, next.peerIds)
      backends.set(name, isSame && hasSameOwners ? before : next)
      assigned.add(before.routeId)
    } else freed.push(name)
  }
  const added = [...wanted.values()].filter(({ routeId }) => !assigned.has(routeId))
  if (previous.size === 0 || added.length > spare.length) {
    const planned = GROWTH_FACTOR * wanted.size + freed.length
    const needed = Math.max(planned, previous.size) + GROWTH_STEP / 2
    const total = Math.ceil(needed / GROWTH_STEP) * GROWTH_STEP
    for (let index = previous.size; index < total; index++) spare.push(backendName(index))
  }
  for (const [index, name] of spare.entries()) backends.set(name, added[index] ?? SPARE)
  for (const name of freed) backends.set(name, SPARE)
  return reuseMap(backends, previous)
}

/** Peers already share their access rules. */
function keepsBackend(before: HaproxyBackend, next: HaproxyBackend): boolean {
  if ((before.ownerId ?? next.ownerId) === next.ownerId) return true
  const owners = [before.ownerId, ...(before.peerIds ?? [])]
  return [next.ownerId, ...(next.peerIds ?? [])].some(id => owners.includes(id))
}
