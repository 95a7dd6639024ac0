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

/** Returns whether a path, relative to the build context, is excluded. The last match decides. */
export function ignoredBy(text: string): (path: string) => boolean {
  const rules = text
    .replace(/^\uFEFF/, '')
    .split('\n')
    .filter(line => !line.startsWith('#'))
    .map(line => /^(!?)\s*(.*)$/s.exec(line.trim()) ?? [])
    // Unlike in a COPY instruction, `.` and `..` match nothing.
    .filter(([, , pattern = '']) => !/^(?:\.?\/?$|\.\.(?:\/|$))/.test(posix.normalize(pattern)))
    .map(([, mark, pattern = '']) => ({ excludes: mark === '', paths: pathPattern(pattern) }))
  return path => rules.findLast(({ paths }) => paths.test(path))?.excludes ?? false
}
