// Masks the values of environment variables, so that they are not on screen by accident.
import { HIDDEN } from '../fields/field.ts'

export const MASK = '••••••••'

/** Masks the value of a `NAME=value` entry, unless the manager has already hidden the value. */
export function maskEntry(entry: string): string {
  return entry.replace(/=(.*)/s, (all, value) => (value === HIDDEN ? all : `=${MASK}`))
}

/** A change whose path ends in an entry of an environment. Stack changes start with the service. */
const ENTRY_CHANGE = /^((?:service \S+: )?(?:\S+\.)?env(?:\[.*?]|\.\S+?): )(.*)$/s
/** An environment in JSON, either as a field of a larger object or as the whole changed value. */
const JSON_LIST = /("env":|\benv: [+-] )(\[(?:"(?:[^"\\]|\\.)*",?)*])/g

/** Masks the environment values in a line produced by `describeChange`. */
export function maskChange(line: string): string {
  const [, path, change] = ENTRY_CHANGE.exec(line) ?? []
  if (path === undefined || change === undefined)
    return line.replace(
      JSON_LIST,
      (_, key: string, list: string) =>
        key + list.replace(/=(?:[^"\\]|\\.)*"/g, value => `${maskEntry(value.slice(0, -1))}"`),
    )
  const sides = change.split(' → ')
  // If a value itself contains an arrow, the start of the second entry is unknown.
  if (/^[+-] /.test(change) || sides.length !== 2) return path + maskEntry(change)
  return path + sides.map(maskEntry).join(' → ')
}

/** Formats the output of `docker inspect` as JSON, with the values in each `Env` list masked. */
export function maskedInspect(inspected: unknown): string {
  const mask = (key: string, value: unknown): unknown =>
    key === 'Env' && Array.isArray(value) ? value.map(entry => maskEntry(String(entry))) : value
  return JSON.stringify(inspected, mask, 2)
}
