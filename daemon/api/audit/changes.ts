// Describes the objects that a call wrote. Stored values are used only for comparison. Every
// printed key and value comes from a redacted copy of the object.
import type { StoreChange, Kind, StoreObject } from '../../../manager/state/store/types.ts'
import type { AuditChange } from '../../../proto/index.ts'
import { MAX_CHANGES_BYTES } from '../rpc/trace.ts'
import { type FieldValue, changedFields, fieldOf } from './fields.ts'
import { nameOf } from './names.ts'
import { valueOf } from './secrets.ts'

const MAX_OBJECTS = 30
/**
 * Kinds of objects that are derived from other objects. An audit entry lists them only if nothing
 * else has changed.
 */
const DERIVED: readonly Kind[] = ['revision', 'source', 'task']
/** Fields to skip, because the audit entry already contains the same information. */
const SKIPPED = new Set([
  'id',
  'meta',
  'spec',
  'previousSpec',
  'previousSpecVersion',
  'workingSpec',
  'watch',
  'rollbackVersion',
  'dockerRequest',
  'filesChangedAtMs',
])
/** Bytes reserved for the "and N more" item of a truncated field list. */
const MORE_BYTES = 20

export function describeChanges(all: readonly StoreChange[]): {
  readonly described: readonly AuditChange[]
  readonly omitted: number
} {
  const direct = all.filter(({ kind }) => !DERIVED.includes(kind))
  const changes = direct.length > 0 ? direct : all
  const described = changes.slice(0, MAX_OBJECTS).map(describe)
  return { described: shortened(described), omitted: changes.length - described.length }
}

function describe({ kind, before, after }: StoreChange): AuditChange {
  const object = (after ?? before) as StoreObject
  const operation = before ? (after ? 'update' : 'remove') : 'create'
  const fields = after ? fieldsOf(valueOf(kind, before), valueOf(kind, after)) : []
  return { operation, kind, name: nameOf(kind, object), id: object.id, fields }
}

/**
 * Lists the changed spec fields. For an update, also lists changed fields outside the spec, such as
 * a password or a join token.
 */
function fieldsOf(before: FieldValue, after: FieldValue): readonly string[] {
  const changed = (key: string, path: string): readonly string[] =>
    changedFields({ path, key, parent: '' }, fieldOf(before, key), fieldOf(after, key))
  const spec = changed('spec', '').filter(
    field => before.stored !== undefined || !field.startsWith('annotations.name:'),
  )
  if (before.stored === undefined) return spec
  const others = Object.keys(after.shown as object).filter(key => !SKIPPED.has(key))
  return [
    ...spec,
    ...others.flatMap(key => {
      const fields = changed(key, key)
      // Summarize state changes caused by the new spec, such as the rollout status, so that they do
      // not obscure the spec changes.
      return spec.length > 0 && fields.length > 1 ? [`${key}: changed`] : fields
    }),
  ]
}

/**
 * Shortens a list of changes by dividing the size limit among the changed objects. Any bytes that a
 * small object does not need are available to the larger ones.
 */
function shortened(changes: readonly AuditChange[]): readonly AuditChange[] {
  const bare = changes.map(change => bytesOf({ ...change, fields: [] }) + MORE_BYTES)
  let left = MAX_CHANGES_BYTES - bare.reduce((sum, bytes) => sum + bytes, 0)
  const kept = new Map<AuditChange, readonly string[]>()
  for (const change of changes.toSorted((a, b) => bytesOf(a.fields) - bytesOf(b.fields))) {
    let share = left / (changes.length - kept.size)
    const fields = change.fields.filter(field => {
      const bytes = bytesOf(field) + 1
      if (bytes > share) return false
      share -= bytes
      left -= bytes
      return true
    })
    const more = change.fields.length - fields.length
    kept.set(change, more > 0 ? [...fields, `and ${more} more`] : fields)
  }
  return changes.map(change => ({ ...change, fields: kept.get(change) ?? [] }))
}

const bytesOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value))
