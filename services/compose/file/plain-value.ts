// Resolves unquoted scalars by the rules of Compose's YAML parser (go-yaml), which differ from
// YAML 1.2: `010` is octal, `1_000` is a number, and a number out of range is a string.

export type YamlScalarValue = string | number | boolean | null

export interface PlainValue {
  readonly value: YamlScalarValue
  /** The value to use where a string is expected, formatted as in Go: `1.10` becomes `1.1`. */
  readonly text: string
}

const WORDS = new Map<string, PlainValue>(
  (
    [
      [' ~ null Null NULL', null, ''],
      ['true True TRUE', true, 'true'],
      ['false False FALSE', false, 'false'],
      ['.inf .Inf .INF +.inf +.Inf +.INF', Infinity, '+Inf'],
      ['-.inf -.Inf -.INF', -Infinity, '-Inf'],
      ['.nan .NaN .NAN', NaN, 'NaN'],
    ] as const
  ).flatMap(([words, value, text]) => words.split(' ').map(word => [word, { value, text }])),
)

/**
 * The range in which Go formats a float without an exponent. The lower bound is inclusive and the
 * upper bound is exclusive.
 */
const [PLAIN_FROM, EXPONENT_FROM] = [1e-4, 1e6]
/**
 * The number of digits is limited because longer integers exceed 64 bits, and BigInt would parse
 * them in quadratic time.
 */
const INTEGER = /^([-+]?)(0x[\da-f]{1,99}|0o?[0-7]{1,99}|0b[01]{1,99}|0|[1-9]\d{0,99})$/i
const FLOAT = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i
const [INTEGER_MIN, INTEGER_END] = [-(2n ** 63n), 2n ** 64n]

export function plainValue(source: string): PlainValue {
  const resolved = WORDS.get(source) ?? (/^(?:[-+\d]|\.\d)/.test(source) && numberOf(source))
  return resolved || { value: source, text: source }
}

function numberOf(source: string): PlainValue | undefined {
  const digits = source.replaceAll('_', '')
  const [, sign, amount] = INTEGER.exec(digits) ?? []
  // An integer has no negative zero, so Compose reads `-0` as a float.
  if (amount !== undefined && digits !== '-0') {
    const size = BigInt(amount.replace(/^0(?=\d)/, '0o'))
    const whole = sign === '-' ? -size : size
    if (whole >= INTEGER_MIN && whole < INTEGER_END)
      return { value: Number(whole), text: String(whole) }
  }
  const value = FLOAT.test(digits) ? Number(digits) : NaN
  return Number.isFinite(value) ? { value, text: floatText(value) } : undefined
}

function floatText(value: number): string {
  if (Object.is(value, -0)) return '-0'
  const size = Math.abs(value)
  if (size === 0 || (size >= PLAIN_FROM && size < EXPONENT_FROM)) return String(value)
  return value.toExponential().replace(/e([-+])(\d)$/, 'e$10$2')
}
