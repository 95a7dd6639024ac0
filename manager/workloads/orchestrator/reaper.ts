import {
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { isFailure } from '../../../services/task/restart.ts'
import { isJob } from '../../../services/service/service.ts'
import { hasCompleted, byAge, isDesired, observedState } from '../../../services/task/task.ts'
import { isPausedManually, isUpdating } from '../../../services/release/update.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import { nodesById } from '../../state/nodes-by-id.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { TransactionSize } from '../../state/store/batch.ts'
import type { StoreChange, Tx } from '../../state/store/types.ts'
import { stopTask } from '../../gate/stop.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { isStopped } from './slots.ts'
import { awaitsNode, lastStopped, needsCapacity } from '../../scheduler/priority/place.ts'

/**
 * The tasks of one service to clean up. Tasks in `remove` are given the desired state REMOVE, and
 * tasks in `delete` are deleted from the store.
 */
export interface ReapPlan {
  readonly remove: readonly Task[]
  readonly delete: readonly Task[]
}

export interface ReapInput {
  /** The service, or undefined if it has been removed. */
  readonly service: Service | undefined
  readonly tasks: readonly Task[]
  readonly nodes: ReadonlyMap<string, Node>
  /** The number of stopped tasks to retain per slot. A negative value retains all of them. */
  readonly historyLimit: number
  /** The leader's wall-clock time, in Unix milliseconds. */
  readonly nowMs: number
  /** The last spec of a removed service, if it is still known. */
  readonly lastSpec?: ServiceSpec | null
}

/**
 * Decides which of a service's tasks to mark for removal and which to delete from the store. A
 * removed task is only deleted once no agent can still be running it.
 */
export function reap(input: ReapInput): ReapPlan {
  const { service, tasks, nodes } = input
  const stays = service ? [] : tasks.filter(task => task.desiredState < TaskState.REMOVE)
  const leaving = service ? tasks.filter(task => task.desiredState >= TaskState.REMOVE) : tasks
  const forgotten = leaving.filter(task => isGone(task, nodes))
  const history = service ? surplus(service, tasks, input.historyLimit) : []
  const deleted = new Set([...forgotten, ...history])
  const remove = stays.filter(task => !deleted.has(task)).map(task => toRemove(task, input))
  return { remove, delete: [...deleted] }
}

function toRemove(task: Task, { nodes, nowMs, lastSpec = null }: ReapInput): Task {
  const isLost = isLostNode(nodes.get(task.nodeId))
  return stopTask(task, { cause: 'request', removes: true }, { nowMs, spec: lastSpec, isLost })
}

function isGone(task: Task, nodes: ReadonlyMap<string, Node>): boolean {
  const state = observedState(task)
  return state < TaskState.ASSIGNED || state >= TaskState.COMPLETE || !nodes.has(task.nodeId)
}

/**
 * Returns the oldest stopped tasks of each slot that exceed the history limit. The following tasks
 * are always retained, regardless of the limit:
 * - the last max_attempts + 1 failures if the restart policy limits attempts, because attempts are
 * counted from the task history
 * - the last task of a slot that has no live task, because it shows that the slot is done
 * - during an update, the slot's first updated task, because it is used to count update failures
 * - the task that last ran in a slot, because it tells an outage from a service that never worked
 * - the task that last stopped in a slot that waits for a node, because the slot holds its place
 * - the completed tasks of a job's current run, because they mark their slots as done
 */
function surplus(service: Service, tasks: readonly Task[], historyLimit: number): readonly Task[] {
  const attempts = service.spec?.task?.restart?.maxAttempts ?? 0
  if (historyLimit < 0) return []
  // A new revision is judged by its crashes, and its slots return to the task before them.
  const limit = Math.max(historyLimit, attempts && attempts + 1, service.watch ? 3 : 0)
  const version = service.meta?.specVersion ?? 0
  const updating = isUpdating(service) || isPausedManually(service)
  const surplus: Task[] = []
  for (const slot of bySlot(tasks).values()) {
    const ended = slot.filter(t => isStopped(t) && !isDesired(t) && !isCompletedJobTask(service, t))
    if (ended.length <= limit) continue
    const alive = slot.length > ended.length
    const keep = Math.max(limit, alive ? 0 : 1)
    const ours = updating ? slot.find(task => task.specVersion === version) : undefined
    const last = slot.some(awaitsNode) ? lastStopped(slot) : undefined
    const failures = attempts > 0 ? ended.filter(isFailure).slice(-attempts - 1) : []
    const evidence = [ours, slot.findLast(hasRun), ...failures]
    const isNeeded = (task: Task): boolean =>
      evidence.includes(task) || (task === last && needsCapacity(task))
    surplus.push(...ended.slice(0, ended.length - keep).filter(task => !isNeeded(task)))
  }
  return surplus
}

const hasRun = (task: Task | undefined): boolean => Boolean(task?.status?.runningAtMs)

function isCompletedJobTask({ spec }: Service, task: Task): boolean {
  return spec !== null && isJob(spec) && hasCompleted(task)
}

function bySlot(tasks: readonly Task[]): ReadonlyMap<string, Task[]> {
  const kept = tasks.filter(task => task.desiredState < TaskState.REMOVE).sort(byAge)
  return Map.groupBy(kept, task => (task.slot === 0 ? task.nodeId : String(task.slot)))
}

/**
 * Maximum number of changes per transaction. It can be high because most changes are deletions of
 * about 60 bytes.
 */
const CHANGES_MAX = 500
const DEBOUNCE_MS = 50

/** Runs `reap` for services whose tasks have exited or been stopped. */
export function reaper(deps: LoopDeps): LeaderLoop {
  const { clock, registry } = deps
  const dirty = new Set<string>()
  /** The services with stopped tasks. In the others, a task that starts makes none obsolete. */
  const withHistory = new Set<string>()
  /**
   * The specs of removed services. They are retained until the tasks have been stopped, because
   * they determine how long to drain connections.
   */
  const lastSpecs = new Map<string, ServiceSpec | null>()

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'service' && !change.after && change.before) {
      dirty.add(change.before.id)
      lastSpecs.set(change.before.id, change.before.spec)
    } else if (change.kind === 'service' && change.before?.watch && !change.after?.watch)
      dirty.add(change.before.id)
    else if (change.kind === 'node' && !change.after) loop.reset()
    else if (
      change.kind === 'task' &&
      change.after &&
      mayBeReaped(change.before, change.after, withHistory.has(change.after.serviceId))
    )
      dirty.add(change.after.serviceId)
    else if (change.kind === 'cluster') loop.reset()
    else return false
    return true
  }

  const work: WriteWork<string, Reaped> = {
    subject: id => ({ kind: 'service', id }),
    maxChanges: CHANGES_MAX,
    change: (tx, id, load) => {
      if (tx.get('service', id) && tx.tasksOfService(id).some(isStopped)) withHistory.add(id)
      else withHistory.delete(id)
      return reapService(tx, id, clock.now(), lastSpecs.get(id), load)
    },
  }

  const pass = async (writer: LoopWriter): Promise<undefined> => {
    await writer.drain(dirty, work, (id, { isComplete, deleted }) => {
      if (isComplete) lastSpecs.delete(id)
      else dirty.add(id)
      if (deleted > 0) incrementCounter(registry, 'skein_tasks_reaped_total', {}, deleted)
    })
    if (dirty.size > 0) loop.trigger()
  }

  const loop = new Reconciler(deps, {
    name: 'reaper',
    debounceMs: DEBOUNCE_MS,
    notice,
    scan: tx => {
      for (const task of tx.list('task')) dirty.add(task.serviceId)
    },
    pass,
  })
  return loop
}

