// Merges one compose file on top of another, following the "Merge" section of the Compose spec as
// implemented in compose-go (override/merge.go, override/uncity.go). Maps are merged, lists are
// appended, and list items with the same key are replaced.
import { containerPath } from '../reader/path.ts'
import {
  type ComposeMapEntry,
  nullTree,
  type SourcePosition,
  textTree,
  type ComposeNode,
} from '../file/tree.ts'

type List = Extract<ComposeNode, { kind: 'list' }>
type Mapping = Extract<ComposeNode, { kind: 'map' }>

/** Returns the key of a list item. A later item replaces an earlier one with the same key. */
type KeyOf = (item: ComposeNode) => string

interface Rule {
  /** If true, the later value replaces the earlier one instead of being merged with it. */
  readonly replaces?: boolean
  /** If true, maps, lists of `k=v` items and single strings are all treated as lists of strings. */
  readonly texts?: boolean
  /** If true, `null` removes the earlier value. By default, `null` has no effect. */
  readonly nullable?: boolean
  /** Converts a short form to the equivalent long form. */
  readonly expand?: (tree: ComposeNode) => ComposeNode
  /**
   * If true and a service extends another service in the same file, an inherited value that is
   * written in short form is replaced by the later value.
   */
  readonly replacesShortInFile?: boolean
  readonly keyOf?: KeyOf
  /**
   * If true, only the items in the later list are retained. Each one is merged on top of the
   * earlier item with the same key.
   */
  readonly selects?: boolean
  /** If true, an item of the later list is not appended if the result already has an equal one. */
  readonly skipsRepeats?: boolean
  /** If true, a single value such as `false` replaces an earlier mapping. */
  readonly isSwitch?: boolean
}

const REPLACED: Rule = { replaces: true }
const COMMAND: Rule = { replaces: true, nullable: true }
const PAIRS: Rule = { texts: true, keyOf: pairKey }
const HOSTS: Rule = { texts: true, keyOf: item => textOf(item).replace('=', ':') }
const COMMANDS: Rule = { skipsRepeats: true }
const VALUES: Rule = { texts: true, keyOf: item => textOf(item) }

/**
 * Merge rules by path, where `*` matches any key. If no rule applies, maps are merged, lists are
 * appended, and other values are replaced.
 */
const RULES: readonly (readonly [string, Rule])[] = [
  ['x-skein.checkpoint', { isSwitch: true }],
  ['services.*.triggers.schedule', REPLACED],
  ['services.*.command', COMMAND],
  ['services.*.entrypoint', COMMAND],
  ['services.*.healthcheck.test', REPLACED],
  ['services.*.x-skein.addresses.*', REPLACED],
  ['services.*.x-skein.routes', { keyOf: routeKey }],
  ['services.*.environment', PAIRS],
  ['services.*.labels', PAIRS],
  ['services.*.annotations', PAIRS],
  ['services.*.build', { expand: buildSection }],
  ['services.*.build.args', PAIRS],
  ['services.*.build.labels', PAIRS],
  ['services.*.build.additional_contexts', PAIRS],
  ['services.*.build.ssh', PAIRS],
  ['services.*.build.extra_hosts', HOSTS],
  ['services.*.build.tags', VALUES],
  ['services.*.build.platforms', VALUES],
  // Duplicates are not removed, so a file that is listed again overrides the files before it.
  ['services.*.label_file', { texts: true }],
  ['services.*.pre_start', COMMANDS],
  ['services.*.post_start', COMMANDS],
  ['services.*.pre_stop', COMMANDS],
  ['services.*.gpus', { expand: gpuRequests, replacesShortInFile: true }],
  ['services.*.sysctls', PAIRS],
  ['services.*.deploy.labels', PAIRS],
  ['networks.*.labels', PAIRS],
  ['volumes.*.labels', PAIRS],
  ['secrets.*.labels', PAIRS],
  ['configs.*.labels', PAIRS],
  ['services.*.dns', VALUES],
  ['services.*.dns_opt', VALUES],
  ['services.*.dns_search', VALUES],
  ['services.*.cap_add', VALUES],
  ['services.*.cap_drop', VALUES],
  ['services.*.profiles', VALUES],
  ['services.*.expose', VALUES],
  ['services.*.links', VALUES],
  ['services.*.volumes_from', VALUES],
  ['services.*.group_add', VALUES],
  ['services.*.extra_hosts', HOSTS],
  ['services.*.networks.*.aliases', VALUES],
  ['services.*.env_file', { texts: true, keyOf: envFileKey }],
  ['services.*.tmpfs', { texts: true, keyOf: item => textOf(item).split(':')[0] ?? '' }],
  ['services.*.ports', { keyOf: portKey }],
  ['services.*.volumes', { keyOf: mountKey }],
  ['services.*.devices', { keyOf: mountKey }],
  ['services.*.secrets', { keyOf: item => fileKey(item, '/run/secrets') }],
  ['services.*.configs', { keyOf: item => fileKey(item, '') }],
  ['services.*.networks', { expand: tree => byName(tree, nullTree) }],
  ['services.*.depends_on', { expand: tree => byName(tree, dependency) }],
  ['networks.*.ipam.config', { keyOf: item => field(item, 'subnet') ?? '', selects: true }],
]
const SPLIT = RULES.map(([path, rule]) => [path.split('.'), rule] as const)
/** Merge rules, indexed by the last segment of their path. */
const BY_KEY = Map.groupBy(SPLIT, ([path]) => path.at(-1))

