import { isAlias, isMap, isScalar, isSeq, type Node, Scalar as YamlScalar } from 'yaml'
import { messageOf } from '../../../runtime/errors.ts'
import type { ComposeLimit } from '../limits.ts'
import { unicodeSpaceError, type ParsedYamlFile, parseYaml } from './document.ts'
import type { ComposeDiagnostics } from './diagnostics.ts'
import { type ComposeVariables, interpolate, unsetMessage } from './interpolate.ts'
import { plainValue, type YamlScalarValue } from './plain-value.ts'
import { withProjectName } from './project-name.ts'
import type { ComposeOptions, ComposeText } from '../stack.ts'

// A compose file as a tree with the position of each value; aliases, merge keys and variables are
// resolved.

/** A position in one of the files. */
export interface SourcePosition {
  readonly source: ComposeSource
  readonly pos: number
}

interface Located {
  readonly at: SourcePosition
  /**
   * How this value modifies the value from an earlier file when files are merged (see "Reset value"
   * and "Replace value" in the Compose spec).
   */
  readonly over?: MergeTag
}

export type MergeTag = 'reset' | 'override'

export type ComposeNode =
  | (Located & { readonly kind: 'map'; readonly entries: ReadonlyMap<string, ComposeMapEntry> })
  | (Located & { readonly kind: 'list'; readonly items: readonly ComposeNode[] })
  | (Located & {
      readonly kind: 'scalar'
      readonly value: YamlScalarValue
      /** The value as a string, converted as in Compose. */
      readonly text: string
      /** The value as written in the file, with variables replaced. */
      readonly written: string
      /**
       * Whether an error has already been recorded for this value. Additional errors are
       * suppressed.
       */
      readonly isBroken?: boolean
    })

export interface ComposeMapEntry {
  readonly keyAt: SourcePosition
  readonly value: ComposeNode
  /** The path that messages show, if the entry was moved here from another section. */
  readonly path?: string
}

/** Reports the errors and warnings for one file. */
export interface ComposeSource {
  /** Base directory for the file's relative paths, if it differs from the default. */
  readonly directory?: string | undefined
  /** Directory of the project that the file belongs to. This may be an included project. */
  readonly projectDirectory?: string | undefined
  readonly env: ComposeVariables
  readonly findings: ComposeDiagnostics
  readonly reportError: (pos: number, message: string) => void
  readonly warn: (pos: number, message: string) => void
  readonly remark: (pos: number, message: string) => void
  readonly warnUnset: (pos: number, message: string) => void
  /** See ComposeDiagnostics.spend(). */
  readonly spend: (pos: number, limit: ComposeLimit, amount: number) => void
  /** Formats an offset as `file:line:column`. */
  readonly show: (pos: number) => string
}

const DEPTH_MAX = 64
/**
 * Matches type tags such as `!!int`. A scalar with any other tag, including `!override`, is a
 * string.
 */
const TYPED_TAG = /^tag:yaml\.org,2002:(?:int|float|bool|null)$/

/**
 * Parses a compose file into trees.
 * @param directory see ComposeSource.directory
 * @returns one tree per document, or undefined if the file is invalid. Errors are recorded in
 * `findings`.
 */
export function readTrees(
  { text, fileName }: ComposeText,
  options: ComposeOptions,
  findings: ComposeDiagnostics,
  directory?: string,
): readonly ComposeNode[] | undefined {
  const file = parseYaml(text, fileName, findings)
  return file && treesOf(file, options, findings, directory)
}

/** Like readTrees(), but for a file that has already been parsed. */
export function treesOf(
  { documents, position }: ParsedYamlFile,
  options: ComposeOptions,
  findings: ComposeDiagnostics,
  directory?: string,
): readonly ComposeNode[] | undefined {
  const [first] = documents
  if (first === undefined) return []
  const source: ComposeSource = {
    directory,
    projectDirectory: options.directory,
    env: withProjectName(first, options),
    findings,
    reportError: (pos, message) => findings.reportError(position(pos), message),
    warn: (pos, message) => findings.warn(position(pos), message),
    remark: (pos, message) => findings.remark(position(pos), message),
    warnUnset: (pos, message) => findings.warnUnset(position(pos), message),
    spend: (pos, limit, amount) => findings.spend(limit, amount, () => position(pos)),
    show: pos => {
      const { fileName, line, column } = position(pos)
      return `${fileName}:${line}:${column}`
    },
  }
  const builder = new TreeBuilder(source, options.legacy === true)
  return findings.attempt(() => documents.map(({ contents }) => builder.build(contents, 0)))
}