function mayBeReaped(before: Task | undefined, task: Task, hasHistory: boolean): boolean {
  const endsHold = before && awaitsNode(before) && !awaitsNode(task) && needsCapacity(task)
  const hasStarted = hasRun(task) && !hasRun(before) && hasHistory
  return !isDesired(task) || isStopped(task) || endsHold === true || hasStarted
}

interface Reaped {
  readonly deleted: number
  readonly isComplete: boolean
}

/**
 * Reaps a service's tasks, writing as much as fits into the transaction. Tasks of standalone
 * containers have no service, and the only action taken on them here is deletion.
 */
function reapService(
  tx: Tx,
  serviceId: string,
  nowMs: number,
  lastSpec: ServiceSpec | null = null,
  load: TransactionSize,
): Reaped {
  const nodes = nodesById(tx)
  const reaping =
    serviceId === ''
      ? { remove: [], delete: deletableStandaloneTasks(tx, nodes) }
      : reap({
          service: tx.get('service', serviceId),
          tasks: tx.tasksOfService(serviceId),
          nodes,
          historyLimit: tx.list('cluster')[0]?.spec?.taskHistoryLimit ?? 5,
          nowMs,
          lastSpec,
        })
  for (const task of reaping.remove) {
    if (load.isFull) return { deleted: 0, isComplete: false }
    tx.update('task', task)
  }
  let deleted = 0
  for (const { id } of reaping.delete) {
    if (load.isFull) return { deleted, isComplete: false }
    tx.delete('task', id)
    deleted += 1
  }
  return { deleted, isComplete: true }
}

function deletableStandaloneTasks(tx: Tx, nodes: ReadonlyMap<string, Node>): readonly Task[] {
  return tx
    .list('task')
    .filter(t => t.serviceId === '' && t.desiredState >= TaskState.REMOVE && isGone(t, nodes))
}
