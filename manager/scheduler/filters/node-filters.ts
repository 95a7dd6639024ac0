import { MountType, NodeAvailability, NodeState, type Task } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { matchesAll } from '../../../services/constraint/match.ts'
import { type Constraint, parseConstraint } from '../../../services/constraint/parse.ts'
import {
  platformCheck,
  platformMismatch,
  requiredPlatforms,
} from '../../../services/image/platform.ts'
import { hasPlugin } from '../../../services/node/plugin.ts'
import { nodeStateName } from '../../../services/kinds/enum-names.ts'
import type { Filter } from './filter.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { restrictionInputs, restrictions } from './restrictions.ts'

// Filters that depend on a node's properties but not on its tasks. Tasks with the same requirements
// share a ranking.

/**
 * A filter that is evaluated on every node when a ranking is built. Its `passes` method avoids
 * formatting a rejection reason, which is rarely needed.
 */
export interface NodeFilter extends Filter {
  passes(info: SchedulerNodeInfo): boolean
}

interface Kind {
  /**
   * Creates the filter for a task, or returns undefined if the filter does not apply to that task.
   */
  readonly create: (task: Task, bound: readonly string[]) => NodeFilter | undefined
  /**
   * Returns a key made of every task field that the filter reads. Tasks with the same key share a
   * node ranking, so omitting a field would place tasks on the wrong nodes. The separators are
   * characters that cannot occur in a constraint, name or platform. Plain concatenation is used for
   * speed, because this runs for every task group.
   */
  readonly inputs: (task: Task) => string
}

/** The node filters, in evaluation order. */
const KINDS: readonly Kind[] = [
  { create: ready, inputs: () => '' },
  { create: plugins, inputs: pluginInputs },
  { create: localNetworks, inputs: localNetworkInputs },
  { create: constraints, inputs: ({ spec }) => spec?.placement?.constraints.join('\n') ?? '' },
  { create: platform, inputs: platformInputs },
  { create: restrictions, inputs: restrictionInputs },
  { create: disk, inputs: () => '' },
  { create: stable, inputs: () => '' },
]

/** Returns the task's combined inputs to all node filters. */
export function nodeInputs(task: Task): string {
  let all = ''
  for (const { inputs } of KINDS) all += inputs(task)
  return all
}

/**
 * Returns the node property filters that apply to the task, in evaluation order.
 * @param bound the result of boundNodes(). Rankings omit it, because tasks share them.
 */
export function nodeFilters(task: Task, bound: readonly string[] = []): readonly NodeFilter[] {
  return KINDS.flatMap(({ create }) => create(task, bound) ?? [])
}

function ready(): NodeFilter {
  return {
    name: 'ready',
    passes: info => info.isReady,
    check(info) {
      if (info.isReady) return undefined
      const state = info.node.status?.state ?? NodeState.UNKNOWN
      if (state === NodeState.UNABLE)
        return `node is unable to run tasks (${info.node.status?.message ?? ''})`
      if (state !== NodeState.NODE_READY) return `node is ${nodeStateName(state)}`
      return info.node.spec?.availability === NodeAvailability.DRAIN
        ? 'node is drained'
        : 'node is paused'
    },
    explain: count => `${pluralize(count, 'node')} not available for new tasks`,
  }
}

function disk(_: Task, bound: readonly string[]): NodeFilter {
  return {
    name: 'disk',
    passes: ({ node }) => !node.description?.diskPressure || bound.includes(node.id),
    check(info) {
      return this.passes(info) ? undefined : `disk pressure: ${info.node.description?.diskPressure}`
    },
    explain: count => `disk nearly full on ${pluralize(count, 'node')}`,
  }
}

function stable(_: Task, bound: readonly string[]): NodeFilter {
  return {
    name: 'stable',
    passes: ({ node }) => !node.status?.unstable || bound.includes(node.id),
    check(info) {
      return this.passes(info)
        ? undefined
        : 'node is unstable: it lost contact with the managers repeatedly, and accepts only tasks that are bound to it until it has stayed connected'
    },
    explain: count => `unstable connection on ${pluralize(count, 'node')}`,
  }
}