/**
 * Merges one value over another. Neither may contain tags (see merge-tags.ts). Every node retains
 * its source position. If the two values have different types, an error is recorded and the later
 * value is used.
 */
export function mergeTrees(
  base: ComposeNode,
  over: ComposeNode,
  path: readonly string[] = [],
): ComposeNode {
  if (isNull(base)) return over
  const rule = ruleOf(path)
  if (isNull(over) && rule.nullable !== true) return base
  if (rule.replaces === true || isOtherLogging(path, base, over)) return over
  const isShortInFile = base.kind === 'scalar' && base.at.source === over.at.source
  if (rule.replacesShortInFile === true && isShortInFile) return over
  const [one, other] = [unified(base, rule), unified(over, rule)]
  if (one.kind === 'map' && other.kind === 'map') return mergedMaps(one, other, path)
  if (one.kind === 'list' && other.kind === 'list' && rule.skipsRepeats === true)
    return withNewItems(one, other)
  if (one.kind === 'list' && other.kind === 'list')
    return rule.selects === true && rule.keyOf
      ? selected(one, other, rule.keyOf, path)
      : appended(one, other, rule.keyOf)
  const isUlimit = path.length === 4 && path[2] === 'ulimits'
  if (one.kind === 'scalar' || isUlimit || (rule.isSwitch && other.kind === 'scalar')) return over
  over.at.source.reportError(
    over.at.pos,
    `${path.join('.')}: cannot merge a ${WORD[other.kind]} with a ${WORD[one.kind]} from an earlier file; use the same form in both files`,
  )
  return over
}

/** Removes list items that a later item with the same key replaces, even within one file. */
export function withoutDuplicates(tree: ComposeNode, path: readonly string[] = []): ComposeNode {
  if (tree.kind === 'list') return appended({ ...tree, items: [] }, tree, ruleOf(path).keyOf)
  if (tree.kind !== 'map' || isPlain(tree)) return tree
  const entries = new Map<string, ComposeMapEntry>()
  for (const [key, entry] of tree.entries) {
    const { value } = entry
    const kept = value.kind === 'scalar' ? value : withoutDuplicates(value, [...path, key])
    entries.set(key, kept === value ? entry : { ...entry, value: kept })
  }
  return { ...tree, entries }
}

/**
 * Returns the value as a mapping, expanding a short form if necessary. Returns undefined for any
 * other value.
 */
export function asMapping(tree: ComposeNode, path: readonly string[]): Mapping | undefined {
  const expanded = ruleOf(path).expand?.(tree) ?? tree
  return expanded.kind === 'map' ? expanded : undefined
}

/** Whether all values of the map are scalars. */
function isPlain({ entries }: Mapping): boolean {
  for (const { value } of entries.values()) if (value.kind !== 'scalar') return false
  return true
}

