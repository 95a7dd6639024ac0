import type { Codec } from '../../proto/codec.ts'
import type { RowKind } from '../../proto/console.ts'
import type { StoreSnapshot, WatchEvent } from '../../proto/index.ts'
import type { FieldPolicy } from '../permissions/field.ts'
import type { ObjectKind, StoreTables } from './tables.ts'

/**
 * The permission that is required to see an object:
 * - `owner`: the "view" permission on the object's owner
 * - `cluster`: the "view" permission on any stack
 * - `administrators`: the "people" permission
 * - `hosts`: the "view" permission on all stacks
 * - `routes`: the "view" permission on a stack that routes the host name in the object's ID
 */
export type Visibility = 'owner' | 'cluster' | 'administrators' | 'hosts' | 'routes'

/** The fields of StoreSnapshot that can hold objects of a kind. */
type SnapshotField<K extends ObjectKind> = {
  [F in keyof StoreSnapshot]: StoreSnapshot[F] extends readonly StoreTables[K][] ? F : never
}[keyof StoreSnapshot]

/**
 * The information that generic code needs about an object kind. Every property is required and has
 * no default.
 */
export interface KindDescriptor<K extends ObjectKind> {
  readonly codec: Codec<StoreTables[K]>
  /**
   * The StoreSnapshot field that holds this kind of object. Large objects are encoded in smaller
   * batches.
   */
  readonly snapshot: {
    readonly field: SnapshotField<K>
    readonly number: number
    readonly isLarge: boolean
  }
  /** The name under which the store indexes an object, or '' if it has none. */
  readonly nameOf: (object: StoreTables[K]) => string
  readonly hasUniqueNames: boolean
  /**
   * For kinds that can be part of a stack, this kind's position in the order in which a deploy
   * creates objects.
   */
  readonly stackPart: { readonly order: number } | null
  readonly visibility: Visibility
  /**
   * Declares what access the kind's fields grant, and which fields are omitted or hidden in
   * responses.
   */
  readonly fields: FieldPolicy<StoreTables[K]>
  /**
   * Whether `Control.watch` streams objects of this kind. If so, WatchEvent must have a field for
   * the kind.
   */
  readonly isWatched: K extends WatchEvent['object'] ? true : false
  /**
   * Whether objects of this kind store timestamps that control loops use as timers. If so, the
   * timekeeper must correct those timestamps.
   */
  readonly hasTimers: boolean
  /**
   * For kinds that have a console row (`Rows` in proto/console.ts), specifies the control API
   * method that lists objects of this kind and the response field that contains the list.
   */
  readonly consoleList: K extends RowKind
    ? { readonly method: string; readonly field: string }
    : null
}
