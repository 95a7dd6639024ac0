// Makes room for the tasks that a scheduling pass could not place, and stores the decisions.
import { type Task } from '../../../proto/index.ts'
import { acceptsTasks } from '../../../services/node/node.ts'
import { priorityOf } from '../../../services/service/priority.ts'
import { isActive } from '../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { shapeKey } from '../shape.ts'
import { awaitsNode, claimOf, tasksInSlot } from './place.ts'
import { awaitsOwnNode, type EvictionContext, type EvictionPlan, planEviction } from './plan.ts'
import { revisionOf, trialOf, withTrial } from './trial.ts'
import { canComeBack } from './victims.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { TaskPlacement } from '../node-info.ts'
import { assign } from '../place.ts'
import { stopTask } from '../../gate/stop.ts'

/** Each plan examines every node, so a pass leaves further tasks to the next one. */
const PLANS_MAX = 32

/** Clients see this text, so it must not name the other task. */
const EVICTED = 'it was evicted to make room for a task of higher priority'

export interface EvictionDecision {
  readonly task: Task
  /** Undefined if the task gives up its claim, because it can no longer run on that node. */
  readonly plan: EvictionPlan | undefined
}

/** Tasks of this priority have nothing to evict. */
export function lowestPriority(view: ClusterView): number {
  return [...view.priorities.values()].reduce((lowest, each) => Math.min(lowest, each), 0)
}

/**
 * Plans evictions for pending tasks of one priority. Each plan is applied to the view immediately,
 * so that later decisions take it into account.
 */
export function makeRoom(
  tasks: readonly Task[],
  context: EvictionContext,
  plansMax = PLANS_MAX,
): readonly EvictionDecision[] {
  const { view } = context
  const lowest = lowestPriority(view)
  const decisions: EvictionDecision[] = []
  /** The requirements for which no eviction helps. See shapeKey(). */
  const hopeless = new Set<string>()
  /** The revisions whose trial begins with one of these decisions. */
  const onTrial = new Set<string>()
  for (const task of tasks) {
    if (decisions.length >= plansMax) break
    const place = view.places.of(task)
    // A slot has one claim, because the capacity of a second one would not be held.
    const isSecond = place?.kind === 'claim' && place.task.id !== task.id
    if (isSecond && !task.claim) continue
    const shape = view.differsFromShape(task) ? undefined : shapeKey(task, view.networks)
    const revision = `${task.serviceId} ${revisionOf(task)}`
    if (awaitsOwnNode(task, view) || onTrial.has(revision)) continue
    const mayEvict = !isSecond && view.priorityOf(task) > lowest && !view.trials.of(task)
    const isHopeless = shape !== undefined && hopeless.has(shape)
    const plan = mayEvict && !isHopeless ? planEviction(task, context) : undefined
    if (!plan && shape !== undefined) hopeless.add(shape)
    if (plan?.nodeId === task.claim?.nodeId && !plan?.victims.length) continue
    decisions.push({ task, plan })
    if (!plan) continue
    if (!trialOf(context.tx.get('service', task.serviceId), task)?.worked) onTrial.add(revision)
    for (const victim of plan.victims) view.putTask(evicted(context.tx, victim, task, 0))
    const slot = tasksInSlot(context.tx, task)
    view.places.claim(claimOf(task, plan.nodeId, view.priorityOf(task), slot))
  }
  return decisions
}

/**
 * For previews: places the task of the highest priority that can make room, and removes its victims
 * from the view as if they had already stopped.
 */
export function previewEviction(
  tasks: readonly Task[],
  context: EvictionContext,
): { readonly placement: TaskPlacement; readonly victims: readonly Task[] } | undefined {
  const { view } = context
  const lowest = lowestPriority(view)
  const contenders = tasks.filter(
    task => view.priorityOf(task) > lowest && !view.trials.of(task)?.hasFailed,
  )
  for (const task of contenders.sort((a, b) => view.priorityOf(b) - view.priorityOf(a))) {
    const plan = planEviction(task, context)
    const info = plan && view.nodes.get(plan.nodeId)
    if (!info) continue
    for (const { id } of plan.victims) view.removeTask(id)
    const placement = view.slots.vacate([task], () => assign(task, info, view))
    return { placement, victims: plan.victims }
  }
  return undefined
}

/** Stores the claim and stops its victims together. Returns false if the decision is outdated. */
export function writeEviction(tx: Tx, decision: EvictionDecision, nowMs: number): boolean {
  const { plan } = decision
  const task = tx.get('task', decision.task.id)
  if (!task || !awaitsNode(task)) return false
  if (!plan) {
    tx.update('task', { ...task, claim: null })
    return true
  }
  const owner = tx.get('service', task.serviceId)
  const priority = priorityOf(owner)
  const victims = plan.victims.flatMap(({ id }) => tx.get('task', id) ?? [])
  const mayEvict = (victim: Task): boolean => {
    const service = tx.get('service', victim.serviceId)
    return isActive(victim) && priorityOf(service) < priority && canComeBack(victim, service)
  }
  const { nodeId } = plan
  if (victims.length < plan.victims.length || !victims.every(mayEvict)) return false
  if (!acceptsTasks(tx.get('node', nodeId))) return false
  for (const id of new Set([task, ...victims].map(each => each.serviceId)))
    if (tx.get('service', id)) tx.require('service', id)
  const recorded = owner && withTrial(owner, task, nodeId, victims)
  if (recorded && recorded !== owner) tx.update('service', recorded)
  const earlier = task.claim?.nodeId === nodeId ? task.claim.evicted : 0
  tx.update('task', { ...task, claim: { nodeId, evicted: earlier + victims.length } })
  for (const victim of victims) tx.update('task', evicted(tx, victim, task, nowMs))
  return true
}

/** The orchestrator replaces such a task whatever its restart policy is. See willBeReplaced(). */
function evicted(tx: ReadTx, victim: Task, evictor: Task, nowMs: number): Task {
  const context = { nowMs, spec: tx.get('service', victim.serviceId)?.spec, isFallback: true }
  return {
    ...stopTask(victim, { cause: 'eviction', stopFirst: EVICTED }, context),
    eviction: { forTaskId: evictor.id },
  }
}
