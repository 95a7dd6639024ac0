// Plans moves that spread tasks evenly again. Swarm has no equivalent. The first priority is each
// service's spread, one placement preference at a time, and the second is node utilization. Every
// move improves the highest-priority measure that it affects, so planning terminates and plans
// never undo each other.
import {
  type Node,
  type PlannedMove,
  type Service,
  type StayingTask,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { observedState, taskName } from '../../../services/task/task.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import { acceptsTasks } from '../../../services/node/node.ts'
import { isSpread, isMoveSource, immovableReason } from '../../../services/service/rebalance.ts'
import type { Estimates } from '../../scheduler/estimates.ts'
import { NodeLoads, type MoveGain, gainOf, isBetter } from './gain.ts'

/** Maximum number of target nodes to consider for a task. */
const TARGETS_MAX = 20
/** After a move to a node fails, that node is not tried again for this long. */
export const FAILED_TARGET_BACKOFF_MS = 600_000

export interface BalanceInput {
  readonly nodes: readonly Node[]
  /** Services whose tasks may be moved. */
  readonly services: readonly Service[]
  /** All tasks of the cluster. */
  readonly tasks: readonly Task[]
  /** Maximum number of moves to plan. */
  readonly limit: number
  readonly nowMs: number
  /** Undefined while no node reports its usage. */
  readonly estimates?: Estimates | undefined
  /** Whether to consider a move. By default, all moves are considered. */
  readonly allows?: ((task: Task, gain: MoveGain) => boolean) | undefined
  /** Whether Skein deployed the service from a Compose file. */
  isFromFile(service: Service): boolean
  /** Whether the scheduler would accept this node for the task. */
  fits(task: Task, nodeId: string): boolean
  /** Records that the task is on the given node for the rest of the plan. */
  placed(task: Task, nodeId: string): void
}

export interface BalancePlan {
  /** The planned moves, largest improvement first. */
  readonly moves: readonly PlannedMove[]
  readonly staying: readonly StayingTask[]
}

interface Candidate {
  readonly task: Task
  readonly from: Node
  readonly to: Node
  readonly gain: MoveGain
}

/**
 * Plans the moves. The result is deterministic, and the function has no side effects other than
 * calling `placed`.
 */
export function planBalance(input: BalanceInput): BalancePlan {
  const services = input.services.filter(isSpread)
  const counts = new NodeLoads(input.nodes, services, input.tasks, input.estimates)
  const settled = new Set<string>()
  const moves: PlannedMove[] = []
  let staying: readonly StayingTask[] = []
  for (;;) {
    const round = bestMove({ ...input, services }, counts, settled)
    // Only the first planning round sees every task that cannot be moved. Later rounds see a
    // subset.
    if (moves.length === 0) staying = round.staying
    if (!round.best || moves.length >= input.limit) return { moves, staying }
    const { task, from, to, gain } = round.best
    moves.push({
      taskId: task.id,
      name: taskName(task),
      fromNodeId: from.id,
      toNodeId: to.id,
      reason: gain.reason,
    })
    settled.add(task.id)
    counts.add(task, from.id, -1)
    counts.add(task, to.id, 1)
    input.placed(task, to.id)
  }
}

function bestMove(
  input: BalanceInput,
  counts: NodeLoads,
  settled: ReadonlySet<string>,
): { readonly best: Candidate | undefined; readonly staying: readonly StayingTask[] } {
  const staying: StayingTask[] = []
  const emptiest = input.nodes
    .filter(acceptsTasks)
    .toSorted((a, b) => counts.fullness(a.id) - counts.fullness(b.id) || (a.id < b.id ? -1 : 1))
  let best: Candidate | undefined
  for (const service of input.services) {
    const candidates = candidatesOf(input, counts, service, emptiest, settled)
    const first = candidates[0]
    if (!first) continue
    const reason = immovableReason(service, input.isFromFile(service))
    const found = reason === '' ? candidates.find(c => input.fits(c.task, c.to.id)) : undefined
    if (!found)
      staying.push(stay(first, reason || `it cannot be scheduled on ${nodeName(first.to)}`))
    else if (!best || isBetter(found.gain, best.gain)) best = found
  }
  return { best, staying }
}

function stay({ task, from }: Candidate, reason: string): StayingTask {
  return { taskId: task.id, name: taskName(task), nodeId: from.id, reason }
}

/**
 * Returns the moves that would improve one service's balance, best first. For each node, one task
 * represents all of the service's tasks on that node.
 */
function candidatesOf(
  { nodes, nowMs, allows }: BalanceInput,
  counts: NodeLoads,
  service: Service,
  emptiest: readonly Node[],
  settled: ReadonlySet<string>,
): readonly Candidate[] {
  const found: Candidate[] = []
  let targets: readonly Node[] | undefined
  const byId = new Map(nodes.map(node => [node.id, node]))
  for (const [nodeId, task] of oneEach(counts.tasksOf(service.id), settled)) {
    const from = byId.get(nodeId)
    if (!from || !isMoveSource(from)) continue
    targets ??= emptiest.filter(node => nodeMatches(service, node)).slice(0, TARGETS_MAX)
    for (const to of targets) {
      if (to.id === from.id || wasGivenUp(task, to.id, nowMs)) continue
      const gain = gainOf(counts, service, { task, from, to })
      if (gain && (allows?.(task, gain) ?? true)) found.push({ task, from, to, gain })
    }
  }
  return found.sort((a, b) => Number(isBetter(b.gain, a.gain)) - Number(isBetter(a.gain, b.gain)))
}

/** Returns one running task per node, choosing the task with the highest slot number. */
function oneEach(tasks: readonly Task[], settled: ReadonlySet<string>): ReadonlyMap<string, Task> {
  const found = new Map<string, Task>()
  for (const task of tasks) {
    if (settled.has(task.id) || observedState(task) !== TaskState.RUNNING) continue
    const known = found.get(task.nodeId)
    if (!known || task.slot > known.slot) found.set(task.nodeId, task)
  }
  return found
}

function wasGivenUp({ move }: Task, nodeId: string, nowMs: number): boolean {
  return move !== null && move.nodeId === nodeId && nowMs - move.sinceMs < FAILED_TARGET_BACKOFF_MS
}
