import { hidden, redacted } from '../permissions/field.ts'
import { DESCRIPTORS } from './descriptors.ts'
import type { ObjectKind, StoreTables } from './tables.ts'

/**
 * Returns a copy of the object without the fields that must never leave the managers: keys, hashes,
 * credentials and secret data.
 */
export function redact<K extends ObjectKind>(kind: K, object: StoreTables[K]): StoreTables[K] {
  return redacted(DESCRIPTORS[kind].fields, object)
}

/** Returns the object as it is shown to a caller without the "secrets" permission. */
export function hide<K extends ObjectKind>(kind: K, object: StoreTables[K]): StoreTables[K] {
  return hidden(DESCRIPTORS[kind].fields, object)
}
