// Converts and validates the scalar fields of one message by its table (service-fields.ts). Each
// function uses the table's order. The caller adds lists, defaults and rules that span fields.
import type { ComposeReader } from '../compose/reader/reader.ts'
import type { JsonFieldReader } from '../docker/fields.ts'
import { isEmpty } from '../docker/json.ts'
import type { FailValidation } from './check.ts'
import type { ScalarFieldType } from './field-kinds.ts'

type OutputFormat = 'docker' | 'compose' | 'pretty'

/** A name is omitted if the format does not have the field, or if custom code handles it. */
export interface ScalarField<T> {
  readonly kind: ScalarFieldType<T>
  /** The flag for `service create` and `service update`, and its help text. */
  readonly flag?: readonly [option: string, what: string]
  /** The key in the message's section of a Compose file. */
  readonly compose?: string
  /** Whether an empty Compose value, such as that of an unset variable, means the default. */
  readonly allowsEmpty?: boolean
  /** The name in Docker's JSON. If an update omits the field, it is reset. */
  readonly docker?: string
  /** Like `docker`, for a Skein extension. If an update omits the field, it keeps its value. */
  readonly own?: string
  /** The label in `service inspect --pretty`. */
  readonly pretty?: string
  /** The formats that leave out a value of 0, '' or false. An unset field is always left out. */
  readonly omitsZero?: readonly OutputFormat[]
}

/** The scalar fields of a message, except those that no user sets. */
export type ScalarsOf<M, Internal extends keyof M = never> = {
  [K in Exclude<keyof M, Internal> as NonNullable<M[K]> extends string | number | boolean
    ? K
    : never]: NonNullable<M[K]>
}

export type ScalarTable<V> = { readonly [K in keyof V]: ScalarField<V[K]> }

/** A message that has the fields of a table. */
export type ScalarValues<V> = { readonly [K in keyof V]?: V[K] | null | undefined }

/** Output that depends on other fields, and replaces the table's. Undefined leaves a field out. */
type CustomOutput<V> = { readonly [K in keyof V]?: unknown }

type AnyField<V> = ScalarField<V[keyof V]>

export function fieldsOf<V>(
  table: ScalarTable<V>,
): readonly (readonly [name: keyof V & string, field: AnyField<V>])[] {
  return Object.entries(table) as [keyof V & string, AnyField<V>][]
}

/** Returns the fields that the JSON sets, and the Skein extensions that `before` has. */
export function readDockerFields<V>(
  table: ScalarTable<V>,
  json: JsonFieldReader,
  before?: NoInfer<ScalarValues<V>> | null,
): Partial<V> {
  return collect(table, ({ kind, docker, own }, name) => {
    if (own !== undefined) return kind.docker(json, own) ?? before?.[name]
    return docker === undefined ? undefined : kind.docker(json, docker)
  })
}

export function dockerFields<V>(
  table: ScalarTable<V>,
  message: NoInfer<ScalarValues<V>> | null,
  custom?: NoInfer<CustomOutput<V>>,
): Readonly<Record<string, unknown>> {
  return Object.fromEntries(output(table, 'docker', message, custom))
}

export function composeKeys<V>(table: ScalarTable<V>): string {
  return fieldsOf(table)
    .flatMap(([, { compose }]) => compose ?? [])
    .join(' ')
}

/** Returns the fields that the section sets, except the `ignored` ones. */
export function readComposeFields<V>(
  table: ScalarTable<V>,
  section: ComposeReader,
  ignored: readonly NoInfer<keyof V>[] = [],
): Partial<V> {
  return collect(table, ({ kind, compose, allowsEmpty }, name) => {
    if (compose === undefined || ignored.includes(name)) return undefined
    const value = allowsEmpty ? section.given(compose) : section.get(compose)
    return value && kind.compose?.(value)
  })
}

export function composeFields<V>(
  table: ScalarTable<V>,
  message: NoInfer<ScalarValues<V>> | null,
  custom?: NoInfer<CustomOutput<V>>,
): Readonly<Record<string, unknown>> {
  return Object.fromEntries(output(table, 'compose', message, custom))
}

export function prettyFields<V>(
  table: ScalarTable<V>,
  message: NoInfer<ScalarValues<V>> | null | undefined,
): readonly (readonly [label: string, text: string])[] {
  return output(table, 'pretty', message).map(([label, value]) => [label, String(value)])
}

/** @param prefix the message's path in errors, with its trailing dot */
export function checkFields<V>(
  table: ScalarTable<V>,
  message: NoInfer<ScalarValues<V>> | null,
  prefix: string,
  fail: FailValidation,
): void {
  for (const [name, { kind }] of fieldsOf(table)) {
    const value = valueOf(message, name)
    if (value !== undefined) kind.check?.(value, prefix + name, fail)
  }
}

function collect<V>(
  table: ScalarTable<V>,
  read: (field: AnyField<V>, name: keyof V) => unknown,
): Partial<V> {
  const entries = fieldsOf(table).map(([name, field]) => [name, read(field, name)] as const)
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as Partial<V>
}

function output<V>(
  table: ScalarTable<V>,
  format: OutputFormat,
  message: ScalarValues<V> | null | undefined,
  custom: CustomOutput<V> = {},
): readonly (readonly [string, unknown])[] {
  return fieldsOf(table).flatMap(([name, field]) => {
    const key = format === 'docker' ? (field.docker ?? field.own) : field[format]
    const value = name in custom ? custom[name] : formatted(field, format, valueOf(message, name))
    return key === undefined || value === undefined ? [] : [[key, value] as const]
  })
}

function formatted<T>(field: ScalarField<T>, format: OutputFormat, value: T | undefined): unknown {
  if (value === undefined || (isEmpty(value) && field.omitsZero?.includes(format))) return undefined
  const write = format === 'docker' ? field.kind.json : field.kind.text
  return write ? write(value) : value
}

function valueOf<V>(
  message: ScalarValues<V> | null | undefined,
  name: keyof V,
): V[keyof V] | undefined {
  return (message?.[name] ?? undefined) as V[keyof V] | undefined
}
