// Interpolation in compose files: $VAR, ${VAR}, ${VAR:-default}, ${VAR-default}, ${VAR:?error},
// ${VAR?error}, ${VAR:+other}, ${VAR+other} and $$ (compose-spec "Interpolation").

/**
 * Variable values, used for `${VAR}` interpolation and for keys that are listed without a value.
 */
export type ComposeVariables = Readonly<Record<string, string | undefined>>

/** Returns the value of a variable, or undefined when it is not set. */
export type VariableLookup = (name: string) => string | undefined

export function variableOf(env: ComposeVariables, name: string): string | undefined {
  return Object.hasOwn(env, name) ? env[name] : undefined
}

export function lookupIn(env: ComposeVariables | VariableLookup): VariableLookup {
  return typeof env === 'function' ? env : name => variableOf(env, name)
}

export interface Interpolation {
  readonly text: string
  /** Variables that had neither a value nor a default and were replaced with an empty string. */
  readonly unset: readonly string[]
}

export const unsetMessage = (name: string): string => `the "${name}" variable is not set`
/** @param message an unsetMessage(), with the place where the variable is used */
export const unsetWarning = (message: string): string => `${message}; defaulting to an empty string`

const NAME = /[_a-zA-Z][_a-zA-Z0-9]*/y
const DEPTH_MAX = 10

/**
 * Substitutes the variables in a string.
 * @throws Error for an unclosed brace, an invalid name, or a required variable without a value
 */
export function interpolate(
  text: string,
  env: ComposeVariables | VariableLookup,
  depth = 0,
): Interpolation {
  if (!text.includes('$')) return { text, unset: [] }
  const lookup = lookupIn(env)
  if (depth > DEPTH_MAX) throw new Error('variables are nested too deeply')
  const unset: string[] = []
  const closingBrace = braceFinder(text)
  let out = ''
  let at = 0
  for (;;) {
    const dollar = text.indexOf('$', at)
    if (dollar === -1) return { text: out + text.slice(at), unset }
    out += text.slice(at, dollar)
    if (text[dollar + 1] === '$') {
      out += '$'
      at = dollar + 2
      continue
    }
    const braced = text[dollar + 1] === '{'
    const start = braced ? dollar + 2 : dollar + 1
    const end = braced ? closingBrace(start) : start
    const name = nameAt(text, start)
    if (name === '' && !braced) {
      // As in Compose, `$1`, `$(…)` and a trailing `$` are left unchanged.
      out += '$'
      at = dollar + 1
      continue
    }
    if (name === '')
      throw new Error(`invalid interpolation format "${text}"; write $$ for a dollar sign`)
    const nameEnd = start + name.length
    out += substitute(name, braced ? text.slice(nameEnd, end) : '', lookup, unset, depth)
    at = braced ? end + 1 : nameEnd
  }
}

function substitute(
  name: string,
  operation: string,
  lookup: VariableLookup,
  unset: string[],
  depth: number,
): string {
  const value = lookup(name)
  if (operation === '') {
    if (value === undefined) unset.push(name)
    return value ?? ''
  }
  const [, operator = '', argument = ''] = /^(:?[-?+])(.*)$/s.exec(operation) ?? []
  const present = value !== undefined && !(operator.startsWith(':') && value === '')
  const other = (): string => {
    const nested = interpolate(argument, lookup, depth + 1)
    for (const each of nested.unset) unset.push(each)
    return nested.text
  }
  const kind = operator.at(-1)
  if (kind === '-') return present ? value : other()
  if (kind === '+') return present ? other() : ''
  if (kind !== '?') throw new Error(`invalid interpolation format "\${${name}${operation}}"`)
  if (present) return value
  const why = other()
  throw new Error(`required variable ${name} is missing a value${why === '' ? '' : `: ${why}`}`)
}

function nameAt(text: string, at: number): string {
  NAME.lastIndex = at
  return NAME.exec(text)?.[0] ?? ''
}

/**
 * Returns a function that finds the closing brace for the `${` that precedes an offset. A default
 * value may contain braces, as in `${OPTIONS:-{}}`. Three rules are tried in order. The first is
 * Compose's: it counts braces within the line, but skips the character after each `{`. The second
 * counts all braces in the line, and the third counts only the braces of variables. A rule that has
 * failed is not retried on the same line, which keeps the running time linear.
 */
function braceFinder(text: string): (from: number) => number {
  const rules = [
    { braces: /\{[^\n]?|[}\n]/g, failedUntil: -1 },
    { braces: /[{}\n]/g, failedUntil: -1 },
    { braces: /\$\{|\}/g, failedUntil: -1 },
  ]
  return from => {
    for (const rule of rules) {
      if (from <= rule.failedUntil) continue
      rule.braces.lastIndex = from
      let depth = 1
      let found = rule.braces.exec(text)
      for (; found !== null && found[0] !== '\n'; found = rule.braces.exec(text)) {
        depth += found[0] === '}' ? -1 : 1
        if (depth === 0) return found.index
      }
      rule.failedUntil = found?.index ?? text.length
    }
    throw new Error(`invalid interpolation format "${text}": missing "}"`)
  }
}
