// Implements `include:` (compose-spec "Include"), which merges in the sections of other files. Each
// included file has its own base directory and variables.
import { parseDotEnv } from '../file/dotenv.ts'
import { INCLUDE } from '../keys.ts'
import { COMPOSE_LIMITS, limitExceededMessage } from '../limits.ts'
import { readNamedText, resolvePath, suppliedEnv } from '../reader/path.ts'
import { ComposeReader } from '../reader/reader.ts'
import type { ComposeOptions, ComposeText } from '../stack.ts'
import type { ComposeVariables } from '../file/interpolate.ts'
import { type ComposeMapEntry, countTowardsLimits, type ComposeNode } from '../file/tree.ts'
import { withoutMergeTags } from './merge-tags.ts'

const PARTS = ['services', 'jobs', 'networks', 'volumes', 'configs', 'secrets'] as const

/** Reads files into one tree. `includeChain` is the chain of files that included them. */
export type IncludeLoader = (
  files: readonly ComposeText[],
  options: ComposeOptions,
  includeChain: readonly string[],
) => ComposeNode | undefined

/**
 * Resolves `include:`. Files that are included repeatedly with the same variables are read once.
 */
export class IncludeResolver {
  readonly #load: IncludeLoader
  /**
   * Cached trees, keyed first by the including file's variables and then by the paths in the
   * `include` item.
   */
  readonly #loaded = new Map<ComposeVariables, Map<string, ComposeNode | undefined>>()

  constructor(load: IncludeLoader) {
    this.#load = load
  }

  /**
   * Resolves a file's `include:` section.
   * @param includeChain the chain of files that included this file
   */
  resolve(
    tree: ComposeNode,
    options: ComposeOptions,
    includeChain: readonly string[],
  ): ComposeNode {
    const include = tree.kind === 'map' ? tree.entries.get('include') : undefined
    if (tree.kind !== 'map' || include === undefined) return tree
    const entries = new Map(tree.entries)
    entries.delete('include')
    const others = new Set<ComposeNode>()
    if (include.value.over !== 'reset')
      new ComposeReader(withoutMergeTags(include.value), 'include').each(item => {
        const other = this.#treeOf(item, options, includeChain)
        if (other === undefined || others.has(other)) return
        countTowardsLimits(other, item.at)
        others.add(other)
      })
    for (const part of PARTS) {
      const parts = [tree, ...others].flatMap(each =>
        each.kind === 'map' ? (each.entries.get(part) ?? []) : [],
      )
      const whole = joined(part, parts)
      if (whole !== undefined) entries.set(part, whole)
    }
    return { ...tree, entries }
  }

  #treeOf(
    item: ComposeReader,
    options: ComposeOptions,
    includeChain: readonly string[],
  ): ComposeNode | undefined {
    if (item.isMap) item.only(INCLUDE)
    if (includeChain.length > COMPOSE_LIMITS.includeDepth.most)
      return item.fail(limitExceededMessage('includeDepth'))
    const path = item.isMap ? (item.get('path') ?? item.fail('"path" is required')) : item
    const files = path.asList().map(at => {
      const fileName = resolvePath(at.text(), options, at)
      if (includeChain.includes(fileName))
        return at.fail(`circular reference: ${at.text()} includes itself`)
      return { fileName, at }
    })
    const fileNames = files.map(({ fileName }) => fileName)
    const [fileName] = fileNames
    if (fileName === undefined) return path.fail('must specify at least one file')
    const own = item.peek('project_directory')
    const directory =
      own === undefined
        ? fileName.slice(0, fileName.lastIndexOf('/')) || '/'
        : resolvePath(own.text(), options, own)
    const envFiles = envFilesOf(item, directory, options)

    const envPaths = envFiles.map(({ name, at }) => resolvePath(name, options, at))
    const key = JSON.stringify([fileNames, directory, envPaths])
    const loaded = this.#loaded.getOrInsertComputed(item.env, () => new Map())
    if (loaded.has(key)) return loaded.get(key)
    const texts = files.map(
      ({ fileName, at }): ComposeText => ({
        fileName,
        text: readNamedText(at.text(), options, at),
      }),
    )
    const env = variablesOf(envFiles, item.env, options)
    const tree = this.#load(texts, { ...options, fileName, env, directory }, [
      ...includeChain,
      ...fileNames,
    ])
    loaded.set(key, tree)
    return tree
  }
}

interface EnvFile {
  readonly name: string
  readonly at: ComposeReader
}

/**
 * Returns the env files for an `include:` entry: its `env_file`, or else the `.env` file in the
 * included project's directory.
 */
function envFilesOf(
  item: ComposeReader,
  directory: string,
  options: ComposeOptions,
): readonly EnvFile[] {
  const named = item.peek('env_file')
  if (named !== undefined) return named.asList().map(at => ({ name: at.text(), at }))
  const name = `${directory}/.env`
  return options.findPath?.(name)?.kind === 'file' ? [{ name, at: item }] : []
}

/**
 * Returns the variables for an included file. The including file's variables take precedence over
 * env files, and later env files take precedence over earlier ones.
 */
function variablesOf(
  files: readonly EnvFile[],
  outer: ComposeVariables,
  options: ComposeOptions,
): ComposeVariables {
  const added = new Map<string, string>()
  for (const { name, at } of files) {
    // `outer` already has the variables of a link.
    if (suppliedEnv(name, options, at, true)) continue
    const text = readNamedText(name, options, at)
    const { values } = at.tried(() =>
      parseDotEnv(text, outer, { earlier: added, quotesInput: true }),
    )
    at.spendOnFile(text, values)
    for (const [key, value] of values)
      if (!Object.hasOwn(outer, key) && !(options.legacy === true && added.has(key)))
        added.set(key, value)
  }
  if (added.size === 0) return outer
  files[0]?.at.spend('values', Object.keys(outer).length)
  return { ...Object.fromEntries(added), ...outer }
}

/**
 * Combines one section, such as `services`, from several files. An object that is defined in more
 * than one file must be identical in each.
 */
function joined(part: string, parts: readonly ComposeMapEntry[]): ComposeMapEntry | undefined {
  const given = parts.filter(({ value }) => value.kind !== 'scalar' || value.value !== null)
  const [first = parts[0]] = given
  if (first?.value.kind !== 'map') return first
  const entries = new Map<string, ComposeMapEntry>()
  for (const { value } of given.toReversed())
    for (const [name, entry] of value.kind === 'map' ? value.entries : []) {
      const other = entries.get(name)
      if (other !== undefined && !isSame(other.value, entry.value)) {
        const { source, pos } = other.keyAt
        entry.keyAt.source.reportError(
          entry.keyAt.pos,
          `${part}.${name}: also defined in an included file (${source.show(pos)}); to override it, pass an override file with -f instead`,
        )
      }
      entries.set(name, entry)
    }
  return { ...first, value: { kind: 'map', at: first.value.at, entries } }
}

function isSame(a: ComposeNode, b: ComposeNode): boolean {
  if (a === b) return true
  if (a.kind === 'scalar') return b.kind === 'scalar' && a.value === b.value
  if (a.kind === 'list')
    return (
      b.kind === 'list' &&
      a.items.length === b.items.length &&
      a.items.every((item, i) => isSame(item, b.items[i] ?? item))
    )
  if (b.kind !== 'map' || a.entries.size !== b.entries.size) return false
  return [...a.entries].every(([key, { value }]) => {
    const other = b.entries.get(key)
    return other !== undefined && isSame(value, other.value)
  })
}