/**
 * Counts a copy of the tree towards the limits. If a limit is exceeded, the error is reported at
 * the given position.
 * @returns the number of levels below the tree's root
 */
export function countTowardsLimits(tree: ComposeNode, { source, pos }: SourcePosition): number {
  let [values, length, height] = [0, 0, 0]
  const count = (each: ComposeNode, level: number): void => {
    values++
    height = Math.max(height, level)
    if (each.kind === 'scalar') length += each.text.length
    else if (each.kind === 'list') for (const item of each.items) count(item, level + 1)
    else
      each.entries.forEach(({ value }, key) => {
        length += key.length
        count(value, level + 1)
      })
  }
  count(tree, 0)
  source.spend(pos, 'values', values)
  source.spend(pos, 'textBytes', length)
  return height
}

/** Creates a string node that is derived from another value and has that value's position. */
export function textTree(at: SourcePosition, text: string, written = text): ComposeNode {
  return { at, kind: 'scalar', value: text, text, written }
}

export function nullTree(at: SourcePosition): ComposeNode {
  return { at, kind: 'scalar', value: null, text: '', written: '' }
}

/** Creates a placeholder for a value whose error has already been recorded. */
export function brokenTree(at: SourcePosition): Extract<ComposeNode, { kind: 'scalar' }> {
  return { at, kind: 'scalar', value: '', text: '', written: '', isBroken: true }
}

function anchorOf(node: unknown): string | undefined {
  return (node as { readonly anchor?: string } | null)?.anchor
}

class TreeBuilder {
  readonly #source: ComposeSource
  readonly #warned = new Set<string>()
  readonly #anchors = new Map<string, Node>()
  /** Maps each YAML alias to the node that it resolved to when it was first used. */
  readonly #targets = new Map<Node, Node | undefined>()
  readonly #isLegacy: boolean
  /** The trees built for YAML nodes that have an anchor. Aliases of an anchor share its tree. */
  readonly #built = new Map<unknown, ComposeNode>()

  constructor(source: ComposeSource, isLegacy: boolean) {
    this.#source = source
    this.#isLegacy = isLegacy
  }

