import type { StoreObject } from './types.ts'

/** Approximate size of a number, a flag or a field's tag. */
const FIELD_BYTES = 4

/**
 * Estimates the encoded size of objects in a fraction of the time that encoding takes. Use one
 * instance per transaction.
 */
export class SizeEstimator {
  /** Cached sizes of sub-objects, such as specs, that many objects share. */
  readonly #known = new Map<object, number>()

  /** @param omitted fields that are not written */
  weigh(object: StoreObject, omitted: readonly string[] = []): number {
    let bytes = 0
    const fields = object as unknown as Readonly<Record<string, unknown>>
    for (const name in fields) {
      const value = fields[name]
      if (omitted.includes(name)) continue
      if (typeof value !== 'object' || value === null) bytes += bytesOf(value)
      else {
        const known = this.#known.getOrInsertComputed(value, () => bytesOf(value))
        bytes += known
      }
    }
    return bytes
  }
}

function bytesOf(value: unknown): number {
  if (typeof value === 'string')
    return FIELD_BYTES + (value.length < 100 ? value.length : Buffer.byteLength(value))
  if (typeof value !== 'object' || value === null) return FIELD_BYTES
  if (value instanceof Uint8Array) return FIELD_BYTES + value.length
  let bytes = FIELD_BYTES
  if (Array.isArray(value)) for (const item of value) bytes += bytesOf(item)
  // Field names are not encoded, but the keys of maps are.
  else for (const key in value) bytes += key.length + bytesOf((value as Fields)[key])
  return bytes
}

type Fields = Readonly<Record<string, unknown>>
