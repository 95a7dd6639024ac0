import { addTo } from '../../runtime/collections.ts'
import {
  type Explanation,
  FixKind,
  type NodeVerdict,
  type Suggestion,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { fixStep, suggestionOf } from '../../services/status/fix-steps.ts'
import { pluralize } from '../../services/format/counted.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import type { Addresses } from '../allocator/addresses.ts'
import type { ReadTx } from '../state/store/types.ts'
import { ClusterView } from './cluster-view.ts'
import { describeSplit, moveSteps, splitData } from './data-groups/split.ts'
import type { Filter } from './filters/filter.ts'
import { filtersFor } from './filters.ts'
import type { SchedulerNodeInfo } from './node-info.ts'
import { scoresOf } from './score.ts'
import { suggestions } from './suggestions.ts'
import { isPending } from './waiting.ts'
import { capacityNotes, type TaskVisibility } from './priority/notes.ts'
import type { DataClaim } from '../../services/data/claims.ts'
import { mountedVolumes } from '../../services/data/selections.ts'
import { lostHomeRestore } from '../data/volumes/restore/lost-home.ts'
import { conflictingCopies } from './filters/volumes.ts'

/** Maximum number of nodes listed in the message that explains why a task cannot be placed. */
const NAMES_MAX = 3

/**
 * Explains a task's placement for ExplainTask, by evaluating every filter on every node in a fresh
 * cluster view. For a pending task, the result also includes the closest matching node and the
 * number of tasks that each suggested change would make schedulable. For a placed task, the result
 * explains why its node was chosen.
 */
export function explain(
  task: Task,
  state: ReadTx,
  nowMs: number,
  mayView: TaskVisibility = () => true,
): Explanation {
  const view = ClusterView.of(state)
  view.removeTask(task.id)
  const stateNow = observedState(task)
  // There is nothing to explain for a terminated task, because its status already records why it
  // ended.
  if (isTerminal(stateNow)) return NOTHING
  const home = view.nodes.get(task.nodeId)
  if (home && stateNow >= TaskState.ASSIGNED)
    return view.slots.vacate([task], () => explainPlacement(task, home, view, nowMs))
  const waiting = state.tasksOfService(task.serviceId).filter(isPending)
  return view.forTask(task, () => ({
    ...explainOn(task, view, { waiting }),
    notes: capacityNotes(task, view, mayView),
    remedies: remedies(task, view, state),
  }))
}

/**
 * Explains why no node can run the task, or reports how many nodes can. `nodesMax` limits the
 * number of per-node results; the summary still covers all nodes. For the meaning of `waiting`, see
 * suggestions(). If `waiting` is not given, the closest matching node is omitted.
 */
export function explainOn(
  task: Task,
  view: ClusterView,
  options: {
    readonly addresses?: Addresses
    readonly nodesMax?: number
    readonly waiting?: readonly Task[]
  } = {},
): Explanation {
  const { waiting, nodesMax = Infinity } = options
  const filters = filtersFor(task, view, options.addresses)
  const candidates =
    task.nodeId === ''
      ? [...view.nodes.values()]
      : [...view.nodes.values()].filter(info => info.node.id === task.nodeId)
  const rejected = groupByRejectingFilter(candidates, filters)
  const reasons = rejected.map(({ filter, infos }) => reasonText(filter, infos))
  const fitting = candidates.length - rejected.reduce((sum, { infos }) => sum + infos.length, 0)
  const nodes = candidates.slice(0, nodesMax).map(info => verdictOf(info, filters))
  if (fitting > 0)
    return {
      ...NOTHING,
      summary: `the task can run on ${fitting} of ${pluralize(candidates.length, 'node')}`,
      nodes,
    }
  const split = splitData(task, view)
  const why = split ? describeSplit(split, view) : reasons.join('; ') || emptyText(task)
  const moves = split ? moveSteps(split, view) : []
  // A node that lost the data is the one that the task would run on, however many others there are.
  const cause = rejected.find(({ filter }) => filter.name === 'missing-data') ?? rejected[0]
  return {
    ...NOTHING,
    summary: `no suitable node (${why})${view.trials.note(task)}`,
    nodes,
    suggestions:
      moves.length === 0
        ? suggestions(task, candidates, filters, waiting && { view, waiting })
        : [suggestionOf(moves)],
    rootCause: cause?.filter.name ?? 'no-nodes',
    closest: waiting ? closest(nodes) : null,
  }
}

const NOTHING: Explanation = {
  summary: '',
  nodes: [],
  suggestions: [],
  rootCause: '',
  closest: null,
  scores: [],
  decidedBy: '',
  notes: [],
  remedies: [],
}

/** Returns the node that fails the fewest filters. Ties are broken in favour of ready nodes. */
function closest(nodes: readonly NodeVerdict[]): NodeVerdict | null {
  const notReadyRank = ({ failures }: NodeVerdict): number =>
    failures.some(({ filter }) => filter === 'ready') ? 1 : 0
  const order = (a: NodeVerdict, b: NodeVerdict): number =>
    a.failures.length - b.failures.length || notReadyRank(a) - notReadyRank(b)
  return nodes.toSorted(order)[0] ?? null
}

/** Explains why a placed task is on its node and not on another. */
function explainPlacement(
  task: Task,
  home: SchedulerNodeInfo,
  view: ClusterView,
  nowMs: number,
): Explanation {
  // The task was created for this node, as in a global service.
  if (task.slot === 0)
    return { ...NOTHING, summary: 'the service runs one task on every eligible node' }
  const free = { ...task, nodeId: '' }
  const filters = filtersFor(free, view)
  const nodes = [...view.nodes.values()].map(info => verdictOf(info, filters))
  const { scores, decidedBy, isBest } = scoresOf(free, home, view, { filters, nowMs })
  const [own] = nodes.filter(verdict => verdict.nodeId === home.node.id)
  const fitting = nodes.filter(verdict => verdict.fits).length
  const summary = (): string => {
    if (own?.fits === false) {
      const reasons = own.failures.map(({ reason }) => reason).join('; ')
      return `the task would no longer be scheduled on ${home.hostname}: ${reasons}`
    }
    const other = scores[1]?.hostname
    if (other === undefined)
      return `${home.hostname} is the only node that can run the task (${pluralize(nodes.length, 'node')} checked)`
    const by = decidedBy === '' ? 'the top nodes are tied' : `deciding factor: ${decidedBy}`
    return isBest
      ? `the task can run on ${fitting} of ${pluralize(nodes.length, 'node')}; ${home.hostname} ranks highest (${by})`
      : `the task can run on ${fitting} of ${pluralize(nodes.length, 'node')}; it would now be scheduled on ${other} (${by})`
  }
  return { ...NOTHING, summary: summary(), nodes, scores, decidedBy: own?.fits ? decidedBy : '' }
}

function emptyText(task: Task): string {
  return task.nodeId === '' ? 'the cluster has no nodes' : "the task's node was removed"
}

function verdictOf(info: SchedulerNodeInfo, filters: readonly Filter[]): NodeVerdict {
  const failures = filters.flatMap(filter => {
    const reason = filter.check(info)
    return reason === undefined ? [] : [{ filter: filter.name, reason }]
  })
  return {
    nodeId: info.node.id,
    hostname: info.hostname,
    fits: failures.length === 0,
    failures,
  }
}

/** Groups nodes by the first filter that rejects them, largest group first. */
function groupByRejectingFilter(
  nodes: readonly SchedulerNodeInfo[],
  filters: readonly Filter[],
): readonly { filter: Filter; infos: readonly SchedulerNodeInfo[] }[] {
  const rejected = new Map<Filter, SchedulerNodeInfo[]>()
  for (const info of nodes) {
    const filter = filters.find(candidate => candidate.check(info) !== undefined)
    if (filter) addTo(rejected, filter, info)
  }
  return [...rejected]
    .map(([filter, infos]) => ({ filter, infos }))
    .sort((a, b) => b.infos.length - a.infos.length)
}

function reasonText(filter: Filter, infos: readonly SchedulerNodeInfo[]): string {
  const text = filter.explain(infos.length)
  if (filter.everywhere || infos.length > NAMES_MAX) return text
  return `${text}: ${infos.map(info => info.hostname).join(', ')}`
}

/**
 * The structured form of the volume commands that a pending task's explanation mentions.
 * Lists the choices between conflicting copies of a volume, and the restores of lost volumes.
 */
function remedies(task: Task, view: ClusterView, tx: ReadTx): readonly Suggestion[] {
  const choices = (mounted: DataClaim) =>
    conflictingCopies(task, mounted, view)
      .filter(nodeId => view.nodes.get(nodeId)?.isReady)
      .map(nodeId =>
        fixStep(FixKind.FIX_SETTLE_VOLUME, {
          volume: mounted.name,
          nodeId,
          nodeName: view.referenceTo(nodeId),
        }),
      )
  return mountedVolumes(task)
    .filter(({ isRequired }) => isRequired)
    .flatMap(mounted => [...choices(mounted), ...lostHomeRestore(tx, mounted.name)])
    .map(step => suggestionOf([step]))
}
