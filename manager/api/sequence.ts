import { StatusError } from '../../runtime/errors.ts'
import { describe } from '../state/store/kinds.ts'
import type { Kind, Store, StoreObject, Tables } from '../state/store/types.ts'

/**
 * Implements compare-and-swap for clients by rejecting a write that is based on an outdated spec
 * version. Version 0 skips the check.
 * @throws StatusError Aborted with the object and both versions
 */
export function checkSequence(kind: Kind, object: StoreObject, specVersion: number): void {
  const now = object.meta?.specVersion ?? 0
  if (specVersion === 0 || specVersion === now) return
  throw new StatusError(
    'Aborted',
    `update out of sequence: ${describe(kind, object)} has changed since you read it (your version is ${specVersion}, the current version is ${now}); read it again and retry`,
    { reason: 'stale-version' },
  )
}

/** @throws StatusError InvalidArgument if the request has no spec */
export function requireSpec<T>(spec: T | null | undefined, what: string): T {
  if (spec === null || spec === undefined) {
    throw new StatusError('InvalidArgument', `${what}: the request has no spec`)
  }
  return spec
}

/**
 * Reads an object back after a transaction. Fails with NotFound if the object has been removed in
 * the meantime.
 */
export function readCommitted<K extends Kind>(
  store: Store,
  kind: K,
  id: string,
  name = id,
): Tables[K] {
  const object = store.view(tx => tx.get(kind, id) as StoreObject | undefined)
  if (object) return object as Tables[K]
  throw new StatusError('NotFound', `${kind} ${name} was removed by a concurrent request`)
}
