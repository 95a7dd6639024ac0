import { messageOf, objectError } from '../../runtime/errors.ts'
import { checkTemplate } from '../template/expand.ts'
import { type SpecLimit, LIMITS } from './limits.ts'

/** Rejects a spec by throwing an error such as `service web: task.container.image: …`. */
export type FailValidation = (path: string, problem: string) => never

/** Returns a FailValidation function that prefixes the field path with the object's name. */
export function failFor(what: string): FailValidation {
  return (path, problem) => {
    throw objectError('InvalidArgument', oneLine(what), oneLine(problem), oneLine(path))
  }
}

/**
 * Maximum length of an error message. Messages can quote user input of any length; this limit
 * leaves room for two paths and a suggested fix.
 */
const MESSAGE_MAX = 500

/** Escapes control characters and truncates the string, because error messages quote user input. */
function oneLine(text: string): string {
  const cut = text.length > MESSAGE_MAX ? `${text.slice(0, MESSAGE_MAX)}…` : text
  // oxlint-disable-next-line no-control-regex
  return cut.replace(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]/g, character => {
    const code = character.charCodeAt(0).toString(16).padStart(4, '0')
    return `\\u${code}`
  })
}

/** Runs a check and prefixes any error with the field path. */
export function within(fail: FailValidation, path: string, check: () => void): void {
  try {
    check()
  } catch (error) {
    fail(path, messageOf(error))
  }
}

export function checkTemplated(text: string, path: string, fail: FailValidation): void {
  within(fail, path, () => checkTemplate(text))
}

/** Rejects a size above `limit` with an error that includes both the size and the limit. */
export function checkBytes(
  limit: SpecLimit,
  bytes: number,
  path: string,
  fail: FailValidation,
): void {
  const { most } = LIMITS[limit]
  if (bytes > most) fail(path, `is too large: ${bytes} bytes (maximum ${most})`)
}

export function textBytes(texts: readonly string[]): number {
  return texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0)
}

export function checkAtLeastZero(value: number, path: string, fail: FailValidation): void {
  if (!(value >= 0)) fail(path, `must not be negative, got ${value}`)
}

/**
 * Validates labels, options and similar maps: keys must not be empty, and the map must be within
 * the size limit.
 */
export function checkKeys(
  map: Readonly<Record<string, string>>,
  path: string,
  fail: FailValidation,
): void {
  if (Object.hasOwn(map, '')) fail(path, 'has an entry with an empty key')
  const keys = Object.keys(map)
  checkBytes('labelBytes', textBytes(keys) + textBytes(keys.map(key => map[key] ?? '')), path, fail)
}

/**
 * Whether the string looks like an IPv6 address. This is only a loose syntax check; the engine
 * performs the full validation.
 */
export function isIpv6(text: string): boolean {
  return text.length <= 45 && text.includes(':') && /^[0-9a-fA-F:.]+$/.test(text)
}
