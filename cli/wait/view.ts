import { type Node, type Service, type Task, TaskState } from '../../proto/index.ts'
import { staysCompleted } from '../../services/task/completion.ts'
import { eligibleNodes } from '../../services/service/global.ts'
import { specName } from '../../services/kinds/object-names.ts'
import { abandonedTask, isCompleteAfterRollback } from '../../services/task/restart.ts'
import { isCanarySlot } from '../../services/release/rollout.ts'
import { isBetweenRuns, isGlobal, isJob, desiredReplicas } from '../../services/service/service.ts'
import { hasCompleted, isRunnable, isDesired, observedState } from '../../services/task/task.ts'
import { isDirty } from '../../services/task/outdated.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { failsHealthCheck } from '../../services/group/health.ts'

/**
 * The cluster state that a convergence check evaluates. `service` is undefined if the service was
 * removed.
 */
export interface ServiceSnapshot {
  readonly service: Service | undefined
  readonly tasks: readonly Task[]
  readonly nodes: readonly Node[]
}

/**
 * One slot of a replicated service, or one node of a global service, with the tasks that match the
 * current spec.
 */
export interface SlotView {
  /** Slot number or node ID. */
  readonly key: string
  /** The display name: `web.2`, or `web.w1` for a global service. */
  readonly name: string
  /**
   * The tasks that match the current spec, runnable ones first and then newest first. Excludes
   * tasks from an earlier deployment of the same spec.
   */
  readonly current: readonly Task[]
  /** The newest task in the replica slot, whether or not it matches the current spec. */
  readonly newest: Task | undefined
  /** Whether a task with the current spec is running in this slot or, for a job, has completed. */
  readonly isDone: boolean
  /**
   * The most recent task in this replica slot, if the managers will not start a replacement for it.
   */
  readonly abandoned: Task | undefined
  /** True if this replica slot is in excess of the desired replica count and will be removed. */
  readonly isSurplus: boolean
}

/** Returns the replica slots that a service should have, each with its tasks. */
export function slotsOf(snapshot: ServiceSnapshot): readonly SlotView[] {
  const { service } = snapshot
  if (service?.spec == null) return []
  const names = new NodeNameLookup(snapshot.nodes)
  const tasks = tasksOf(service, snapshot.tasks)
  const bySlot = new Map<string, Task[]>()
  const wanted = new Set(desiredSlotKeys(service, tasks, snapshot.nodes))
  for (const key of wanted) bySlot.set(key, [])
  for (const task of tasks) {
    const key = keyOf(service, task)
    const slot = bySlot.get(key)
    if (slot !== undefined) slot.push(task)
    else if (isSurplus(task, names)) bySlot.set(key, [task])
  }
  const nodes = new Map(snapshot.nodes.map(node => [node.id, node]))
  return [...bySlot].map(([key, found]) => {
    const view = slotView(service, key, found, names, nodes)
    return wanted.has(key) ? view : { ...view, isDone: false, isSurplus: true }
  })
}

/**
 * Whether a task that is not in one of the desired replica slots still has to be stopped. Tasks on
 * lost nodes are ignored because they cannot be stopped.
 */
function isSurplus(task: Task, names: NodeNameLookup): boolean {
  return isRunnable(task) && !names.isLost(task.nodeId)
}

/** Returns the tasks of a service. For a job, returns only the tasks of the current run. */
function tasksOf(service: Service, tasks: readonly Task[]): readonly Task[] {
  // Canary tasks run in addition to the desired replicas, so they are excluded here. Their status
  // appears in the service's summary line.
  const own = tasks.filter(
    task => task.serviceId === service.id && !isCanarySlot(service.rollout, task.slot),
  )
  if (service.spec === null || !isJob(service.spec)) return own
  return own.filter(task => task.jobIteration === (service.jobStatus?.iteration ?? 0))
}

function keyOf(service: Service, task: Task): string {
  return service.spec !== null && isGlobal(service.spec) ? task.nodeId : String(task.slot)
}

