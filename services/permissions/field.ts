// The building blocks that specs.ts and objects.ts use to declare each field's authorization rules
// (see docs/design/access.md).
import type { VolumeSpec } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'

/**
 * Placeholder for a value that the caller may not see. In a request, it means "keep the stored
 * value".
 */
export const HIDDEN = '(hidden)'

/**
 * An object that a spec uses, or a stack that one of its labels refers to. A volume name ends in
 * `*` if the rest of the name comes from a template.
 */
export type SpecReference =
  | { readonly kind: 'config' | 'network' | 'secret'; readonly id: string }
  | { readonly kind: 'service' | 'stack'; readonly name: string }
  | { readonly kind: 'volume'; readonly name: string; readonly spec: VolumeSpec }

/**
 * Declares how a field affects authorization. A field with none of these properties is harmless and
 * public.
 */
export interface FieldPolicy<T> {
  /** Human-readable descriptions of the host access that the value grants. */
  readonly hostAccess?: (value: T) => readonly string[]
  readonly references?: (value: T) => readonly SpecReference[]
  /** Removes data that must never leave the managers. */
  readonly redact?: (value: T) => T
  /** Masks data that requires the "secrets" permission. */
  readonly hide?: (value: T) => T
  /**
   * Replaces placeholders in a request with the stored values.
   * @throws StatusError InvalidArgument if there is no stored value
   */
  readonly restore?: (requested: T, stored: T | undefined) => T
  /**
   * Strips the settings that control only when and how often a workload runs, leaving the settings
   * that determine what it does.
   */
  readonly behavior?: (value: T) => unknown
  /**
   * This property is never set at run time. It exists so that the type checker rejects a scalar
   * declaration for a message field.
   */
  readonly accepts?: (value: T) => void
}

type Scalar = string | number | boolean
type Split<S extends string> = S extends `${infer A} ${infer B}` ? A | Split<B> : S
type Harmless<T> = Pick<FieldPolicy<T>, 'accepts'>

/** Applies the same declaration to several fields, whose names are separated by spaces. */
export function each<S extends string, F>(names: S, field: F): Record<Split<S>, F> {
  return Object.fromEntries(names.split(' ').map(name => [name, field])) as Record<Split<S>, F>
}

/** Declares scalar fields, or lists of scalars, that are harmless and public. */
export function plain<S extends string>(
  names: S,
): Record<Split<S>, Harmless<Scalar | readonly Scalar[]>> {
  return each(names, {})
}

/**
 * Declares public fields of any type that are written by managers or agents and never by a request.
 */
export function status<S extends string>(names: S): Record<Split<S>, Harmless<unknown>> {
  return each(names, {})
}

export const PLAIN_MAP: Harmless<Readonly<Record<string, string>>> = {}

/** Declares a field that grants host access whenever `reason` returns a string. */
export function host<T>(reason: (value: T) => string | false): FieldPolicy<T> {
  return { hostAccess: value => [reason(value)].filter(text => text !== false) }
}

/**
 * Declares a sensitive field whose value never leaves the managers. Responses contain the `empty`
 * value instead.
 */
export function secret<T>(empty: T): FieldPolicy<T> {
  return { redact: () => empty }
}

/**
 * Declares a field that can be changed without re-authorizing the workload's host access and the
 * objects it references.
 */
export function operational<T>(field: FieldPolicy<T> = {}): FieldPolicy<T> {
  return { ...field, behavior: () => undefined }
}

/**
 * Returns the stored value that a placeholder stands for.
 * @throws StatusError InvalidArgument if there is no stored value
 */
export function storedValue<T>(stored: T | undefined, name: string): T {
  if (stored !== undefined) return stored
  throw new StatusError(
    'InvalidArgument',
    `${name} is set to the placeholder ${HIDDEN}, but has no stored value to keep; set its real value`,
  )
}

type Operations = Required<FieldPolicy<unknown>>
type Values = Readonly<Record<string, unknown>>
type Table<T> = { readonly [K in keyof T & string]: FieldPolicy<NonNullable<T[K]>> }

