// The deterministic part of the store: every member applies the same transactions in the same order
// and must reach the same result, so nothing here may depend on clocks, random numbers or the
// machine.
import { ActionKind, type Meta, type StoreAction, type Task } from '../../../proto/index.ts'
import {
  SPEC_CHANGED,
  describe,
  foldName,
  hasUniqueNames,
  metaOf,
  nameOf,
  subjectOf,
} from './kinds.ts'
import { shareParts } from './share.ts'
import { completed } from './short-task.ts'
import type { TableSet } from './tables.ts'
import { changedTask } from './task-change.ts'
import type { StoreChange, Kind, StoreObject } from './types.ts'

/**
 * A log action together with its complete object. No other code holds a reference to the object
 * yet.
 */
export interface ResolvedWrite {
  readonly action: ActionKind
  readonly baseVersion: number
  readonly kind: Kind
  readonly object: StoreObject
  /**
   * Whether the object already shares its unchanged fields with the stored object, by reference.
   */
  readonly isShared: boolean
}

/**
 * The objects as they would be after the transaction, by kind and ID. Deleted objects are
 * undefined.
 */
type Pending = ReadonlyMap<Kind, ReadonlyMap<string, StoreObject | undefined>>

/** Either the applied changes, or the object that made the transaction conflict. */
export type ApplyResult =
  | { readonly conflict: false; readonly changes: readonly StoreChange[] }
  | { readonly conflict: string }

/**
 * Atomically applies a transaction's writes to `tables` as version `index`. The transaction
 * conflicts if an object that it writes or requires has changed since it was read, or if a unique
 * name is already in use.
 */
export function applyWrites(
  tables: TableSet,
  index: number,
  writes: readonly ResolvedWrite[],
): ApplyResult {
  const conflict = findConflict(tables, writes)
  if (conflict !== undefined) return { conflict }
  const changes: StoreChange[] = []
  for (const write of writes)
    if (write.action !== ActionKind.REQUIRE) changes.push(apply(tables, index, write))
  return { conflict: false, changes }
}

/**
 * Expands a transaction's actions into complete objects. If an abbreviated action refers to a task
 * that is missing or has changed, the mismatch is detected later as a version conflict.
 * @throws Error if the encoded data is malformed
 */
export function writesOf(
  tables: TableSet,
  actions: readonly StoreAction[],
): readonly ResolvedWrite[] {
  const writes: ResolvedWrite[] = []
  for (const one of actions) {
    const { kind: action, baseVersion } = one
    if (one.object === 'changedTask') {
      const object = changedTask(tables, one.changedTask)
      writes.push({ action, baseVersion, kind: 'task', object, isShared: true })
      continue
    }
    const { kind, object } = subjectOf(one)
    if (one.object === 'shortTask') {
      const isAsStored = one.like === 0
      const other = isAsStored ? tables.of('task').get(object.id) : writes[one.like - 1]?.object
      completed(one.shortTask, other as Task | undefined)
    }
    writes.push({ action, baseVersion, kind, object, isShared: false })
  }
  return writes
}

function findConflict(tables: TableSet, writes: readonly ResolvedWrite[]): string | undefined {
  const pending = new Map<Kind, Map<string, StoreObject | undefined>>()
  for (const { action, baseVersion, kind, object } of writes) {
    const ofKind = pending.getOrInsertComputed(kind, () => new Map())
    const isWritten = ofKind.has(object.id)
    const current = isWritten ? ofKind.get(object.id) : tables.of(kind).get(object.id)
    // A transaction may write the same object twice only to delete and then recreate it.
    const version = current === undefined ? 0 : isWritten ? NaN : metaOf(current).version
    const creates = action === ActionKind.CREATE
    if (version !== baseVersion || creates !== (current === undefined)) {
      return describe(kind, current ?? object)
    }
    if (action === ActionKind.REQUIRE) continue
    ofKind.set(object.id, action === ActionKind.DELETE ? undefined : object)
  }
  return findTakenName(tables, pending)
}

function findTakenName(tables: TableSet, pending: Pending): string | undefined {
  for (const [kind, objects] of pending) {
    if (!hasUniqueNames(kind)) continue
    const claimed = new Set<string>()
    for (const object of objects.values()) {
      const name = object === undefined ? '' : foldName(nameOf(kind, object))
      if (object === undefined || name === '') continue
      // The name is available if this transaction renames or deletes the object that currently uses
      // it.
      const holder = tables
        .of(kind)
        .byName(name)
        .find(other => other.id !== object.id && !objects.has(other.id))
      if (holder !== undefined || claimed.has(name)) return describe(kind, holder ?? object)
      claimed.add(name)
    }
  }
  return undefined
}

function apply(
  tables: TableSet,
  index: number,
  { action, kind, object, isShared }: ResolvedWrite,
): StoreChange {
  const before = tables.of(kind).get(object.id)
  if (action === ActionKind.DELETE) {
    tables.of(kind).remove(object.id)
    return { kind, before, after: undefined } as StoreChange
  }
  const { specVersion, createdAtMs, updatedAtMs } = metaOf(object)
  const meta = {
    version: index,
    specVersion: specVersion === SPEC_CHANGED ? index : specVersion,
    createdAtMs,
    updatedAtMs,
  }
  ;(object as { meta: Meta }).meta = meta
  const after = isShared ? object : shareParts(tables.resembling(kind, object), object)
  tables.put(kind, after)
  return { kind, before, after } as StoreChange
}
