import { syntaxError } from './error.ts'

// Splits a Go template into tokens (text/template/parse/lex.go). Whitespace inside an action is a
// separate token, because it distinguishes `.A.B` (one operand) from `.A .B` (two).

export type TokenKind =
  | 'text'
  | 'open'
  | 'close'
  | 'space'
  | 'field' // .Name
  | 'variable' // A variable: `$` or `$name`.
  | 'identifier'
  | 'keyword'
  | 'bool'
  | 'nil'
  | 'number'
  | 'string'
  | 'dot'
  | 'pipe'
  | 'comma'
  | 'assign' // =
  | 'declare' // :=
  | '('
  | ')'
  | 'end'

export interface Token {
  readonly kind: TokenKind
  /** The decoded value of a string token, or the source text of any other token. */
  readonly text: string
  /** Offset into the source. */
  readonly pos: number
  readonly end: number
}

const KEYWORDS = new Set('block break continue define else end if range template with'.split(' '))
const NUMBER =
  /[+-]?(?:0[xX][0-9a-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|[0-9][0-9_]*(?:\.[0-9_]*)?(?:[eE][+-]?[0-9]+)?|\.[0-9]+(?:[eE][+-]?[0-9]+)?)/y
const WORD = /[\p{L}_][\p{L}\p{Nd}_]*/uy
const CODE_POINT = /x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}/y
const MARKS: Readonly<Record<string, TokenKind>> = {
  '|': 'pipe',
  ',': 'comma',
  '=': 'assign',
  '(': '(',
  ')': ')',
}
const ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
  '"': '"',
  "'": "'",
}

/**
 * Splits a template into tokens, without comments and without the white space that `{{-` and `-}}`
 * remove.
 * @throws StatusError InvalidArgument `template: name:line: …`
 */
export function lex(source: string, name: string): readonly Token[] {
  return new Lexer(source, name).run()
}

class Lexer {
  readonly #source: string
  readonly #name: string
  readonly #tokens: Token[] = []
  #at = 0
  /** Whether the last action ended with `-}}`. */
  #trimsNext = false

  constructor(source: string, name: string) {
    this.#source = source
    this.#name = name
  }

  run(): readonly Token[] {
    const source = this.#source
    while (this.#at < source.length) {
      const open = source.indexOf('{{', this.#at)
      // `{{-` is a trim marker only if it is followed by whitespace. In `{{-3}}`, the minus sign is
      // part of a number.
      const trims = open !== -1 && /^-\s/.test(source.slice(open + 2, open + 4))
      this.#text(open === -1 ? source.length : open, trims)
      if (open === -1) break
      const start = open + (trims ? 4 : 2)
      if (source.startsWith('/*', start)) this.#comment(open, start)
      else this.#action(open, start)
    }
    this.#push('end', source.length, source.length)
    return this.#tokens
  }

  #fail(pos: number, problem: string): never {
    throw syntaxError(this.#name, this.#source, pos, problem)
  }

  /** Adds a token and advances past it. */
  #push(kind: TokenKind, pos: number, end: number, text = this.#source.slice(pos, end)): void {
    this.#tokens.push({ kind, text, pos, end })
    this.#at = end
  }

  /** Matches a sticky pattern at an offset. Returns '' if it does not match. */
  #match(pattern: RegExp, at: number): string {
    pattern.lastIndex = at
    return pattern.exec(this.#source)?.[0] ?? ''
  }

  #text(end: number, trimsEnd: boolean): void {
    let text = this.#source.slice(this.#at, end)
    if (this.#trimsNext) text = text.replace(/^[ \t\r\n]+/, '')
    if (trimsEnd) text = text.trimEnd()
    if (text !== '') this.#push('text', this.#at, end, text)
  }