/** Declares a protobuf message. The type of `table` makes an undeclared field a compile error. */
export function message<T extends object>(table: Table<T>): FieldPolicy<T> {
  const fields = Object.entries(table as Readonly<Record<string, FieldPolicy<unknown>>>)
  const having = <O extends keyof Operations>(op: O): [string, Operations[O]][] =>
    fields.flatMap(([key, field]) => (field[op] ? [[key, field[op] as Operations[O]]] : []))
  const collecting = (op: 'hostAccess' | 'references'): unknown => {
    const parts = having(op)
    if (parts.length === 0) return undefined
    return (value: Values) =>
      parts.flatMap<unknown>(([key, of]) => (isSet(value[key]) ? of(value[key]) : []))
  }
  // Return the same object if nothing changes, which keeps long lists cheap to process.
  const changing = (op: 'redact' | 'hide' | 'restore' | 'behavior'): unknown => {
    const parts = having(op)
    if (parts.length === 0) return undefined
    return (value: Values, stored?: Values) => {
      let result = value
      for (const [key, change] of parts) {
        if (!isSet(value[key])) continue
        const changed = change(value[key], stored?.[key] ?? undefined)
        if (changed !== value[key]) result = { ...result, [key]: changed }
      }
      return result
    }
  }
  const operational = having('behavior').map(([key]) => key)
  const behavior = changing('behavior') as ((value: Values) => Values) | undefined
  return {
    hostAccess: collecting('hostAccess'),
    references: collecting('references'),
    redact: changing('redact'),
    hide: changing('hide'),
    restore: changing('restore'),
    behavior: behavior && ((value: Values) => withoutUnset(behavior(value), operational)),
  } as FieldPolicy<T>
}

/**
 * Declares a repeated field.
 * @param keyOf matches requested items to stored items; defaults to matching by position
 */
export function list<T>(
  { hostAccess, references, redact, hide, restore }: FieldPolicy<T>,
  keyOf: (item: T, index: number) => unknown = (_, index) => index,
): FieldPolicy<readonly T[]> {
  const restoreAll = (items: readonly T[], stored: readonly T[] = []): readonly T[] => {
    const byKey = new Map(stored.map((item, index) => [keyOf(item, index), item]))
    return mapped(items, (item, index) => restore?.(item, byKey.get(keyOf(item, index))) ?? item)
  }
  return {
    ...(hostAccess && { hostAccess: items => items.flatMap(item => hostAccess(item)) }),
    ...(references && { references: items => items.flatMap(item => references(item)) }),
    ...(redact && { redact: items => mapped(items, item => redact(item)) }),
    ...(hide && { hide: items => mapped(items, item => hide(item)) }),
    ...(restore && { restore: restoreAll }),
  }
}

/**
 * Declares a repeated field whose items have no name. If one is added or removed, positions no
 * longer match, so a placeholder would get the value of another item.
 */
export function sequence<T>(item: FieldPolicy<T>, noun: string): FieldPolicy<readonly T[]> {
  const field = list(item)
  return {
    ...field,
    restore(items, stored) {
      const restored = field.restore?.(items, stored) ?? items
      if (restored === items || items.length === stored?.length) return restored
      throw new StatusError(
        'InvalidArgument',
        `${noun} cannot be added or removed while others contain the placeholder ${HIDDEN}; set their real values`,
      )
    },
  }
}

/** Applies a declaration's `redact` function, if it has one. */
export function redacted<T>(field: FieldPolicy<T>, value: T): T {
  return field.redact ? field.redact(value) : value
}

/** Returns the value as it is shown to a caller without the "secrets" permission. */
export function hidden<T>(field: FieldPolicy<T>, value: T): T {
  return redacted(field, field.hide ? field.hide(value) : value)
}

function mapped<T>(items: readonly T[], change: (item: T, index: number) => T): readonly T[] {
  const changed = items.map(change)
  return changed.every((item, index) => item === items[index]) ? items : changed
}

/**
 * Removes operational fields that are unset, so that a stripped field compares equal to a field
 * that was never set.
 */
function withoutUnset(value: Values, keys: readonly string[]): Values {
  return Object.fromEntries(
    Object.entries(value).filter(([key, item]) => isSet(item) || !keys.includes(key)),
  )
}

const isSet = (value: unknown): boolean => value !== null && value !== undefined
