import { messageOf } from '../../../runtime/errors.ts'
import { parseBytes, parseLongDurationMs } from '../../resource/parse.ts'
import type { ComposeKeyTable } from '../key-support.ts'
import type { ComposeVariables } from '../file/interpolate.ts'
import type { SourcePosition, ComposeNode } from '../file/tree.ts'
import type { ComposeLimit } from '../limits.ts'
import { readFileMode } from './file-mode.ts'
import { extensionWarning, unknownKeyError } from './unknown-key.ts'

/** Maximum number of characters of an invalid value to show in an error. */
const SHOWN_MAX = 60

/**
 * Reads a value from a compose file and tracks its path and position for messages:
 * `compose.yml:7:5: services.web.ports[0]: …`. Errors are recorded rather than thrown. After an
 * error, the scalar accessors return an empty value, so that the same run can find more errors.
 */
export class ComposeReader {
  readonly #tree: ComposeNode
  readonly #path: string

  constructor(tree: ComposeNode, path: string) {
    this.#tree = tree
    this.#path = path
  }

  /** Base directory for relative paths in this value, if it differs from the default. */
  get directory(): string | undefined {
    return this.#tree.at.source.directory
  }

  /**
   * The variables available to the file that contains this value. They are used for keys that are
   * listed without a value.
   */
  get env(): ComposeVariables {
    return this.#tree.at.source.env
  }

  get at(): SourcePosition {
    return this.#tree.at
  }
  /** The value's location, formatted as `file:line:column: path`. */
  get place(): string {
    const { source, pos } = this.#tree.at
    return `${source.show(pos)}: ${this.#path}`
  }

