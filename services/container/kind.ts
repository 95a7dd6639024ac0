import type { ComposeReader } from '../compose/reader/reader.ts'
import type { JsonFieldReader } from '../docker/fields.ts'
import type { FailValidation } from '../spec/check.ts'

/**
 * How values of one type are parsed and serialized in each user-facing format. A parser is omitted
 * if the format has no field of this type.
 */
export interface ContainerFieldType<T> {
  /** Parses the command-line flags. Returns undefined if they are not set. */
  readonly flag?: (flag: FieldFlag, before: T | undefined) => T | undefined
  /** The flag's syntax. Defaults to `--name VALUE`. */
  readonly flagForm?: FlagForm
  readonly compose?: (value: ComposeReader) => T
  /** Parses a field of Docker's JSON. Called only if the field is present. */
  readonly docker: (fields: JsonFieldReader, name: string) => T | undefined
  /** Serializes the value for Docker's JSON. By default, the value is used unchanged. */
  readonly json?: (value: T) => unknown
  /**
   * Serializes the value for the engine's create body. Defaults to the same form as in Docker's
   * JSON.
   */
  readonly engine?: (value: T) => unknown
  readonly check?: FieldValidator<T>
}

/**
 * Determines a field's CLI flags. A `switch` has `--name` and `--no-name`. A `list` or `map` has a
 * repeatable `--name` flag for `create`, and `--name-add` and `--name-rm` for `update`.
 */
export type FlagForm = 'switch' | 'list' | 'map'

/** One field's command-line flag, with the values that the user passed. */
export interface FieldFlag {
  /** Parses the flag's value. @throws an error that identifies the flag if `parse` throws */
  value<T>(parse: (text: string) => T): T | undefined
  durationMs(): number | undefined
  /** Returns the index of the flag's value in `words`. */
  choice(words: readonly string[]): number | undefined
  isOn(): boolean | undefined
  /** Applies the user's additions and removals to `before`. */
  list(before: readonly string[]): readonly string[]
  map(before: Readonly<Record<string, string>>): Readonly<Record<string, string>>
}

/** Rejects an invalid value by calling `fail`, which throws. */
export type FieldValidator<T> = (value: T, path: string, fail: FailValidation) => void
