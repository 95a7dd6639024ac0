// The types of the scalar service fields (service-fields.ts). The `text`, `truth` and `size` types
// of container fields can be used there too.
import type { ContainerFieldType, FieldFlag, FieldValidator } from '../container/kind.ts'
import * as basic from '../container/kinds.ts'
import { formatDuration } from '../resource/parse.ts'

export interface ScalarFieldType<T> extends Omit<ContainerFieldType<T>, 'flag'> {
  /** Parses the flag. Returns undefined if it is not set, and null if it clears the field. */
  readonly flag?: (flag: FieldFlag, before: T | undefined) => T | null | undefined
  /** Formats the value for Compose files and `inspect --pretty`. By default, it is unchanged. */
  readonly text?: (value: T) => string
}

export function between(least: number, most: number): FieldValidator<number> {
  return (value, path, fail) => {
    if (!(value >= least && value <= most))
      fail(path, `must be between ${least} and ${most}, got ${value}`)
  }
}

/** A uint32. */
export const count: ScalarFieldType<number> = {
  ...basic.integer(0, 2 ** 32 - 1),
  docker: (fields, name) => fields.optionalCount(name),
}

/** A duration in milliseconds. */
export const duration: ScalarFieldType<number> = {
  ...basic.duration,
  flag: flag => flag.durationMs(),
  text: formatDuration,
}

/** A number from 0 to 1. */
export const ratio: ScalarFieldType<number> = {
  flag: flag => flag.value(parseRatio),
  compose: value => value.number(),
  docker: (fields, name) => fields.optionalNumber(name),
  check: between(0, 1),
}

function parseRatio(text: string): number {
  const value = Number(text)
  if (text.trim() === '' || !(value >= 0 && value <= 1))
    throw new Error(`"${text}" is not a number between 0 and 1`)
  return value
}

/** An enum. @param words the names of its values, indexed by their protobuf numbers */
export function word(words: readonly string[]): ScalarFieldType<number> {
  const nameOf = (value: number): string => words[value] ?? ''
  return {
    flag: flag => flag.choice(words),
    compose: value => value.word(words),
    docker: (fields, name) => fields.word(name, words),
    json: nameOf,
    text: nameOf,
  }
}
