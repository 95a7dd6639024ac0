// Runs the orchestrator and the scheduler on a copy of the cluster that has lost or drained a node.
import {
  type Node,
  NodeAvailability,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { isDesired, isRunnable, observedState } from '../../../services/task/task.ts'
import { localNetworks } from '../../allocator/tasks.ts'
import { isDeployedFromFile } from '../../state/owner.ts'
import { statusIn } from '../../state/task-status.ts'
import { NO_FACTS } from '../orchestrator/facts.ts'
import type { ReconcileInput } from '../orchestrator/plan.ts'
import { reconcile } from '../orchestrator/reconcile.ts'
import { hasOwnRequirements } from '../../scheduler/filters/capacity-filters.ts'
import { placeAll } from '../../scheduler/place-all.ts'
import { toAssignedTask } from '../../scheduler/place.ts'
import { isPending } from '../../scheduler/waiting.ts'
import type { ReplacementRun } from './dry-run.ts'
import { previewEviction } from '../../scheduler/priority/evictions.ts'
import type { TaskPlacement } from '../../scheduler/node-info.ts'
import { exclusiveReason } from '../../../services/task/overlap.ts'

/** The orchestrator's decision for a task on the drained node. */
export interface Displacement {
  readonly task: Task
  /** Whether the task stops without waiting for a replacement to run. */
  readonly stopsFirst: boolean
  readonly replacement: Task | undefined
}

/**
 * Returns the orchestrator's decisions for service tasks, in the order in which it makes them.
 * @param plan the part of the orchestrator to run
 */
export function displace(
  run: ReplacementRun,
  tasks: readonly Task[],
  plan = reconcile,
): readonly Displacement[] {
  const nodes = new Map([...run.view.nodes].map(([id, { node }]) => [id, node]))
  const serviceIds = new Set(run.tx.tasksOnNode(run.node.id).map(task => task.serviceId))
  const byService = Map.groupBy(tasks, task => task.serviceId)
  return [...serviceIds].flatMap(id => {
    const [service, own] = [run.tx.get('service', id), byService.get(id)]
    if (!service || !own) return []
    const stored = run.tx.tasksOfService(id).map(task => run.followers.get(task.id) ?? task)
    const { created, updated } = plan(reconcileInput(run, service, stored, nodes))
    const ended = new Set(updated.filter(task => !isDesired(task)).map(task => task.id))
    const others = [...created, ...stored].filter(
      other => other.nodeId !== run.node.id && isDesired(other) && !ended.has(other.id),
    )
    return own.map(task => {
      const found = task.slot === 0 ? undefined : others.find(({ slot }) => slot === task.slot)
      const isNew = found !== undefined && observedState(found) < TaskState.PENDING
      const replacement = isNew ? allocated(run, found, task, service) : found
      const isExclusive = found !== undefined && exclusiveReason(service.spec, task.spec) !== ''
      const isDrained = nodes.get(task.nodeId)?.spec?.availability === NodeAvailability.DRAIN
      const stopsFirst = ended.has(task.id) || !isDesired(task) || (isExclusive && isDrained)
      return { task, stopsFirst, replacement }
    })
  })
}

/**
 * Schedules all replacements together. Tasks that do not fit are retried after the old tasks have
 * stopped and the other replacements have started, as they would be by the scheduler loop.
 * Those that still do not fit evict tasks of lower priority.
 * @param evicted receives the tasks that each replacement evicts, by its task ID
 * @returns the node ID of each replacement that has a node, by its task ID
 */
export function placeReplacements(
  run: ReplacementRun,
  displaced: readonly Displacement[],
  evicted: Map<string, readonly Task[]> = new Map(),
): ReadonlyMap<string, string> {
  const { tx, view, nowMs, addresses } = run
  const replacements = [...new Set(displaced.flatMap(({ replacement }) => replacement ?? []))]
  const nodeIds = new Map(
    replacements.filter(task => !isPending(task)).map(task => [task.id, task.nodeId]),
  )
  const started: Task[] = []
  const start = (placement: TaskPlacement): void => {
    nodeIds.set(placement.task.id, placement.nodeId)
    const task = toAssignedTask(placement.task, placement, nowMs)
    started.push({ ...task, status: statusIn(task, TaskState.RUNNING, '', nowMs) })
  }
  const place = (tasks: readonly Task[]): void => {
    const open = tasks.filter(({ id }) => !nodeIds.has(id))
    placeAll(open, view, { nowMs, ...(addresses && { addresses }) }).assigned.forEach(start)
  }
  const evictForOne = (): void => {
    const open = replacements.filter(({ id }) => !nodeIds.has(id))
    const first = previewEviction(open, run)
    if (!first) return
    // A replacement that would be evicted is not placed at all.
    const victims = first.victims.filter(({ id }) => !nodeIds.delete(id))
    evicted.set(first.placement.task.id, victims)
    start(first.placement)
  }
  // Tasks that stop first can no longer be joined, but still hold their exclusive resources.
  for (const { task, stopsFirst } of displaced)
    if (stopsFirst) view.putTask({ ...task, desiredState: TaskState.SHUTDOWN })
  // While no task is pending, simple tasks are placed before all others (see InlinePlacer).
  if (!tx.list('task').some(task => isPending(task) && !run.followers.has(task.id)))
    place(replacements.filter(task => !hasOwnRequirements(task) && !view.links.groupedMember(task)))
  place(replacements)
  do {
    for (const task of started.splice(0)) view.putTask(task)
    for (const { task, stopsFirst, replacement } of displaced)
      if (stopsFirst || nodeIds.has(replacement?.id ?? '')) view.removeTask(task.id)
    place(replacements)
    if (started.length === 0) evictForOne()
  } while (started.length > 0)
  return nodeIds
}

function reconcileInput(
  { tx, nowMs, followers }: ReplacementRun,
  service: Service,
  tasks: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
): ReconcileInput {
  let [ids, order] = [0, Math.max(0, ...tasks.map(task => task.createdOrder))]
  const hasLostJoin = ({ id, joinedTaskId }: Task): boolean => {
    if (joinedTaskId === '' || followers.has(id)) return false
    const joined = tx.get('task', joinedTaskId)
    return !joined || !isRunnable(joined) || followers.has(joinedTaskId)
  }
  return {
    ...NO_FACTS,
    isFromFile: isDeployedFromFile(tx, service),
    service,
    tasks,
    nodes,
    nowMs,
    ledForMs: Infinity,
    sidecars: [],
    unfitIds: new Set(),
    lostJoinIds: new Set(tasks.filter(hasLostJoin).map(({ id }) => id)),
    dataHomeIds: new Set(tasks.map(({ id }) => id)),
    newId: () => `planned-${service.id}-${ids++}`,
    nextOrder: () => ++order,
    defaultLogDriver: tx.cluster().spec?.defaultLogDriver ?? null,
    isServed: () => true,
    roomFor: () => 'soon',
    portConflict: () => undefined,
    groupObstacle: () => undefined,
  }
}

/** Returns the task as the allocator would pass it on, reusing its predecessor's addresses. */
function allocated(run: ReplacementRun, task: Task, predecessor: Task, service: Service): Task {
  return {
    ...task,
    networks: predecessor.networks,
    localNetworks: localNetworks(run.tx, task),
    endpoint: service.endpoint ?? task.endpoint,
    status: statusIn(task, TaskState.PENDING, '', run.nowMs),
  }
}