  #comment(open: number, start: number): void {
    const closing = this.#source.indexOf('*/', start)
    if (closing === -1) this.#fail(open, 'unclosed comment')
    const delimiter = this.#match(/(?:\s-)?\}\}/y, closing + 2)
    if (delimiter === '') this.#fail(open, 'comment ends before closing delimiter')
    this.#trimsNext = delimiter.includes('-')
    this.#at = closing + 2 + delimiter.length
  }

  #action(open: number, start: number): void {
    const source = this.#source
    this.#push('open', open, start, '{{')
    let depth = 0
    for (;;) {
      const at = this.#at + this.#match(/\s+/y, this.#at).length
      this.#trimsNext = at > this.#at && source.startsWith('-}}', at)
      if (this.#trimsNext || source.startsWith('}}', at)) {
        if (depth > 0) this.#fail(at, 'unclosed left paren')
        return this.#push('close', at, at + (this.#trimsNext ? 3 : 2), '}}')
      }
      if (at > this.#at) this.#push('space', this.#at, at)
      if (at >= source.length) this.#fail(start, 'unclosed action')
      if (source[at] === '(') depth++
      if (source[at] === ')' && --depth < 0) this.#fail(at, 'unexpected right paren')
      this.#token(at)
    }
  }

  #token(at: number): void {
    const [char, next] = [this.#source.charAt(at), this.#source.charAt(at + 1)]
    const mark = MARKS[char]
    if (mark !== undefined) return this.#push(mark, at, at + 1)
    if (char === '"') return this.#quoted(at)
    if (char === "'") return this.#character(at)
    if (char === '`') {
      const end = this.#source.indexOf('`', at + 1)
      if (end === -1) this.#fail(at, 'unterminated raw quoted string')
      return this.#push('string', at, end + 1, this.#source.slice(at + 1, end))
    }
    if (char === ':')
      return next === '=' ? this.#push('declare', at, at + 2) : this.#fail(at, 'expected :=')
    if (char === '$' || (char === '.' && !/[0-9]/.test(next))) {
      const { length } = this.#match(WORD, at + 1)
      const kind = char === '$' ? 'variable' : length === 0 ? 'dot' : 'field'
      return this.#push(kind, at, at + 1 + length)
    }
    if (/[0-9+\-.]/.test(char)) return this.#number(at)
    const word = this.#match(WORD, at)
    if (word === '') this.#fail(at, `unexpected ${JSON.stringify(char)} in operand`)
    this.#push(kindOfWord(word), at, at + word.length)
  }

  #number(at: number): void {
    const end = at + this.#match(NUMBER, at).length
    if (end === at || /[\p{L}\p{Nd}_.]/u.test(this.#source.charAt(end)))
      this.#fail(at, `bad number syntax: ${JSON.stringify(this.#source.slice(at, end + 1))}`)
    this.#push('number', at, end)
  }

  #quoted(at: number): void {
    let value = ''
    for (let i = at + 1; ;) {
      const char = this.#source[i]
      if (char === undefined || char === '\n') this.#fail(at, 'unterminated quoted string')
      if (char === '"') return this.#push('string', at, i + 1, value)
      const [text, length] = char === '\\' ? this.#escape(i) : [char, 1]
      value += text
      i += length
    }
  }

  /** As in Go, a character constant evaluates to its code point. */
  #character(at: number): void {
    const char = this.#match(/./suy, at + 1)
    const [text, length] = char === '\\' ? this.#escape(at + 1) : [char, char.length]
    const end = at + 1 + length
    if (this.#source[end] !== "'") this.#fail(at, 'unterminated character constant')
    this.#push('number', at, end + 1, String(text.codePointAt(0) ?? 0))
  }

  /** The value of an escape sequence, and its length in the source. */
  #escape(at: number): readonly [string, number] {
    const simple = ESCAPES[this.#source.charAt(at + 1)]
    if (simple !== undefined) return [simple, 2]
    const code = this.#match(CODE_POINT, at + 1)
    const point = Number.parseInt(code.slice(1), 16)
    if (code === '' || point > 0x10ffff) this.#fail(at, 'invalid syntax in quoted string')
    return [String.fromCodePoint(point), 1 + code.length]
  }
}

function kindOfWord(word: string): TokenKind {
  if (KEYWORDS.has(word)) return 'keyword'
  if (word === 'true' || word === 'false') return 'bool'
  return word === 'nil' ? 'nil' : 'identifier'
}
