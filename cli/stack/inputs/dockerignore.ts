// Matches paths against a .dockerignore file. This module performs no I/O.
// @see https://docs.docker.com/build/concepts/context/#dockerignore-files
import { posix } from 'node:path'

const WILDCARDS: Readonly<Record<string, string>> = {
  '**/': '(?:.*/)?',
  '**': '(?:.*/)?',
  '*': '[^/]*',
  '?': '[^/]',
}
/** Docker treats `**` before plain text, as in `**.log`, as any prefix. */
const SUFFIX = /^\*\*[^*?[\\/][^*?[\\]*$/

/** Returns an expression that matches the pattern's paths, and everything below them. */
export function pathPattern(pattern: string): RegExp {
  const clean = posix.resolve('/', pattern).slice(1) || '**'
  const source = clean.replaceAll(/\*\*\/?|\[[^\]]+\]|\\.|[^\w/]/g, (token, at: number) => {
    if (token === '**' && (at === clean.length - 2 || SUFFIX.test(clean))) return '.*'
    if (token.startsWith('[') && token.length > 1) return token
    return WILDCARDS[token] ?? token.slice(-1).replace(/\W/, '\\$&')
  })
  return new RegExp(`^${source}(?:/|$)`, 's')
}

interface IgnoreRule {
  readonly isException: boolean
  readonly pattern: string
  readonly paths: RegExp
  /** Text that every match contains, which is much faster to rule out. */
  readonly literal: string
}

/** The paths are relative to the build context. */
export class IgnoreRules {
  readonly #rules: readonly IgnoreRule[]

  constructor(text: string) {
    this.#rules = text
      .split('\n')
      .filter(line => !line.startsWith('#'))
      .map(line => /^(!?)\s*(.*)$/s.exec(line.trim()) ?? [])
      // Unlike in a COPY instruction, `.` and `..` match nothing.
      .filter(([, , pattern = '']) => !/^(?:\.?\/?$|\.\.(?:\/|$))/.test(posix.normalize(pattern)))
      .map(([, mark, pattern = '']) => ({
        isException: mark === '!',
        pattern: posix.resolve('/', pattern).slice(1),
        paths: pathPattern(pattern),
        literal: /[\w.-]*$/.exec(posix.resolve('/', pattern))?.[0] ?? '',
      }))
  }

  /** The last match decides. */
  excludes(path: string): boolean {
    const rule = this.#rules.findLast(
      ({ literal, paths }) => path.includes(literal) && paths.test(path),
    )
    return rule?.isException === false
  }

  /** Whether an exception can include something below an excluded directory. */
  mayIncludeBelow(directory: string): boolean {
    const names = directory.split('/')
    const last = this.#rules.findLastIndex(({ paths }) => paths.test(directory))
    return this.#rules.slice(last + 1).some(({ isException, pattern }) => {
      if (!isException) return false
      const parts = pattern.split('/')
      const open = parts.findIndex(part => /\*\*|[[\\]/.test(part))
      if (open < 0 && parts.length <= names.length) return false
      const fixed = parts.slice(0, Math.min(open < 0 ? Infinity : open, names.length))
      return fixed.every((part, index) => pathPattern(part).test(names[index] ?? ''))
    })
  }
}

/** Returns the line that excludes exactly this path. */
export function ignoreLine(path: string): string {
  return `/${path.replaceAll(/[*?[\]\\]/g, '\\$&')}`
}
