// Reads `.env` and `env_file` as Compose does (compose-go, package dotenv): quotes, trailing
// comments, `export`, spaces around `=`, `${VAR:-x}`, escapes, multi-line values. `docker run
// --env-file` has different rules.
import { messageOf } from '../../../runtime/errors.ts'
import { ParseError, type QuotingOptions } from '../../format/parse-error.ts'
import { COMPOSE_LIMITS, limitExceededMessage } from '../limits.ts'
import { interpolate, type VariableLookup, lookupIn, type ComposeVariables } from './interpolate.ts'

const BLANK = /\s+|#.*/y
const KEY =
  /(?:export[ \t\u00a0]+)?([\p{L}\p{N}_.[\]-]+)[ \t\u00a0]*(?:[=:][ \t\u00a0]*|(?=\n|$))/uy
const ESCAPE = /\\(?:([abcfnrtv$"\\])|0(\d{1,3}))/g
const ESCAPED: Readonly<Record<string, string>> = {
  a: '\u0007',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  // The subsequent interpolation step turns two dollar signs back into one.
  $: '$$',
  '"': '"',
  '\\': '\\',
}

export interface DotEnv {
  readonly values: ReadonlyMap<string, string>
  /** Variables that had neither a value nor a default and were replaced with an empty string. */
  readonly unset: readonly string[]
}

export interface DotEnvOptions extends QuotingOptions {
  /** Values from earlier files, which have the lowest precedence in `${VAR}`. */
  readonly earlier?: ReadonlyMap<string, string>
}

/**
 * Parses an env file.
 * @param outer variables that take precedence over the file's own variables in `${VAR}`, and that
 * supply the value for keys listed without one
 * @throws ParseError, or Error if a limit is exceeded
 */
export function parseDotEnv(
  text: string,
  outer: ComposeVariables | VariableLookup,
  { earlier = new Map(), quotesInput = false }: DotEnvOptions = {},
): DotEnv {
  if (text.length > COMPOSE_LIMITS.fileBytes.most)
    throw new Error(limitExceededMessage('fileBytes'))
  const lookup = lookupIn(outer)
  const values = new Map<string, string>()
  const unset = new Set<string>()
  const visible: VariableLookup = name => lookup(name) ?? values.get(name) ?? earlier.get(name)
  let [count, expandedLength] = [0, 0]
  const expand = (value: string): string => {
    const expanded = interpolate(value, visible)
    for (const name of expanded.unset) unset.add(name)
    expandedLength += expanded.text.length
    if (expandedLength > COMPOSE_LIMITS.textBytes.most)
      throw new Error(limitExceededMessage('textBytes'))
    return expanded.text
  }
  let at = 0
  const invalid = (problem: string, withInput: string): ParseError => {
    const line = text.slice(0, at).split('\n').length
    return new ParseError(line, `line ${line}: ${quotesInput ? withInput : problem}`)
  }
  for (;;) {
    for (BLANK.lastIndex = at; BLANK.test(text);) at = BLANK.lastIndex
    if (at >= text.length) return { values, unset: [...unset] }
    if (++count > COMPOSE_LIMITS.variables.most) throw new Error(limitExceededMessage('variables'))
    KEY.lastIndex = at
    const key = KEY.exec(text)
    if (key === null) {
      const [line = ''] = text.slice(at).split('\n')
      throw invalid('expected KEY=value', `expected KEY=value, got "${line.slice(0, 60)}"`)
    }
    const [head, name = ''] = key
    try {
      const isBare = !/[=:]/.test(head.slice(head.indexOf(name) + name.length))
      const value = isBare ? { raw: '', end: at + head.length } : valueAt(text, at + head.length)
      const given = isBare ? lookup(name) : value.isLiteral ? value.raw : expand(value.raw)
      if (given !== undefined) values.set(name, given)
      at = value.end
    } catch (error) {
      const problem =
        expandedLength > COMPOSE_LIMITS.textBytes.most
          ? limitExceededMessage('textBytes')
          : 'invalid value; check its quotes and variables, and write $$ for a dollar sign'
      throw invalid(problem, `${name}: ${messageOf(error)}`)
    }
  }
}

/** Writes variables so that parseDotEnv() reads the same values. */
export function dotEnvText(values: ReadonlyMap<string, string>): string {
  const quoted = (value: string): string =>
    /^[\w.,:/@%+=-]*$/.test(value)
      ? value
      : `"${value
          .replaceAll(/[\\"$]/g, '\\$&')
          .replaceAll('\n', '\\n')
          .replaceAll('\r', '\\r')}"`
  return [...values].map(([name, value]) => `${name}=${quoted(value)}\n`).join('')
}

/**
 * Removes variables from a valid env file and leaves the rest as it is written. A variable stays if
 * the value of another one depends on it.
 */
export function withoutVariables(text: string, names: readonly string[]): string {
  const others = (from: string): string =>
    JSON.stringify([...parseDotEnv(from, {}).values].filter(([name]) => !names.includes(name)))
  const isSafe = (shorter: string): boolean => {
    try {
      return others(shorter) === others(text)
    } catch {
      // Another variable requires it, as in `${NAME:?}`.
      return false
    }
  }
  // Later variables go first, because they can depend on earlier ones.
  return [...new Set(entriesOf(text).map(({ name }) => name))]
    .filter(name => names.includes(name))
    .reduceRight((rest, name) => {
      const shorter = entriesOf(rest)
        .filter(entry => entry.name === name)
        .reduceRight((each, { start, end }) => each.slice(0, start) + each.slice(end), rest)
      return isSafe(shorter) ? shorter : rest
    }, text)
}

/** Returns the position of each variable in a valid env file, including its line break. */
function entriesOf(text: string): readonly { name: string; start: number; end: number }[] {
  const entries = []
  for (let start = 0; ;) {
    for (BLANK.lastIndex = start; BLANK.test(text);) start = BLANK.lastIndex
    KEY.lastIndex = start
    const [head, name = ''] = KEY.exec(text) ?? []
    if (head === undefined) return entries
    const { end } = valueAt(text, start + head.length)
    entries.push({ name, start, end: text[end] === '\n' ? end + 1 : end })
    start = end
  }
}

/** Parses an env file with `format: raw`, in which everything after the first `=` is the value. */
export function parseRawEnv(text: string, outer: VariableLookup): DotEnv {
  if (text.length > COMPOSE_LIMITS.fileBytes.most)
    throw new Error(limitExceededMessage('fileBytes'))
  const values = new Map<string, string>()
  let count = 0
  for (const [line] of text.matchAll(/[^\n]+/g)) {
    if (++count > COMPOSE_LIMITS.variables.most) throw new Error(limitExceededMessage('variables'))
    const [, key, given] = /^([^#=]+)(?:=(.*))?$/s.exec(line.trimStart()) ?? []
    const value = key === undefined ? undefined : (given ?? outer(key.trim()))
    if (key !== undefined && value !== undefined) values.set(key.trim(), value)
  }
  return { values, unset: [] }
}

interface Value {
  readonly raw: string
  readonly end: number
  /** Whether the value was in single quotes, which disable interpolation and escapes. */
  readonly isLiteral?: boolean
}

function valueAt(text: string, start: number): Value {
  const quote = text[start]
  if (quote !== '"' && quote !== "'") {
    const newLine = text.indexOf('\n', start)
    const end = newLine === -1 ? text.length : newLine
    const [value = ''] = text.slice(start, end).split(' #')
    return { raw: value.trimEnd(), end }
  }
  for (let at = start + 1; at < text.length; at++) {
    if (text[at] === '\\') at++
    else if (text[at] === quote) {
      const isLiteral = quote === "'"
      const raw = text
        .slice(start + 1, at)
        .replace(/\\(.)/gs, (escape, char: string) => (char === quote ? char : escape))
      return { raw: isLiteral ? raw : unescaped(raw), end: at + 1, isLiteral }
    }
  }
  throw new Error(`missing closing quote (${quote})`)
}

function unescaped(text: string): string {
  return text.replace(ESCAPE, (_, letter?: string, octal?: string) =>
    letter === undefined
      ? String.fromCharCode(Number.parseInt(octal ?? '0', 8))
      : (ESCAPED[letter] ?? letter),
  )
}
