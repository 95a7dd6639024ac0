// Lists the repository's files without Git, which `npm test` does not require.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

const ROOT = resolve(import.meta.dirname, '../..')

interface IgnoreRule {
  /** Matches a path relative to the root. The path of a directory ends in a slash. */
  readonly pattern: RegExp
  readonly isNegated: boolean
}

/**
 * Returns the sorted paths, relative to the root, of all files that no .gitignore excludes. This
 * includes files that have not been committed yet.
 * @throws {Error} if a .gitignore uses `**`, `?`, brackets or escapes
 */
export function repositoryFiles(root = ROOT): readonly string[] {
  const list = (dir: string, inherited: readonly IgnoreRule[]): readonly string[] => {
    const rules = [...inherited, ...readRules(root, dir)]
    return readdirSync(join(root, dir), { withFileTypes: true }).flatMap(entry => {
      const path = dir + entry.name + (entry.isDirectory() ? '/' : '')
      const rule = rules.findLast(({ pattern }) => pattern.test(path))
      if (rule && !rule.isNegated) return []
      return entry.isDirectory() ? list(path, rules) : [path]
    })
  }
  return list('', [parseRule('', '.git')]).toSorted()
}

function readRules(root: string, dir: string): readonly IgnoreRule[] {
  const file = join(root, dir, '.gitignore')
  if (!existsSync(file)) return []
  return readFileSync(file, 'utf8')
    .split('\n')
    .map(line => line.trimEnd())
    .filter(line => line !== '' && !line.startsWith('#'))
    .map(line => parseRule(dir, line))
}

function parseRule(dir: string, line: string): IgnoreRule {
  if (/\*\*|[?[\\]/.test(line))
    throw new Error(`${dir}.gitignore: cannot parse "${line}": the only supported wildcard is *`)
  const glob = line.replaceAll(/^!|\/$/g, '')
  // A pattern without a slash at its start or in its middle applies at every depth.
  const parents = glob.includes('/') ? '' : '(.*/)?'
  const name = glob
    .replace(/^\//, '')
    .split('*')
    .map(part => RegExp.escape(part))
    .join('[^/]*')
  const slash = line.endsWith('/') ? '/' : '/?'
  return {
    // The lookbehind keeps `dir/*` from matching `dir/` itself.
    pattern: new RegExp(`^${RegExp.escape(dir)}${parents}${name}(?<!/)${slash}$`),
    isNegated: line.startsWith('!'),
  }
}
