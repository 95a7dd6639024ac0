import { messageOf } from '../../runtime/errors.ts'
import { describeEncryptedSetting, isUndecryptable } from '../../services/format/ciphertext.ts'
import { shellWords } from '../../services/format/shell-words.ts'
import {
  parseDurationMs,
  parseInteger,
  parseLongDurationMs,
} from '../../services/resource/parse.ts'
import { usage } from '../failure.ts'
import { splitCsv } from '../../services/format/csv.ts'

// Parsers for flag values. Each throws a usage Failure whose message includes the flag name.

/** Runs a parser from `services/` and prefixes its errors with the flag name. */
export function read<T>(flag: string, text: string, reader: (text: string) => T): T {
  try {
    return reader(text)
  } catch (error) {
    throw usage(`${flag}: ${messageOf(error)}`)
  }
}

/**
 * Parses a flag value as a whole number.
 * @param most the maximum value; defaults to the largest uint32, because larger values would
 * overflow in the wire format
 */
export function wholeNumber(flag: string, text: string, least = 0, most = 2 ** 32 - 1): number {
  return read(flag, text, value => parseInteger(value, least, most))
}

/** Parses a duration flag and returns milliseconds, or undefined if the flag is not set. */
export function durationMs(flag: string, text: string): number
export function durationMs(flag: string, text: string | undefined): number | undefined
export function durationMs(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const ms = read(flag, text, parseDurationMs)
  if (ms < 0) throw usage(`${flag}: the duration must not be negative, got "${text}"`)
  return ms
}

/** Returns a commander argument parser that validates a duration before the command runs. */
export function durationParser(flag: string): (text: string) => string {
  return text => {
    durationMs(flag, text)
    return text
  }
}

/**
 * Converts a flag's value (a relative time, Unix seconds or an RFC 3339 timestamp)
 * to Unix milliseconds.
 * @throws Failure (usage)
 */
export function parseTime(flag: string, text: string, nowMs: number): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Math.round(Number(text) * 1000)
  if (/^\d{4}-\d{2}-\d{2}/.test(text)) {
    const at = Date.parse(text)
    if (Number.isNaN(at))
      throw usage(`${flag}: "${text}" is not a valid timestamp (for example 2026-01-02T15:04:05Z)`)
    return at
  }
  return nowMs - read(flag, text, parseLongDurationMs)
}

/**
 * Returns the index of `text` in `choices`, ignoring case. Callers list the choices in the order of
 * the protobuf enum, so the index is the enum value.
 */
export function choice(flag: string, text: string, choices: readonly string[]): number {
  const index = choices.indexOf(text.toLowerCase())
  if (index < 0) throw usage(`${flag}: "${text}" is not one of ${choices.join(', ')}`)
  return index
}

/** Parses `k=v` pairs. As with Docker labels, a bare `k` has an empty value. */
export function pairs(flag: string, texts: readonly string[] = []): Record<string, string> {
  const found: Record<string, string> = {}
  for (const text of texts) {
    const [key = '', ...rest] = text.split('=')
    if (key.trim() === '') throw usage(`${flag}: invalid value "${text}": the key is empty`)
    found[key] = rest.join('=')
  }
  return found
}

/**
 * Merges environment variables following Docker's rules: files are applied first, then flags, and
 * the last entry for a name wins. A name without `=` takes its value from the caller's environment;
 * if it is not set there, it has no value.
 * @param stderr receives a warning about ciphertext that the application may decrypt itself
 */
export function envEntries(
  flags: readonly string[],
  files: readonly { readonly name: string; readonly text: string }[],
  callers: Readonly<Record<string, string | undefined>>,
  stderr?: { write(text: string): unknown },
): string[] {
  const entries = new Map<string, string>()
  const add = (entry: string): void => {
    const name = entry.split('=')[0] ?? ''
    if (name === '') throw usage(`--env: invalid value "${entry}": the variable name is empty`)
    const bare = !entry.includes('=')
    const value = bare ? callers[name] : undefined
    entries.delete(name)
    entries.set(name, bare && value !== undefined ? `${name}=${value}` : entry)
  }
  for (const file of files) {
    for (const [index, line] of file.text.split(/\r?\n/).entries()) {
      const text = line.trimStart()
      if (text === '' || text.startsWith('#')) continue
      const name = text.split('=')[0] ?? ''
      if (name === '' || /\s/.test(name)) {
        throw usage(`${file.name}:${index + 1}: "${name}" is not a valid variable name`)
      }
      add(text)
    }
  }
  const fromFiles = new Set(entries.values())
  for (const flag of flags) add(flag)
  const all = [...entries.values()]
  const checked = all.filter(entry => fromFiles.has(entry) && !flags.includes(entry))
  const problem = describeEncryptedSetting(checked.filter(isUndecryptable))
  if (problem !== undefined) throw usage(`--env-file: ${problem}`)
  const doubt = describeEncryptedSetting(checked, all)
  if (doubt !== undefined)
    stderr?.write(`Warning: --env-file: ${doubt}, unless the application decrypts it\n`)
  return all
}

/** Splits the comma-separated fields of a flag's long syntax. */
export function csv(flag: string, text: string): readonly string[] {
  return read(flag, text, splitCsv)
}

/**
 * Parses the long syntax of a flag, such as `type=bind,readonly,src=/x`. Keys are lowercased, and a
 * bare key has no value.
 */
export function csvFields(
  flag: string,
  text: string,
): readonly { readonly key: string; readonly value: string | undefined }[] {
  return csv(flag, text).map(field => {
    const split = field.indexOf('=')
    return split < 0
      ? { key: field.trim().toLowerCase(), value: undefined }
      : { key: field.slice(0, split).trim().toLowerCase(), value: field.slice(split + 1) }
  })
}

/** Parses a boolean like Go's strconv.ParseBool. A bare key means true. */
export function truth(flag: string, key: string, value: string | undefined): boolean {
  if (value === undefined || /^(1|t|true)$/i.test(value)) return true
  if (/^(0|f|false)$/i.test(value)) return false
  throw usage(`${flag}: invalid value ${key}=${value}: expected true or false`)
}

/** Splits a command line like a shell, without expanding anything. */
export function splitCommand(flag: string, text: string): string[] {
  return [...read(flag, text, shellWords)]
}