/**
 * Returns the keys of the replica slots that the service should have. Like the orchestrator, this
 * picks occupied slot numbers first and then free ones.
 */
function desiredSlotKeys(
  service: Service,
  tasks: readonly Task[],
  nodes: readonly Node[],
): readonly string[] {
  const spec = service.spec
  if (spec === null || isBetweenRuns(service) || service.stopped) return []
  if (isGlobal(spec)) return eligibleNodes(service, nodes).map(node => node.id)
  const wanted = desiredReplicas(spec, service.scaling) ?? 1
  // Prefer slots with running tasks, then slots with stopped tasks. This ensures that a slot whose
  // task will not be restarted is shown instead of an unused slot number.
  const used = new Set<number>()
  const ranked = [
    ...tasks.filter(task => isJob(spec) || isRunnable(task)),
    ...tasks.filter(task => task.desiredState !== TaskState.REMOVE).toSorted(newestFirst),
  ]
  for (const task of ranked) if (used.size < wanted) used.add(task.slot)
  for (let slot = 1; used.size < wanted; slot++) used.add(slot)
  return [...used].sort((a, b) => a - b).map(String)
}

function slotView(
  service: Service,
  key: string,
  found: readonly Task[],
  names: NodeNameLookup,
  nodes: ReadonlyMap<string, Node>,
): SlotView {
  const tasks = found.toSorted(newestFirst)
  const outdated = tasks.filter(task => isDirty(task, service, nodes.get(task.nodeId)))
  // After an update from spec A to B and back to A, the slot's history still contains stopped tasks
  // from the first use of A.
  const replacedAt = outdated[0] === undefined ? tasks.length : tasks.indexOf(outdated[0])
  // A task that was kept through its node's absence is older than its cancelled replacement.
  const current = tasks
    .filter((task, at) => at < replacedAt || (isDesired(task) && !outdated.includes(task)))
    .toSorted((a, b) => Number(isRunnable(b)) - Number(isRunnable(a)))
  const spec = service.spec
  const isFinite = spec !== null && isJob(spec)
  const isDone = current.some(task => {
    const state = observedState(task)
    if (isFinite) return hasCompleted(task)
    if (task.isMigration || !isDesired(task) || failsHealthCheck(task)) return false
    return state === TaskState.RUNNING && !names.isLost(task.nodeId)
  })
  const name = specName(spec) || service.id
  return {
    key,
    name: `${name}.${spec !== null && isGlobal(spec) ? names.of(key) : key}`,
    current,
    newest: tasks[0],
    abandoned: abandonedTask(service, tasks, nodes),
    isSurplus: false,
    isDone:
      isDone ||
      (!isFinite && hasRunToCompletion(service, current)) ||
      isCompleteAfterRollback(service, tasks, nodes),
  }
}

/**
 * Whether the slot's task completed successfully and will not be restarted, which satisfies the
 * desired state.
 */
function hasRunToCompletion(service: Service, current: readonly Task[]): boolean {
  const [newest] = current
  return newest !== undefined && staysCompleted(newest, service.spec)
}

/**
 * Whether a replica slot is blocked because no node, address or port is available. The managers
 * record the reason on the task or the service. A task that is waiting to join another container's
 * namespace does not count as blocked, because it is scheduled shortly after that container is.
 */
export function isUnplaceable(service: Service, slot: SlotView): boolean {
  const [task] = slot.current
  if (task === undefined) return service.blockedBy !== ''
  const state = observedState(task)
  if (state > TaskState.PENDING || task.explanation?.rootCause === 'joined-service') return false
  return (task.status?.error ?? '') !== '' || task.explanation !== null || service.blockedBy !== ''
}

/** Sorts tasks newest first by creation order, which is unique within a slot. */
export function newestFirst(a: Task, b: Task): number {
  return (
    b.createdOrder - a.createdOrder ||
    (b.meta?.createdAtMs ?? 0) - (a.meta?.createdAtMs ?? 0) ||
    (a.id < b.id ? 1 : -1)
  )
}
