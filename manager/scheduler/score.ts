import { type NodeScore, PlacementStrategy, type ScorePart, type Task } from '../../proto/index.ts'
import { parseLabelDescriptor } from '../../services/constraint/parse.ts'
import { mountedVolumes } from '../../services/data/selections.ts'
import { ownerId } from '../../services/task/task.ts'
import type { Amount } from '../state/store/load-reports.ts'
import { Branch } from './branch.ts'
import type { ClusterView } from './cluster-view.ts'
import { type Filter, passesAll } from './filters/filter.ts'
import { FAILURES_MAX, type SchedulerNodeInfo } from './node-info.ts'
import type { Ranking } from './ranking.ts'

/** The scores used to compare nodes for a placed task. */
export interface Scores {
  /**
   * The scores for the task's node, followed by the scores for the best alternative node that can
   * run the task.
   */
  readonly scores: readonly NodeScore[]
  /**
   * The name of the first criterion on which the two nodes differ. Empty if they are tied or there
   * is no other node.
   */
  readonly decidedBy: string
  /** Whether the task would be placed on the same node if it were scheduled again. */
  readonly isBest: boolean
}

/**
 * Compares the task's node with the best alternative in the current cluster state.
 * @param task the task with its node ID cleared. `view` must not contain it, and `filters` must be
 * this task's filters.
 */
export function scoresOf(
  task: Task,
  home: SchedulerNodeInfo,
  view: ClusterView,
  { filters, nowMs }: { readonly filters: readonly Filter[]; readonly nowMs: number },
): Scores {
  const { ranking, choice } = view.rankings.of(task)
  const best = (except?: SchedulerNodeInfo): SchedulerNodeInfo | undefined => {
    const fits = (info: SchedulerNodeInfo): boolean => info !== except && passesAll(filters, info)
    choice.begin(task, view, { nowMs, fits })
    const found = choice.next()
    choice.end()
    return found
  }
  const first = best()
  const other = first === home ? best(home) : first
  const inBranches = countBranches(task, view, ranking)
  const pathOf = (info: SchedulerNodeInfo): readonly Branch[] =>
    pathTo(ranking.branchAt(info.number))
  const hasBrokenPaths =
    task.networks.length > 0 && home.brokenPaths + (other?.brokenPaths ?? 0) > 0
  const scores = [home, ...(other ? [other] : [])].map(info => ({
    nodeId: info.node.id,
    hostname: info.hostname,
    parts: [
      ...volumeParts(task, info, view),
      ...branchParts(task, pathOf(info), inBranches),
      ...failureParts(task, info, nowMs),
      ...(hasBrokenPaths ? [part('unreachable nodes', info.brokenPaths)] : []),
      ...loadParts(task, info),
    ],
  }))
  const [ours, theirs] = scores
  // Nodes in different branches are never compared directly. If branches tie, the first one is
  // chosen.
  const fork = other ? pathOf(home).findIndex((branch, i) => branch !== pathOf(other)[i]) : -1
  const volumes = volumeParts(task, home, view).length
  const compared = fork < 0 ? ours?.parts : ours?.parts.slice(0, volumes + 2 * (fork + 1))
  const at = compared?.findIndex((part, i) => part.value !== theirs?.parts[i]?.value) ?? -1
  const [own, next] = [ours?.parts[at], theirs?.parts[at]]
  const shown = scores.map(score => ({
    ...score,
    parts: [...score.parts, ...usageParts({ ...task, nodeId: home.node.id }, score.nodeId, view)],
  }))
  if (!own || !next) return { scores: shown, decidedBy: '', isBest: first === home }
  return { scores: shown, decidedBy: own.name, isBest: own.value > next.value === own.moreWins }
}

const part = (name: string, value: number, more: Partial<ScorePart> = {}): ScorePart => ({
  name,
  value,
  moreWins: false,
  share: false,
  ...more,
})

/**
 * Scores a node by which of the slot's volumes it stores. This criterion takes precedence over all
 * others.
 */
function volumeParts(task: Task, info: SchedulerNodeInfo, view: ClusterView): readonly ScorePart[] {
  const volumes = mountedVolumes(task)
  if (volumes.length === 0) return []
  const here = volumes.filter(mounted =>
    view.volumes.home(task, mounted).nodeIds.includes(info.node.id),
  )
  return [part('task volumes on node', here.length, { moreWins: true })]
}

/** Returns the path of branches from the root to a node, one per spread preference. */
function pathTo(leaf: Branch | undefined): readonly Branch[] {
  const path: Branch[] = []
  for (let at = leaf; at?.parent; at = at.parent) path.unshift(at)
  return path
}

/** Returns two scoring criteria for each spread preference. */
function branchParts(
  task: Task,
  path: readonly Branch[],
  ofService: ReadonlyMap<Branch, number>,
): readonly ScorePart[] {
  const labels = (task.spec?.placement?.preferences ?? []).flatMap(
    ({ spread }) => parseLabelDescriptor(spread)?.label ?? [],
  )
  return path.flatMap((branch, level) => [
    part(`service tasks in the same ${labels[level]}`, ofService.get(branch) ?? 0),
    part(`tasks per node in the same ${labels[level]}`, branch.mean),
  ])
}

function countBranches(
  { serviceId }: Task,
  view: ClusterView,
  ranking: Ranking,
): ReadonlyMap<Branch, number> {
  const counts = new Map<Branch, number>()
  for (const number of view.spreadOf(serviceId))
    for (let at = ranking.branchAt(number); at; at = at.parent)
      counts.set(at, (counts.get(at) ?? 0) + 1)
  return counts
}

function failureParts(task: Task, info: SchedulerNodeInfo, nowMs: number): readonly ScorePart[] {
  const failures = info.failures(ownerId(task), task.specVersion, nowMs)
  return [part('recent failures', failures >= FAILURES_MAX ? failures : 0)]
}

function loadParts(task: Task, info: SchedulerNodeInfo): readonly ScorePart[] {
  if (task.spec?.placement?.strategy === PlacementStrategy.BINPACK)
    return [
      part('reserved resources', info.load, { moreWins: true, share: true }),
      part('total tasks', info.activeTotal, { moreWins: true }),
    ]
  return [
    part('service tasks', info.activeOf(task.serviceId)),
    part('estimated utilization', info.fullness, { share: true }),
    part('total tasks', info.activeTotal),
  ]
}

/**
 * Returns the measurements behind a node's utilization. They are not criteria, and they name no
 * other task.
 */
function usageParts(task: Task, nodeId: string, view: ClusterView): readonly ScorePart[] {
  const { estimates } = view.usage
  const has = view.nodes.get(nodeId)?.node.description?.resources
  const shares = (amount: Amount | undefined, label: string): readonly ScorePart[] =>
    amount && has?.memoryBytes && has.nanoCpus
      ? [
          part(`${label} memory`, amount.memory / has.memoryBytes, { share: true }),
          part(`${label} CPU`, amount.cpus / has.nanoCpus, { share: true }),
        ]
      : []
  return [
    ...shares(estimates?.sampleOf(task), "this task's"),
    ...shares(estimates?.measured(nodeId, task.id), 'other used'),
  ]
}
