// Typed accessors for the JSON fields of a container create body.
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { isObject } from '../../../runtime/json.ts'
import { CONTAINER_CREATE } from '../../permissions/docker-container.ts'
import { canonical } from '../../permissions/docker-field.ts'
import { invalidField } from '../fields.ts'

export type CreateBodyObject = Readonly<Record<string, unknown>>

/**
 * Normalizes every declared field to Docker's spelling and merges duplicates.
 * @throws StatusError InvalidArgument
 */
export function normalizeCreateBody(given: unknown): CreateBodyObject {
  if (!isObject(given))
    throw invalidField('', 'config cannot be empty in order to create a container')
  return canonical(CONTAINER_CREATE, given) as CreateBodyObject
}

/**
 * Reads a value from a stored create body. Returns `fallback` if the body is invalid, which the
 * agent reports separately.
 */
export function fromBody<T>(
  config: Uint8Array | undefined,
  fallback: T,
  read: (body: CreateBodyObject) => T,
): T {
  try {
    return read(normalizeCreateBody(JSON.parse(decodeUtf8(config))))
  } catch {
    return fallback
  }
}

export function textMap(of: CreateBodyObject, key: string): Record<string, string> {
  const texts = objectOf(of, key)
  return Object.fromEntries(Object.keys(texts).map(name => [name, textOf(texts, name)]))
}

export function objectOf(of: CreateBodyObject, key: string): CreateBodyObject {
  const value = of[key] ?? {}
  if (!isObject(value)) throw invalidField(key, 'must be an object')
  return value
}

export function textOf(of: CreateBodyObject, key: string): string {
  const value = of[key] ?? ''
  if (typeof value !== 'string') throw invalidField(key, 'must be a string')
  return value
}

export function listOf(of: CreateBodyObject, key: string): readonly unknown[] {
  const value = of[key] ?? []
  if (!Array.isArray(value)) throw invalidField(key, 'must be a list')
  return value
}

export function textsOf(of: CreateBodyObject, key: string): readonly string[] {
  return listOf(of, key).map((value, i) => {
    if (typeof value !== 'string') throw invalidField(`${key}[${i}]`, 'must be a string')
    return value
  })
}

export function countOf(of: CreateBodyObject, key: string): number {
  const value = integerOf(of, key)
  if (value < 0) throw invalidField(key, 'must be a non-negative integer')
  return value
}

export function integerOf(of: CreateBodyObject, key: string): number {
  const value = of[key] ?? 0
  if (typeof value !== 'number' || !Number.isSafeInteger(value))
    throw invalidField(key, 'must be an integer')
  return value
}
