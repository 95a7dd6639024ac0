// Declarations for the fields of Docker API requests, and pure functions based on them that
// normalize field names, detect host access and undeclared fields, and hide sensitive values.
import { isObject } from '../../runtime/json.ts'
import type { Json } from '../docker/json.ts'
import type { FieldPolicy, SpecReference } from './field.ts'

/** The declaration of a field in a Docker API request. */
export interface DockerField {
  /** Describes the host access that a value grants. Called only for non-empty values. */
  readonly hostAccess: (value: unknown) => readonly string[]
  /**
   * Returns the value as shown to a caller without the "secrets" permission. Null if the field is
   * not sensitive.
   */
  readonly hide: ((value: unknown) => unknown) | null
  /** The stacks that the value's labels refer to. */
  readonly references?: (value: unknown) => readonly SpecReference[]
  /**
   * If true, an empty list differs from a missing list, so `hostAccess` is also called for empty
   * values.
   */
  readonly isSetWhenEmpty?: boolean
  /** Recognizes values that need no authorization, regardless of the nested declarations. */
  readonly isHarmless?: (value: unknown) => boolean
  /** The fields of a Go struct, keyed by case-folded name. */
  readonly members?: ReadonlyMap<string, readonly [string, DockerField]>
  /** The declaration of a list's items or a map's values. */
  readonly each?: DockerField
}

export type DockerFields = Readonly<Record<string, DockerField>>

/** Requires a declaration for every field of `T`, and allows additional declarations. */
export type DockerFieldDeclarations<T> = Readonly<
  Record<Exclude<keyof T, 'abortSignal'>, DockerField>
> &
  DockerFields

/** A field that grants no host access and is not sensitive. */
export const plain: DockerField = { hostAccess: () => [], hide: null }

/** Declares a field for which any non-empty value grants host access. */
export const host = (reason: string): DockerField => ({ ...plain, hostAccess: () => [reason] })

/**
 * Declares a field for which only some values grant host access. `reason` is called for the value,
 * or for each string if the value is a list.
 */
export function hostIf(reason: (value: string) => string | false): DockerField {
  return { ...plain, hostAccess: value => strings(value).flatMap(item => reason(item) || []) }
}

/**
 * Reuses the declaration of a spec field for the same setting in Docker's JSON.
 * @param convert converts any JSON value to the spec field's type
 */
export function like<T>(field: FieldPolicy<T>, convert: (value: unknown) => T): DockerField {
  const { hostAccess, references, hide } = field
  return {
    hostAccess: value => hostAccess?.(convert(value)) ?? [],
    references: value => references?.(convert(value)) ?? [],
    hide: hide ? value => hide(convert(value)) : null,
  }
}

/** Converts a value to a list of strings. Docker accepts a single string in place of some lists. */
export const strings = (value: unknown): readonly string[] => [value].flat().map(text)

export const stringMap = (value: unknown): Readonly<Record<string, string>> =>
  mapItems(isObject(value) ? value : { '': value }, item => text(item ?? '')) as Record<
    string,
    string
  >

export const text = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value)

export function struct(fields: DockerFields): DockerField {
  const members = Object.entries(fields).map(entry => [folded(entry[0]), entry] as const)
  return { ...plain, members: new Map(members) }
}

/** Declares a list or map whose elements are declared by `item`. */
export const each = (item: DockerField): DockerField => ({ ...plain, each: item })

/**
 * Go matches JSON keys using Unicode case folding, which treats U+017F as `s` and U+212A as `k`.
 */
export const folded = (key: string): string => key.replaceAll('\u017f', 's').toLowerCase()

/**
 * Normalizes each declared field to Docker's spelling and merges duplicates. As in Go, a later
 * duplicate replaces an earlier one unless it is null, and objects are merged.
 */
export function canonical(field: DockerField, value: unknown): unknown {
  const { members, each: item } = field
  if (item) return mapItems(value, one => canonical(item, one))
  if (!members || !isObject(value)) return value
  const merged = new Map<string, unknown>()
  for (const [key, given] of Object.entries(value)) {
    const [name = key, member] = members.get(folded(key)) ?? []
    const [old, next] = [merged.get(name), member ? canonical(member, given) : given]
    merged.set(name, isObject(old) && isObject(next) ? { ...old, ...next } : (next ?? old ?? next))
  }
  return Object.fromEntries(merged)
}

/** A non-empty value in a request body. `field` is undefined if the field is not declared. */
interface FoundField {
  readonly field: DockerField | undefined
  readonly value: unknown
  /** The field's path, e.g. `HostConfig.Mounts.0.Type`, or '' for the body itself. */
  readonly path: string
}

/** Returns the value itself and all non-empty fields nested within it. */
export function fieldsOf(field: DockerField, value: unknown, path = ''): readonly FoundField[] {
  if (isZero(value) || (isEmpty(value) && !field.isSetWhenEmpty)) return []
  if (field.isHarmless?.(value)) return []
  const { members, each: item } = field
  const entries =
    (members ?? item) && typeof value === 'object' ? Object.entries(value as Json) : []
  const nested = entries.flatMap(([key, given]) => {
    const at = path === '' ? key : `${path}.${key}`
    const member = item ?? members?.get(folded(key))?.[1]
    if (member) return fieldsOf(member, given, at)
    return isZero(given) ? [] : [{ field: undefined, value: given, path: at }]
  })
  return [{ field, value, path }, ...nested]
}

/**
 * Describes the host access that a normalized request body grants. Unknown fields are assumed to
 * grant host access.
 */
export function hostAccessOf(body: DockerField, json: unknown): readonly string[] {
  return fieldsOf(body, json).flatMap(
    ({ field, value, path }) => field?.hostAccess(value) ?? `unknown field ${path.slice(0, 100)}`,
  )
}

/** Removes undeclared fields with empty values, which clients of other API versions often send. */
export function withoutEmptyUndeclared(field: DockerField, value: unknown): unknown {
  return mapFields(field, value, (member, given) => {
    if (member) return withoutEmptyUndeclared(member, given)
    return isBlank(given) ? undefined : given
  })
}

/** Hides the sensitive fields of a request, or of a response that echoes them. */
export function hidden(field: DockerField, value: unknown): unknown {
  if (isEmpty(value)) return value
  if (field.hide) return field.hide(value)
  return mapFields(field, value, (member, given) => (member ? hidden(member, given) : given))
}

/** Maps the members or items of a value. A member for which `map` returns undefined is removed. */
function mapFields(
  { members, each: item }: DockerField,
  value: unknown,
  map: (member: DockerField | undefined, value: unknown) => unknown,
): unknown {
  if (item) return mapItems(value, one => map(item, one))
  if (!members || !isObject(value)) return value
  const entries = Object.entries(value).map(
    ([key, given]) => [key, map(members.get(folded(key))?.[1], given)] as const,
  )
  return Object.fromEntries(entries.filter(([, given]) => given !== undefined))
}

function mapItems(value: unknown, map: (item: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map(item => map(item))
  if (!isObject(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, map(item)]))
}

const isZero = (value: unknown): boolean => !value

const isEmpty = (value: unknown): boolean =>
  isZero(value) || (typeof value === 'object' && Object.keys(value as Json).length === 0)

/** Whether the value is empty or is a Go struct that contains only zero values. */
const isBlank = (value: unknown): boolean =>
  isEmpty(value) || (isObject(value) && Object.values(value).every(isEmpty))