/** Returns the volume and log drivers that the task requires, or undefined if it requires none. */
function wantedPlugins(
  task: Task,
): readonly { readonly type: string; readonly name: string }[] | undefined {
  const wanted: { type: string; name: string }[] = []
  for (const mount of task.spec?.container?.mounts ?? [])
    if (
      mount.type === MountType.VOLUME &&
      mount.volumeDriver !== '' &&
      mount.volumeDriver !== 'local'
    )
      wanted.push({ type: 'Volume', name: mount.volumeDriver })
  const logDriver = task.spec?.logDriver?.name ?? ''
  if (logDriver !== '' && logDriver !== 'none') wanted.push({ type: 'Log', name: logDriver })
  return wanted.length === 0 ? undefined : wanted
}

function pluginInputs(task: Task): string {
  let inputs = ''
  for (const { type, name } of wantedPlugins(task) ?? []) inputs += `\0${type} ${name}`
  return inputs
}

/**
 * Checks that the engine has the required drivers. Network drivers are not checked, because Skein
 * provides the networks.
 */
function plugins(task: Task): NodeFilter | undefined {
  const wanted = wantedPlugins(task)
  if (!wanted) return undefined
  return {
    name: 'plugins',
    passes(info) {
      return this.check(info) === undefined
    },
    check(info) {
      const installed = info.node.description?.engine?.plugins ?? []
      const missing = wanted.find(want =>
        // Engines older than API 1.30 do not list their log drivers. In that case, leave it to the
        // engine to report a missing driver.
        installed.some(plugin => plugin.type === want.type) || want.type === 'Volume'
          ? !hasPlugin(installed, want.type, want.name)
          : false,
      )
      return missing && `${missing.type.toLowerCase()} driver ${missing.name} is not installed`
    },
    explain: count => `missing plugin on ${pluralize(count, 'node')}`,
  }
}

/**
 * Checks that the engine has the config-only networks that the task's node-local networks require.
 * Returns undefined if the task has no node-local network.
 */
function localNetworks({ localNetworks: networks }: Task): NodeFilter | undefined {
  if (networks.length === 0) return undefined
  return {
    name: 'network-config',
    passes(info) {
      return this.check(info) === undefined
    },
    check(info) {
      const installed = info.node.description?.engine?.networkConfigs ?? []
      const missing = networks.find(({ configFrom }) => !installed.includes(configFrom))
      return (
        missing &&
        `config-only network ${missing.configFrom}, required by network ${missing.name}, does not exist on the node; create it there: docker network create --config-only ${missing.configFrom}`
      )
    },
    explain: count => `missing configuration for ${names(networks)} on ${pluralize(count, 'node')}`,
  }
}

function localNetworkInputs({ localNetworks: networks }: Task): string {
  let inputs = ''
  for (const { name, configFrom } of networks) inputs += `\v${name} ${configFrom}`
  return inputs
}

function names(networks: Task['localNetworks']): string {
  return networks.map(({ name, configFrom }) => `network ${name} (${configFrom})`).join(', ')
}

function constraints(task: Task): NodeFilter | undefined {
  const texts = task.spec?.placement?.constraints ?? []
  if (texts.length === 0) return undefined
  let parsed: readonly Constraint[] | undefined
  try {
    parsed = texts.map(parseConstraint)
  } catch {
    parsed = undefined
  }
  return {
    name: 'constraints',
    passes: info => parsed !== undefined && matchesAll(parsed, info.node),
    check(info) {
      if (!parsed) return 'the task has an invalid placement constraint'
      if (matchesAll(parsed, info.node)) return undefined
      const failed = parsed.filter(constraint => !matchesAll([constraint], info.node))
      return `constraint not satisfied: ${failed.map(c => c.text).join(', ')}`
    },
    explain: count => `scheduling constraints not satisfied on ${pluralize(count, 'node')}`,
  }
}

/** Checks that the node can run the image, natively or through an emulator. */
function platform({ spec }: Task): NodeFilter | undefined {
  const platforms = requiredPlatforms(spec)
  if (platforms.length === 0) return undefined
  const supports = platformCheck(spec)
  return {
    name: 'platform',
    passes: ({ node }) => supports(node),
    check: ({ node }) => (supports(node) ? undefined : platformMismatch(spec, node)),
    explain: count =>
      `image requires ${platforms.join(' or ')}, an unsupported platform on ${pluralize(count, 'node')}`,
  }
}

function platformInputs({ spec }: Task): string {
  let inputs = spec?.container?.platform ? '\r!' : spec?.container?.imageEmulated ? '\r?' : ''
  for (const each of requiredPlatforms(spec)) inputs += `\r${each}`
  return inputs
}