const WORD = { map: 'mapping', list: 'list', scalar: 'single value' } as const

function mergedMaps(base: Mapping, over: Mapping, path: readonly string[]): ComposeNode {
  const entries = new Map(base.entries)
  for (const [key, entry] of over.entries) {
    const before = entries.get(key)
    entries.set(
      key,
      before ? { ...entry, value: mergeTrees(before.value, entry.value, [...path, key]) } : entry,
    )
  }
  // A build without a context uses the directory of the file that declares it.
  return { at: path.length === 3 && path[2] === 'build' ? base.at : over.at, kind: 'map', entries }
}

function selected(base: List, over: List, keyOf: KeyOf, path: readonly string[]): ComposeNode {
  const earlier = new Map(base.items.map(item => [keyOf(item), item]))
  const items = over.items.map(item => {
    const before = earlier.get(keyOf(item))
    return before === undefined ? item : mergeTrees(before, item, [...path, '[]'])
  })
  return { ...over, items }
}

function withNewItems(base: List, over: List): ComposeNode {
  const seen = new Set(base.items.map(contentOf))
  const added = over.items.filter(item => seen.size < seen.add(contentOf(item)).size)
  return { ...over, items: [...base.items, ...added] }
}

/** Returns a text that is the same for equal values, regardless of the order of their keys. */
function contentOf(tree: ComposeNode): string {
  if (tree.kind === 'scalar') return JSON.stringify(textOf(tree))
  if (tree.kind === 'list') return `[${tree.items.map(contentOf).join()}]`
  const entries = [...tree.entries].map(([key, { value }]) => `${key}:${contentOf(value)}`)
  return `{${entries.toSorted().join()}}`
}

function appended(base: List, over: List, keyOf: KeyOf | undefined): ComposeNode {
  if (keyOf === undefined) return { ...over, items: [...base.items, ...over.items] }
  const items = new Map<string, ComposeNode>()
  for (const item of [...base.items, ...over.items]) items.set(keyOf(item), item)
  return { ...over, items: [...items.values()] }
}

/**
 * Whether the later file changes the logging driver, in which case the earlier driver's options
 * must not be merged in.
 */
function isOtherLogging(path: readonly string[], base: ComposeNode, over: ComposeNode): boolean {
  if (path.length !== 3 || sectionOf(path) !== 'services' || path[2] !== 'logging') return false
  const [before, after] = [field(base, 'driver'), field(over, 'driver')]
  return before !== undefined && after !== undefined && before !== after
}

function unified(tree: ComposeNode, rule: Rule): ComposeNode {
  if (rule.expand !== undefined) return rule.expand(tree)
  if (rule.texts !== true || tree.kind === 'list') return tree
  const { at } = tree
  if (tree.kind === 'scalar') return { at, kind: 'list', items: [tree] }
  return { at, kind: 'list', items: [...tree.entries].flatMap(pairItems) }
}

/** Expands the short form `build: PATH` to `build: {context: PATH}`. */
function buildSection(tree: ComposeNode): ComposeNode {
  return tree.kind === 'scalar' && !isNull(tree) ? mapping(tree.at, [['context', tree]]) : tree
}

/** Expands the short form `gpus: all` to `gpus: [{count: all}]`. */
function gpuRequests(tree: ComposeNode): ComposeNode {
  if (textOf(tree) !== 'all') return tree
  return { at: tree.at, kind: 'list', items: [mapping(tree.at, [['count', tree]])] }
}

/** Converts a list of names to a mapping from each name to its default settings. */
function byName(tree: ComposeNode, settings: (at: SourcePosition) => ComposeNode): ComposeNode {
  if (tree.kind !== 'list') return tree
  return mapping(
    tree.at,
    tree.items.map(item => [textOf(item), settings(item.at)]),
  )
}

function dependency(at: SourcePosition): ComposeNode {
  return mapping(at, [
    ['condition', textTree(at, 'service_started')],
    ['required', { at, kind: 'scalar', value: true, text: 'true', written: 'true' }],
  ])
}

