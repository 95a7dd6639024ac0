import { requireResultLength } from './budget.ts'
import { format, typeName } from './value.ts'

// Implements Go's fmt.Sprintf for the verbs that templates use. Errors are rendered as in Go:
// %!d(string=x), %!d(MISSING).

const VERB = /%([-+# 0]*)(\*|\d+)?(?:\.(\*|\d+)?)?([a-zA-Z%])?/g
const WIDTH_MAX = 10_000
const BASES: Readonly<Record<string, number>> = { b: 2, o: 8, d: 10, x: 16, X: 16 }

interface Spec {
  readonly flags: string
  readonly width: number
  readonly precision: number | undefined
  readonly verb: string
}

export function sprintf(pattern: string, args: readonly unknown[]): string {
  let used = 0
  let padding = 0
  const take = (): number => {
    const value = args[used++]
    return typeof value === 'number' ? Math.min(Math.trunc(value), WIDTH_MAX) : 0
  }
  const text = pattern.replace(
    VERB,
    (all: string, flags: string, width?: string, precision?: string, verb?: string) => {
      if (verb === undefined) return '%!(NOVERB)'
      if (verb === '%') return '%'
      const wide = width === '*' ? take() : Math.min(Number(width ?? 0), WIDTH_MAX)
      const hasPrecision = all.includes('.')
      const exact = precision === '*' ? take() : Math.min(Number(precision ?? 0), 100)
      if (used >= args.length) return `%!${verb}(MISSING)`
      const spec: Spec = {
        flags: wide < 0 ? `${flags}-` : flags,
        width: Math.abs(wide),
        precision: hasPrecision ? exact : undefined,
        verb,
      }
      padding += spec.width + Math.max(0, exact)
      requireResultLength(padding)
      return verbOf(spec, args[used++])
    },
  )
  if (used >= args.length) return text
  const extra = args.slice(used).map(value => `${typeName(value)}=${format(value)}`)
  return `${text}%!(EXTRA ${extra.join(', ')})`
}

function verbOf(spec: Spec, value: unknown): string {
  const text = textOf(spec, value)
  if (text === undefined) return `%!${spec.verb}(${typeName(value)}=${format(value)})`
  return pad(spec, text, typeof value === 'number' && spec.verb !== 'c')
}

/**
 * Formats a value for a printf verb.
 * @returns undefined if the verb does not apply to the value's type
 */
function textOf(spec: Spec, value: unknown): string | undefined {
  const { verb, precision } = spec
  if (verb === 'v') return format(value)
  if (verb === 'T') return typeName(value)
  if (typeof value === 'number') return numberText(spec, value)
  if (typeof value === 'boolean') return verb === 't' ? String(value) : undefined
  if (verb === 's') return cut(format(value), precision)
  if (typeof value !== 'string') return undefined
  if (verb === 'q') return JSON.stringify(cut(value, precision))
  if (verb === 'x') return Buffer.from(value).toString('hex')
  return verb === 'X' ? Buffer.from(value).toString('hex').toUpperCase() : undefined
}

function numberText(spec: Spec, value: number): string | undefined {
  const { verb } = spec
  if (verb === 'q') return `'${String.fromCodePoint(value)}'`
  if ('fFeg'.includes(verb)) return signOf(spec, value) + float(spec, Math.abs(value))
  if (!Number.isInteger(value)) return undefined
  const base = BASES[verb]
  if (base !== undefined) return signOf(spec, value) + integer(spec, Math.abs(value), base)
  if (value < 0 || value > 0x10ffff) return undefined
  if (verb === 'c') return String.fromCodePoint(value)
  return verb === 'U' ? `U+${value.toString(16).toUpperCase().padStart(4, '0')}` : undefined
}

function integer({ verb, flags, precision }: Spec, size: number, base: number): string {
  const prefix = flags.includes('#') && base === 16 ? '0x' : ''
  const text = prefix + size.toString(base).padStart(precision ?? 1, '0')
  return verb === 'X' ? text.toUpperCase() : text
}

function float({ verb, precision }: Spec, size: number): string {
  if (verb === 'e') return size.toExponential(precision ?? 6).replace(/e([+-])(\d)$/, 'e$10$2')
  if (verb !== 'g') return size.toFixed(precision ?? 6)
  return format(precision === undefined ? size : Number(size.toPrecision(Math.max(1, precision))))
}

function signOf(spec: Spec, value: number): string {
  if (value < 0) return '-'
  return spec.flags.includes('+') ? '+' : spec.flags.includes(' ') ? ' ' : ''
}

function cut(text: string, precision: number | undefined): string {
  return precision === undefined ? text : Array.from(text).slice(0, precision).join('')
}

/**
 * Pads a formatted value. The width is measured in characters, not bytes. Padding zeros are
 * inserted between the sign and the digits.
 */
function pad(spec: Spec, text: string, numeric: boolean): string {
  const missing = spec.width - Array.from(text).length
  if (missing <= 0) return text
  if (spec.flags.includes('-')) return text + ' '.repeat(missing)
  if (!spec.flags.includes('0')) return ' '.repeat(missing) + text
  const sign = numeric ? (/^[+-]/.exec(text)?.[0] ?? '') : ''
  return sign + '0'.repeat(missing) + text.slice(sign.length)
}
