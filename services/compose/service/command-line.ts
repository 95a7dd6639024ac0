// Splits single-string `command:` and `entrypoint:` values into arguments, following the rules of
// docker compose (package go-shellwords). For command-line flags, which follow shell rules, see
// shell-words.ts.

export interface CommandLine {
  readonly words: readonly string[]
  /** The rest of the line, starting at a shell operator such as `&&`. Compose ignores this part. */
  readonly ignored: string
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t' }

/**
 * Splits a command line into arguments.
 * @throws Error on an unclosed quote or an unquoted `(` that does not start `$(…)`
 */
export function commandLine(line: string): CommandLine {
  const words: string[] = []
  let word: string | undefined
  /** The quote character that is currently open, or `(` inside `$(…)`. */
  let quote = ''
  for (let at = 0; at < line.length; at++) {
    const char = line[at] ?? ''
    if (char === '\\' && (quote === '' || quote === '"')) {
      at++
      if (at >= line.length) throw new Error('the command ends with a backslash')
      const escaped = line[at] ?? ''
      word = (word ?? '') + (ESCAPES[escaped] ?? escaped)
    } else if (quote === '' && /[ \t\r\n]/.test(char)) {
      if (word !== undefined) words.push(word)
      word = undefined
    } else if (quote === '' && /[;&|<>]/.test(char)) {
      // In a redirection such as `2>`, the digit is part of the operator.
      const isStream = char === '>' && /^\d/.test(word ?? '')
      if (word !== undefined && !isStream) words.push(word)
      return { words, ignored: line.slice(at) }
    } else if ((char === '"' || char === "'") && (quote === '' || quote === char)) {
      quote = quote === '' ? char : ''
      word ??= ''
    } else {
      word = (word ?? '') + char
      if (char === '`' && (quote === '' || quote === char)) quote = quote === '' ? char : ''
      else if (char === '(' && quote === '') {
        if (!word.endsWith('$(')) throw new Error('"(" must be quoted in a command')
        quote = '('
      } else if (char === ')' && quote === '(') quote = ''
    }
  }
  if (quote !== '') throw new Error(`unclosed ${quote} in the command`)
  return { words: word === undefined ? words : [...words, word], ignored: '' }
}
