// The view of the store that control API handlers use: every write goes through admission, and
// names resolve only to objects that the caller may view.
import type { Clock } from '../../runtime/clock.ts'
import { hasCode, StatusError } from '../../runtime/errors.ts'
import type { Kind, ReadTx, Store, StoreObject, Tx, UpdateOptions } from '../state/store/types.ts'
import { admit } from './admission.ts'
import { type CallerIdentity, type Principal, principalOf } from './principal.ts'
import { readableBy } from './readable.ts'
import { HiddenObjectError } from './require.ts'
import { mayView } from './response-filter.ts'

/**
 * Returns the store for a caller. Internal writes that the managers make during a call (`ownUse`)
 * are not checked against the caller's permissions.
 */
export function storeFor(store: Store, clock: Clock, caller: CallerIdentity): Store {
  const scoped = (tx: Tx, options?: UpdateOptions): Tx =>
    options?.ownUse ? tx : transactionFor(tx, clock, caller)
  return overriding(store, {
    view: read => store.view(tx => read(caller.person ? scoped(tx as Tx) : tx)),
    update: (change, options) => store.update(tx => change(scoped(tx, options)), options),
    batch: (items, change, options) =>
      store.batch(items, (tx, item) => change(scoped(tx, options), item), options),
  })
}

export function transactionFor(tx: Tx, clock: Clock, { person: claim }: CallerIdentity): Tx {
  const user = claim && principalOf(tx, claim.credentialId, clock.now())
  const admitted = (kind: Kind, id: string, requested?: StoreObject): never =>
    admit(tx, user, { kind, stored: tx.get(kind, id), requested }) as never
  return overriding(tx, {
    resolve(kind, reference) {
      const object = resolveFor(tx, user, kind, reference)
      return (user ? readableBy(tx, user, kind, object) : object) as never
    },
    create: (kind, object) => tx.create(kind, admitted(kind, object.id, object)),
    update: (kind, object, options) => tx.update(kind, admitted(kind, object.id, object), options),
    delete(kind, id) {
      if (tx.get(kind, id)) admitted(kind, id)
      tx.delete(kind, id)
    },
  })
}

/** Wraps the store so that transactions are attributed to `author` by default. */
export function authoredBy(store: Store, author: string): Store {
  return overriding(store, {
    update: (change, options) => store.update(change, { author, ...options }),
    batch: (items, change, options) => store.batch(items, change, { author, ...options }),
  })
}

/**
 * Resolves a reference, considering only the objects that the user may view. A full ID always
 * resolves, because stored specs refer to objects by ID. Admission control then checks whether the
 * user may use the object.
 */
export function resolveFor(
  tx: ReadTx,
  user: Principal | undefined,
  kind: Kind,
  reference: string,
): StoreObject {
  if (!user || user.rights.allowsAllStacks('view')) return tx.resolve(kind, reference)
  try {
    const object = tx.resolve(kind, reference)
    const isExempt = object.id === reference || kind === 'node'
    if (isExempt || mayView(tx, user, kind, object)) return object
    throw new HiddenObjectError(`${kind} ${reference}`)
  } catch (error) {
    // Replace the store's error, because it would reveal matching objects from all stacks.
    if (reference === '' || !hasCode(error, 'InvalidArgument')) throw error
    throw new StatusError(
      'InvalidArgument',
      `${kind} ${reference} is ambiguous; specify a longer ID prefix`,
    )
  }
}

/**
 * Returns `target` with some methods replaced. The result is still an instance of the same class.
 */
export function overriding<T extends object>(target: T, methods: Partial<T>): T {
  return new Proxy(target, {
    get(_, key) {
      const value = methods[key as keyof T] ?? target[key as keyof T]
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}