function mapping(
  at: SourcePosition,
  values: readonly (readonly [string, ComposeNode])[],
): ComposeNode {
  const entries = new Map(values.map(([key, value]) => [key, { keyAt: value.at, value }]))
  return { at, kind: 'map', entries }
}

/** Turns `k: v` into the item `k=v`, and `k:` into `k`. */
function pairItems([key, { keyAt, value }]: readonly [
  string,
  ComposeMapEntry,
]): readonly ComposeNode[] {
  const values = value.kind === 'list' ? value.items : [value]
  return values.map(each => {
    if (each.kind !== 'scalar') each.at.source.reportError(each.at.pos, `${key}: must be a string`)
    if (each.kind !== 'scalar' || isNull(each)) return textTree(keyAt, key)
    const text = `${key}=${each.text}`
    return textTree(keyAt, text, each.written === each.text ? text : `${key}=${each.written}`)
  })
}

/** Jobs are merged like services. */
function sectionOf([section]: readonly string[]): string | undefined {
  return section === 'jobs' ? 'services' : section
}

function ruleOf(path: readonly string[]): Rule {
  const found = (BY_KEY.get(path.at(-1)) ?? BY_KEY.get('*'))?.find(
    ([pattern]) =>
      pattern.length === path.length &&
      pattern.every((part, i) => part === '*' || part === (i === 0 ? sectionOf(path) : path[i])),
  )
  return found?.[1] ?? {}
}

function pairKey(item: ComposeNode): string {
  const text = textOf(item)
  const end = text.indexOf('=')
  return end === -1 ? text : text.slice(0, end)
}

/**
 * Returns the key that identifies a port: its host address, published port, target port and
 * protocol.
 */
function portKey(item: ComposeNode): string {
  if (item.kind !== 'map') {
    const text = textOf(item)
    return text.includes('/') ? text : `${text}/tcp`
  }
  const at = (key: string): string => field(item, key) ?? ''
  const host = at('host_ip') === '' ? '' : `${at('host_ip')}:`
  const published = at('published') === '' ? '' : `${at('published')}:`
  return `${host}${published}${at('target')}/${at('protocol') || 'tcp'}`
}

/**
 * Returns the key that identifies an env file, which is its path as written. Compose first rewrites
 * the paths in an extended file to be relative to the project, so the extended file's `.env` is
 * distinct from the project's `.env`.
 */
function envFileKey(item: ComposeNode): string {
  const path = field(item, 'path') ?? textOf(item)
  const { directory, projectDirectory } = item.at.source
  if (directory === undefined || /^[/~]/.test(path)) return path
  const absolute = containerPath(`${directory}/${path}`)
  const prefix = `${projectDirectory}/`
  return absolute.startsWith(prefix) ? absolute.slice(prefix.length) : absolute
}

/** Returns the key that identifies a mount, which is its target path. */
function mountKey(item: ComposeNode): string {
  if (item.kind === 'map') return containerPath(field(item, 'target') ?? '')
  const parts = textOf(item).split(/:(?![^{]*\}\})/)
  return containerPath(parts[1] ?? parts[0] ?? '')
}

function fileKey(item: ComposeNode, directory: string): string {
  const name =
    item.kind === 'map' ? (field(item, 'target') ?? field(item, 'source') ?? '') : textOf(item)
  return name.startsWith('/') ? name : `${directory}/${name}`
}

function routeKey(item: ComposeNode): string {
  const host = field(item, 'host') ?? textOf(item).replace(/(?::\d+)?(?:,.*)?$/, '')
  return `${host}${field(item, 'path') ?? ''} ${field(item, 'exact') ?? false}`.replace(/\/ /, ' ')
}

function field(tree: ComposeNode, key: string): string | undefined {
  const value = tree.kind === 'map' ? tree.entries.get(key)?.value : undefined
  return value?.kind === 'scalar' && value.value !== null ? value.text : undefined
}

function textOf(tree: ComposeNode): string {
  return tree.kind === 'scalar' ? tree.text : ''
}

function isNull(tree: ComposeNode): boolean {
  return tree.kind === 'scalar' && tree.value === null
}