  get path(): string {
    return this.#path
  }
  get isMap(): boolean {
    return this.#tree.kind === 'map'
  }
  get isList(): boolean {
    return this.#tree.kind === 'list'
  }
  get isNull(): boolean {
    return this.#tree.kind === 'scalar' && this.#tree.value === null
  }
  /** Whether the setting is turned off, meaning that its value is empty or false. */
  get isOff(): boolean {
    return this.isEmpty || (this.#tree.kind === 'scalar' && this.#tree.value === false)
  }
  /** Whether the value is null or an empty string, list or map. */
  get isEmpty(): boolean {
    if (this.#tree.kind === 'map') return this.#tree.entries.size === 0
    if (this.#tree.kind === 'list') return this.#tree.items.length === 0
    return this.#tree.value === null || this.#tree.value === ''
  }

  /**
   * Records an error and aborts the parsing of this value. Parsing resumes at the enclosing
   * attempt().
   */
  fail(message: string): never {
    this.reportError(message)
    return this.at.source.findings.abandon()
  }

  /** Records an error at this value's position. */
  reportError(message: string): void {
    if (this.#tree.kind === 'scalar' && this.#tree.isBroken === true) return
    const { source, pos } = this.#tree.at
    source.reportError(pos, this.#path === '' ? message : `${this.#path}: ${message}`)
  }

  warn(message: string): void {
    const { source, pos } = this.#tree.at
    source.warn(pos, `${this.#path}: ${message}`)
  }

  /** See ComposeDiagnostics.remark(). */
  remark(message: string): void {
    const { source, pos } = this.#tree.at
    source.remark(pos, `${this.#path}: ${message}`)
  }

  /** See ComposeDiagnostics.warnUnset(). */
  warnUnset(message: string): void {
    const { source, pos } = this.#tree.at
    source.warnUnset(pos, `${this.#path}: ${message}`)
  }

  /** Counts the work done for this value against a limit. See ComposeDiagnostics.spend(). */
  spend(limit: ComposeLimit, amount: number): void {
    const { source, pos } = this.#tree.at
    source.spend(pos, limit, amount)
  }

  /** Counts the env file that this value refers to against the size limits for compose files. */
  spendOnFile(text: string, values: ReadonlyMap<string, string>): void {
    let [lines, length] = [1, text.length]
    for (let at = text.indexOf('='); at !== -1; lines++) {
      const end = text.indexOf('\n', at)
      at = end === -1 ? -1 : text.indexOf('=', end)
    }
    for (const value of values.values()) length += value.length
    this.spend('values', Math.max(lines, values.size))
    this.spend('textBytes', length)
  }

  /** Returns the result of `read`, or `otherwise` if it was aborted by an error. */
  attempt<T>(otherwise: T, read: (reader: this) => T): T {
    const done = this.at.source.findings.attempt(() => ({ value: read(this) }))
    return done === undefined ? otherwise : done.value
  }

  /** Parses the value's text, and records the parser's error with this value's position. */
  parsed<T>(parse: (text: string) => T): T {
    const text = this.text()
    return this.tried(() => parse(text))
  }

  /**
   * Runs `work`. If it throws, the error message is prefixed with `prefix` and recorded at this
   * value's position.
   */
  tried<T>(work: () => T, prefix = ''): T {
    try {
      return work()
    } catch (error) {
      return this.fail(prefix + messageOf(error))
    }
  }

  /** Returns the entries of a map in order. A null value is treated as an empty map. */
  entries(): readonly (readonly [string, ComposeReader])[] {
    if (this.isNull) return []
    if (this.#tree.kind !== 'map') {
      this.reportError(`must be a mapping, got ${this.#what()}`)
      return []
    }
    return [...this.#tree.entries].map(
      ([key, { value, path }]) =>
        [key, new ComposeReader(value, path ?? join(this.#path, key))] as const,
    )
  }

  /** Returns the map's value for `key`, or undefined if it is missing or null. */
  get(key: string): ComposeReader | undefined {
    const value = this.#entry(key)
    return value === undefined || value.isNull ? undefined : value
  }

  /**
   * Like get(), but returns undefined if this value is not a map, for example when it uses a short
   * form.
   */
  peek(key: string): ComposeReader | undefined {
    return this.isMap ? this.get(key) : undefined
  }

  /**
   * Like get(), but also returns undefined for an empty value, which is what an unset variable
   * expands to.
   */
  given(key: string): ComposeReader | undefined {
    const value = this.get(key)
    return value?.isEmpty === true ? undefined : value
  }

  /** Whether the map has the key, even with a null value. */
  has(key: string): boolean {
    return this.#entry(key) !== undefined
  }

  /**
   * Validates the keys of a map. Records an error for each unknown key (suggesting the closest
   * match) and each unsupported key (suggesting an alternative), and warns about ignored keys. Keys
   * that start with `x-` are reserved for users.
   * @param misplaced see UnknownKeyContext
   */
  only(keys: ComposeKeyTable, misplaced: ComposeKeyTable = {}): this {
    if (this.#tree.kind !== 'map') {
      if (!this.isNull) this.fail(`must be a mapping, got ${this.#what()}`)
      return this
    }
    for (const [key, { keyAt, value }] of this.#tree.entries) {
      const { source, pos } = keyAt
      const path = join(this.#path, key)
      const fate = Object.hasOwn(keys, key) ? keys[key] : undefined
      if (fate === undefined) {
        const context = { path: this.#path, keys, misplaced }
        if (key.startsWith('x-')) {
          const warning = extensionWarning(key, context)
          if (warning) source.warn(pos, `${path}: ${warning}`)
        } else source.reportError(pos, `${path}: ${unknownKeyError(key, context)}`)
      } else if (fate.kind !== 'honoured' && !new ComposeReader(value, path).isOff) {
        if (fate.kind === 'refused') source.reportError(pos, `${path}: ${fate.why}`)
        else source.remark(pos, `${path}: ${fate.why}`)
      }
    }
    return this
  }

  items(): readonly ComposeReader[] {
    if (this.isNull) return []
    if (this.#tree.kind !== 'list') {
      this.reportError(`must be a list, got ${this.#what()}`)
      return []
    }
    return this.#tree.items.map((item, i) => new ComposeReader(item, `${this.#path}[${i}]`))
  }

  /** Returns the items of a list, or wraps any other value in a single-item list. */
  asList(): readonly ComposeReader[] {
    return this.isList ? this.items() : [this]
  }

  /**
   * Applies `read` to each item and returns the results, skipping items that fail with an error.
   */
  each<T>(read: (item: ComposeReader) => T): readonly T[] {
    return this.items().flatMap(item => item.attempt<readonly T[]>([], () => [read(item)]))
  }

  /** Reads a single string or a list of strings. */
  oneOrMore(): readonly string[] {
    return this.asList().map(item => item.text())
  }

  /** Reads a list of strings. */
  texts(): readonly string[] {
    return this.items().map(item => item.text())
  }

  /** Reads a string. Numbers and booleans are converted as in Compose. */
  text(): string {
    if (this.#tree.kind === 'scalar' && this.#tree.value !== null) return this.#tree.text
    this.reportError(`must be a string, got ${this.#what()}`)
    return ''
  }

  /** The value as written in the file. */
  written(): string {
    return this.#tree.kind === 'scalar' ? this.#tree.written : this.text()
  }

  boolean(): boolean {
    const value = this.#tree.kind === 'scalar' ? this.#tree.value : null
    if (typeof value === 'boolean') return value
    // Also accept booleans that are written as strings, because interpolated values are always
    // strings.
    if (typeof value === 'string' && /^(true|false|yes|no|on|off|y|n|1|0)$/i.test(value))
      return /^(true|yes|on|y|1)$/i.test(value)
    this.reportError(`must be true or false, got ${this.#what()}`)
    return false
  }

  number(): number {
    const value = this.#tree.kind === 'scalar' ? this.#tree.value : null
    const number = typeof value === 'string' && value.trim() !== '' ? Number(value) : value
    if (typeof number === 'number' && Number.isFinite(number)) return number
    return this.fail(`must be a number, got ${this.#what()}`)
  }

  /** Reads an integer between `min` and `max`. */
  integer(min: number, max: number = Number.MAX_SAFE_INTEGER): number {
    return this.attempt(min, () => {
      const value = this.number()
      if (Number.isInteger(value) && value >= min && value <= max) return value
      const range =
        max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `between ${min} and ${max}`
      return this.fail(`must be an integer ${range}, got ${value}`)
    })
  }

  durationMs(): number {
    return this.attempt(0, () => this.parsed(parseLongDurationMs))
  }

  bytes(): number {
    return this.attempt(0, () => this.parsed(parseBytes))
  }

  /** Reads one of the keys of `choices` and returns the corresponding value. */
  choice<T>(choices: Readonly<Record<string, T>>): T {
    return Object.values(choices)[this.word(Object.keys(choices))] as T
  }

  /** Reads one of `words` and returns its index, which is the numeric enum value. */
  word(words: readonly string[]): number {
    const word = this.text()
    const index = words.indexOf(word)
    return index >= 0 ? index : this.fail(`must be one of ${words.join(', ')}; got "${word}"`)
  }

  fileMode(): number {
    const value = this.#tree.kind === 'scalar' ? this.#tree.value : null
    const { mode, warning } = readFileMode(this.written(), value) ?? {}
    if (warning !== undefined) this.warn(warning)
    if (mode === undefined)
      this.reportError(`must be a file mode such as 0440, got "${this.written()}"`)
    return mode ?? 0
  }

  /**
   * Reads a mapping that is written either as `a: b` or as a list of `- a=b` items. A key without a
   * value is given the value `fallback(key)`, or is omitted if that is undefined.
   */
  mapping(fallback: (key: string) => string | undefined): ReadonlyMap<string, string> {
    const out = new Map<string, string>()
    const add = (key: string, value: string | undefined): void => {
      if (value === undefined) out.delete(key)
      else out.set(key, value)
    }
    if (this.isList)
      for (const item of this.items()) {
        const [, key = '', value] = /^([^=]*)(?:=(.*))?$/s.exec(item.#valueText()) ?? []
        if (key === '') item.reportError('must be KEY=value')
        else add(key, value ?? fallback(key))
      }
    else
      for (const [key, value] of this.entries())
        add(key, value.isNull ? fallback(key) : value.#valueText())
    return out
  }

  /**
   * Reads a mapping, such as labels or options, in which a key without a value maps to an empty
   * string.
   */
  record(): Readonly<Record<string, string>> {
    return Object.fromEntries(this.mapping(() => ''))
  }

  #valueText(): string {
    const text = this.text()
    if (this.#tree.kind === 'scalar' && text !== this.#tree.written && isNumber(text))
      this.warn(
        `YAML parses ${this.#tree.written} as a number, so it becomes ${text}; quote the value to keep it as written`,
      )
    return text
  }

  #entry(key: string): ComposeReader | undefined {
    if (this.#tree.kind !== 'map') return this.entries()[0]?.[1]
    const entry = this.#tree.entries.get(key)
    return entry && new ComposeReader(entry.value, entry.path ?? join(this.#path, key))
  }

  #what(): string {
    if (this.#tree.kind !== 'scalar') return this.#tree.kind === 'map' ? 'a mapping' : 'a list'
    if (this.#tree.value === null) return 'empty'
    const text = JSON.stringify(this.#tree.value)
    return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text
  }
}

/**
 * Whether a converted value is a number. For a `KEY=value` string, only the value part is checked.
 */
function isNumber(text: string): boolean {
  return /(?:^|=)[-+]?(?:\d[\d.e+-]*|Inf|NaN)$/.test(text)
}

function join(path: string, key: string): string {
  return path === '' ? key : `${path}.${key}`
}
