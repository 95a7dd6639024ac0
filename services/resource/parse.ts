import { StatusError } from '../../runtime/errors.ts'

// Parses and formats quantities using Docker's rules, so that any value that Docker Engine accepts
// is also accepted here.

const NANOS = 1_000_000_000
const UNITS = 'bkmgtp'
/** Maximum length of a quantity string. Longer strings could make parsing slow. */
const LENGTH_MAX = 64
const DURATION_UNITS_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
}

/**
 * Converts a CPU count such as `0.5` to nano-CPUs (500000000).
 * @throws StatusError InvalidArgument if the value is invalid
 */
export function parseNanoCpus(text: string): number {
  const match = /^(\d*)(?:\.(\d*))?$/.exec(text.trim())
  const whole = match?.[1] ?? ''
  const fraction = (match?.[2] ?? '').replace(/0+$/, '')
  if (match === null || (whole === '' && (match[2] ?? '') === ''))
    throw invalid(`invalid number of CPUs "${text}": expected a number such as 0.5 or 2`)
  if (fraction.length > 9)
    throw invalid(`invalid number of CPUs "${text}": at most 9 decimal places are allowed`)
  return safe(Number(whole) * NANOS + Number(fraction.padEnd(9, '0')), text)
}

/**
 * Converts a size such as `512m`, `1g`, `64MiB`, `1.5 GB` or `1024` to bytes. All units are binary,
 * as in Docker's RAMInBytes.
 * @throws StatusError InvalidArgument if the value is invalid
 */
export function parseBytes(text: string): number {
  const match = /^(\d+(?:\.\d*)?|\.\d+) ?([kmgtp])?i?b?$/i.exec(text.trim())
  if (match === null || text.length > LENGTH_MAX)
    throw invalid(`invalid size "${text}": expected a value such as 512m, 1g or 64MiB`)
  const power = UNITS.indexOf((match[2] ?? 'b').toLowerCase())
  return safe(Math.floor(Number(match[1]) * 1024 ** power), text)
}

/**
 * Parses an integer in the inclusive range from `least` to `most`.
 * @throws StatusError InvalidArgument if the value is invalid
 */
export function parseInteger(text: string, least: number, most: number): number {
  const value = Number(text)
  if (!/^-?\d+$/.test(text) || value < least)
    throw invalid(`"${text}" must be an integer of at least ${least}`)
  if (value > most) throw invalid(`"${text}" exceeds the maximum of ${most}`)
  return value
}

/**
 * Converts a duration such as `1m30s`, `1.5h`, `500ms` or `0` to whole milliseconds. The format is
 * the same as for Go's time.ParseDuration (ns, us, ms, s, m, h).
 * @throws StatusError InvalidArgument if the value is invalid, or is not zero but rounds to zero
 */
export function parseDurationMs(text: string): number {
  if (text.length > LENGTH_MAX) throw invalid('invalid duration: too long')
  const match = /^([+-]?)((?:(?:\d+\.?\d*|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+|0)$/.exec(text.trim())
  if (match === null)
    throw invalid(`invalid duration "${text}": expected a value such as 10s, 1m30s or 500ms`)
  let total = 0
  for (const [, amount = '', unit = ''] of (match[2] ?? '').matchAll(
    /(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)/g,
  ))
    total += Number(amount) * (DURATION_UNITS_MS[unit] ?? 0)
  const rounded = safe(Math.round(total), text)
  if (total > 0 && rounded === 0) throw invalid(`invalid duration "${text}": shorter than 1ms`)
  return match[1] === '-' ? 0 - rounded : rounded
}

/** Like parseDurationMs(), but also accepts days and weeks, as Compose does: `1d12h`. */
export function parseLongDurationMs(text: string): number {
  return parseDurationMs(
    text.replaceAll(
      /(?<![\d.])(\d+(?:\.\d*)?|\.\d+)([dw])/g,
      (_, count: string, unit: string) => `${Number(count) * (unit === 'd' ? 24 : 168)}h`,
    ),
  )
}

/** Formats milliseconds in Go's duration notation: 90000 → `1m30s`, 500 → `500ms`, 0 → `0s`. */
export function formatDuration(ms: number): string {
  if (ms < 0) return `-${formatDuration(-ms)}`
  if (ms === 0) return '0s'
  if (ms < 1000) return `${ms}ms`
  const hours = Math.floor(ms / 3_600_000)
  const minutes = Math.floor(ms / 60_000) % 60
  const seconds = (ms % 60_000) / 1000
  const head = hours > 0 ? `${hours}h${minutes}m` : minutes > 0 ? `${minutes}m` : ''
  return `${head}${seconds}s`
}

/** Formats nano-CPUs as a CPU count: 500000000 → `0.5`. */
export function formatNanoCpus(nanoCpus: number): string {
  return String(nanoCpus / NANOS)
}

function safe(value: number, text: string): number {
  if (!Number.isSafeInteger(value)) throw invalid(`"${text}" is too large`)
  return value
}

function invalid(message: string): StatusError {
  return new StatusError('InvalidArgument', message)
}