  build(node: unknown, depth: number, from = 0): ComposeNode {
    const pos = (node as Node | null)?.range?.[0] ?? from
    if (depth > DEPTH_MAX) return this.#abandon(pos, 'the file is nested too deeply')
    const target = this.#resolve(node)
    if (!isAlias(node)) {
      this.#source.spend(pos, 'values', 1)
      const tree = this.#value(node, depth, pos)
      if (anchorOf(node) !== undefined && !this.#isLegacy) this.#built.set(node, tree)
      return tree
    }
    if (target === undefined) return this.#broken(pos, `unknown anchor "${node.source}"`)
    // Reuse the tree. Rebuilding the target would register its anchors again and overwrite later
    // anchors with the same names.
    const tree = this.#built.get(target)
    if (tree === undefined) return this.build(target, depth + 1, pos)
    // Enforce the size limits here, because YAML aliases can expand a small file into a huge one.
    const height = countTowardsLimits(tree, { source: this.#source, pos })
    return depth + height > DEPTH_MAX ? this.#abandon(pos, 'the file is nested too deeply') : tree
  }

  #value(node: unknown, depth: number, pos: number): ComposeNode {
    const over = this.#over(node as Node | null, pos)
    if (isScalar(node) && over === undefined) return this.#scalar(node, pos)
    const located = { at: { source: this.#source, pos }, ...(over && { over }) }
    if (isMap(node))
      return { ...located, kind: 'map', entries: this.#entries(node.items, depth, pos) }
    if (isSeq(node)) {
      const items = node.items.map(item => this.build(item, depth + 1, pos))
      return { ...located, kind: 'list', items }
    }
    if (isScalar(node)) return { ...located, ...this.#scalar(node, pos) }
    return node === null || node === undefined
      ? nullTree(located.at)
      : this.#broken(pos, 'this type of value is not supported here')
  }

  /**
   * For an alias, returns its target, which is the most recent anchor with that name. For any other
   * node, registers its anchor and returns the node.
   */
  #resolve(node: unknown): unknown {
    if (isAlias(node)) {
      if (!this.#targets.has(node)) this.#targets.set(node, this.#anchors.get(node.source))
      return this.#targets.get(node)
    }
    const anchor = anchorOf(node)
    if (anchor !== undefined) this.#anchors.set(anchor, node as Node)
    return node
  }

  #scalar(node: YamlScalar, pos: number): Extract<ComposeNode, { kind: 'scalar' }> {
    const at = { source: this.#source, pos }
    const { source = '', type, tag } = node
    if (node.value instanceof Uint8Array)
      return this.#broken(pos, 'this type of value is not supported here')
    this.#source.spend(pos, 'textBytes', source.length)
    const isPlain = type === YamlScalar.PLAIN
    if (this.#isLegacy && node.value === Infinity)
      return { at, kind: 'scalar', value: 'Infinity', text: 'Infinity', written: source }
    if (tag === undefined ? isPlain : TYPED_TAG.test(tag)) {
      const { value, text } = plainValue(source)
      if (typeof value !== 'string') return { at, kind: 'scalar', value, text, written: source }
    }
    const odd = isPlain ? unicodeSpaceError(source) : undefined
    if (odd !== undefined) return this.#broken(pos, odd)
    const text = this.#interpolate(source, pos)
    if (text === undefined) return this.#broken(pos)
    if (text !== source) this.#source.spend(pos, 'textBytes', text.length)
    return { at, kind: 'scalar', value: text, text, written: text }
  }

  #over(node: Node | null, pos: number): MergeTag | undefined {
    const tag = node?.tag
    if (tag === '!reset') return 'reset'
    if (tag === '!override') return 'override'
    if (tag !== undefined && tag.startsWith('!'))
      this.#source.reportError(pos, `unknown tag ${tag}; supported tags: !reset, !override`)
    return undefined
  }

  #entries(
    items: readonly { readonly key: unknown; readonly value: unknown }[],
    depth: number,
    pos: number,
  ): ReadonlyMap<string, ComposeMapEntry> {
    const own = new Map<string, ComposeMapEntry>()
    const merged: ReadonlyMap<string, ComposeMapEntry>[] = []
    for (const { key: written, value } of items) {
      const keyPos = (written as Node | null)?.range?.[0] ?? pos
      const key = this.#resolve(written)
      if (!isScalar(key)) {
        this.#source.reportError(keyPos, 'a key must be a string, not a list or mapping')
        continue
      }
      const name =
        this.#isLegacy && typeof key.value === 'number' ? `${key.value}` : (key.source ?? '')
      this.#source.spend(keyPos, 'textBytes', name.length)
      const odd = unicodeSpaceError(name)
      if (odd !== undefined) this.#source.reportError(keyPos, odd)
      const tree = this.build(value, depth + 1, keyPos)
      const before = own.get(name)
      if (before !== undefined)
        this.#source.reportError(
          keyPos,
          `duplicate key "${name}", first defined at ${this.#source.show(before.keyAt.pos)}`,
        )
      if (name === '<<') for (const entries of this.#merge(tree)) merged.push(entries)
      else own.set(name, { keyAt: { source: this.#source, pos: keyPos }, value: tree })
    }
    // Keys written in the map take precedence over merged keys, and earlier merged maps take
    // precedence over later ones.
    for (const entries of merged)
      for (const [name, entry] of entries) if (!own.has(name)) own.set(name, entry)
    return own
  }

  #merge(tree: ComposeNode): readonly ReadonlyMap<string, ComposeMapEntry>[] {
    if (tree.kind === 'map') return [tree.entries]
    if (tree.kind === 'list') return tree.items.flatMap(item => this.#merge(item))
    this.#source.reportError(tree.at.pos, 'only maps can be merged with <<')
    return []
  }

  /** Substitutes the variables in a string. @returns undefined if an error was recorded */
  #interpolate(text: string, pos: number): string | undefined {
    try {
      const { text: out, unset } = interpolate(text, this.#source.env)
      for (const name of unset)
        if (!this.#warned.has(name)) {
          this.#warned.add(name)
          this.#source.warnUnset(pos, unsetMessage(name))
        }
      return out
    } catch (error) {
      this.#source.reportError(pos, messageOf(error))
      return undefined
    }
  }

  #broken(pos: number, message?: string): Extract<ComposeNode, { kind: 'scalar' }> {
    if (message !== undefined) this.#source.reportError(pos, message)
    return brokenTree({ source: this.#source, pos })
  }

  #abandon(pos: number, message: string): never {
    this.#source.reportError(pos, message)
    return this.#source.findings.abandon()
  }
}
