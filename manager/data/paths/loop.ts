// Checks which nodes have the host paths that tasks need (a survey), and deletes path records that
// are no longer needed.
import {
  type HostPath,
  type Node,
  type PathCopy,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { pathsOfContainer, pathsOfService, pathsOfTask } from '../../../services/data/selections.ts'
import type { BoundPath } from '../../../services/data/host-path.ts'
import { isAgentUp, isReady } from '../../../services/node/node.ts'
import {
  appliedAtMs,
  createdAtMs,
  holdsResources,
  isDesired,
  observedState,
} from '../../../services/task/task.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { NodeLoopDeps } from '../volumes/node-orders.ts'
import { copiesLeftAsEmpty, isSurveyCurrent } from './placement.ts'
import { surveyPaths } from './survey.ts'
import { applySurvey, isIdle } from './surveyed.ts'
import { formerWriters, type WriterContext } from './writers.ts'
import { awaitsResponse } from './unchecked.ts'

/** Interval between checks of all host paths that are in use. */
const PERIOD_MS = 600_000
/**
 * Nodes that connect within this interval are batched, so that all host paths are checked only
 * once.
 */
const PAUSE_MS = 10_000
/**
 * A pending task's host paths are checked again after an interval of one tenth of the task's age,
 * clamped to these limits.
 */
const RETRY_MIN_MS = 2_000
const RETRY_MAX_MS = 60_000
/** How long a task waits for unresponsive nodes, unless it would create the path. */
const SURVEY_TIMEOUT_MS = 30_000
/**
 * Maximum number of unused path records to retain. They are retained so that a redeployed stack can
 * find its data.
 */
const IDLE_MAX = 1_000

export function pathSurveyor(deps: NodeLoopDeps): LeaderLoop {
  const { store, clock } = deps
  /** Host paths to check on the nodes in the next iteration of the loop. */
  const due = new Set<string>()
  /**
   * Maps the ID of each unassigned task that mounts host paths to the time when it was last
   * checked.
   */
  const waiting = new Map<string, number>()
  /**
   * The time at which the next check of all host paths is due, and the time of the last such check,
   * in Unix milliseconds.
   */
  let [allDueAtMs, allDoneAtMs] = [0, 0]

  /** The monotonic time of each waiting task's first check. Its creation time may be wrong. */
  let firstChecks = new Map<string, number>()

  const noticeTask = (before: Task | undefined, after: Task | undefined): boolean => {
    if (!after || !isUnplaced(after)) waiting.delete(before?.id ?? '')
    if (!after) return false
    // Check the host paths again, to record that the task's node has created them.
    if (hasStarted(after) && !(before && hasStarted(before)) && after.newPaths.length > 0) {
      for (const path of after.newPaths) due.add(path)
      return true
    }
    // A successor may be waiting for a check that follows this task's last write.
    if (waiting.size > 0 && before && holdsResources(before) && !holdsResources(after)) {
      for (const { path } of pathsOfTask(after)) due.add(path)
      return due.size > 0
    }
    if (before || pathsOfTask(after).length === 0) return false
    for (const path of store.view(tx => outdatedFor(tx, after))) due.add(path)
    if (isUnplaced(after)) waiting.set(after.id, clock.now())
    return true
  }

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'task') return noticeTask(change.before, change.after)
    const released = releasedBy(change)
    for (const { path } of released) due.add(path)
    if (released.length > 0) return true
    if (change.kind !== 'node') return false
    const hasConnected = isAgentUp(change.after) && !isAgentUp(change.before)
    if (change.after && !hasConnected) return false
    allDueAtMs = Math.min(allDueAtMs, allDoneAtMs + PAUSE_MS)
    return true
  }

  const retryAtMs = (task: Task, lastMs: number): number =>
    lastMs + Math.min(RETRY_MAX_MS, Math.max(RETRY_MIN_MS, (lastMs - createdAtMs(task)) / 10))

  /**
   * Returns the pending tasks. For each task that is due for a retry, also queues a check of its
   * host paths on the nodes.
   */
  const waitingTasks = (tx: ReadTx): readonly Task[] =>
    [...waiting].flatMap(([id, lastMs]) => {
      const task = tx.get('task', id)
      if (!task) return []
      if (retryAtMs(task, lastMs) > clock.now() && lastMs <= clock.now()) return task
      waiting.set(id, clock.now())
      for (const { path } of pathsOfTask(task)) due.add(path)
      return task
    })

  /**
   * Queues all host paths that are in use to be checked on the nodes.
   * @returns the unused path records that exceed the retention limit
   */
  const examineAll = (tx: ReadTx): readonly HostPath[] => {
    waiting.clear()
    for (const task of tx.list('task')) {
      const paths = pathsOfTask(task)
      for (const { path } of paths) due.add(path)
      if (paths.length > 0 && isUnplaced(task)) waiting.set(task.id, clock.now())
    }
    const unused = tx.list('path').filter(({ id }) => !due.has(id))
    for (const record of unused) if (!isIdle(record)) due.add(record.id)
    return surplus(unused.filter(isIdle))
  }

  const survey = async (writer: LoopWriter, tasks: readonly Task[]): Promise<void> => {
    const paths = [...due]
    due.clear()
    const writers = new Map(
      store.view(tx => tasks.map(task => [task, writerNodes(tx, task)] as const)),
    )
    // The result may miss any write after this moment.
    const startedAtMs = clock.now()
    const surveying = surveyPaths(deps, paths)
    const result = await loop.untilStopped(surveying)
    const times = new Map<string, number>()
    const nowMs = clock.monotonic()
    firstChecks = new Map(tasks.map(({ id }) => [id, firstChecks.get(id) ?? nowMs]))
    const waitedMs = (task: Task): number =>
      Math.max(clock.now() - createdAtMs(task), nowMs - (firstChecks.get(task.id) ?? nowMs))
    // A ready node reports when its writer has stopped, however long that takes.
    const isFinal = (task: Task, nodes: readonly Node[]): boolean =>
      (result.isComplete && nodes.length === 0) ||
      (waitedMs(task) >= SURVEY_TIMEOUT_MS && !nodes.some(isReady))
    for (const [task, nodes] of writers)
      if (isFinal(task, nodes))
        for (const path of store.view(tx => outdatedFor(tx, task))) {
          if (store.view(tx => awaitsResponse(tx, task, path, result))) continue
          const atMs = store.view(tx => requiredAtMs(tx, task, path))
          times.set(path, Math.max(times.get(path) ?? 0, startedAtMs, atMs))
        }
    await writer.all(paths, {
      subject: id => ({ kind: 'path', id }),
      change: (tx, path) => applySurvey(tx, path, result, times.get(path) ?? 0),
    })
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const isAllDue = allDueAtMs <= clock.now()
    if (isAllDue) [allDueAtMs, allDoneAtMs] = [Infinity, clock.now()]
    const dropped = isAllDue ? store.view(examineAll) : []
    await writer.all(dropped, {
      subject: ({ id }) => ({ kind: 'path', id }),
      change: (tx, { id, meta }) => {
        if (tx.get('path', id)?.meta?.version === meta?.version) tx.delete('path', id)
      },
    })
    const tasks = store.view(waitingTasks)
    if (due.size > 0) await survey(writer, tasks)
    const next = tasks.map(task => retryAtMs(task, waiting.get(task.id) ?? Infinity))
    const first = next.reduce((a, b) => Math.min(a, b), allDueAtMs)
    return first === Infinity ? undefined : first
  }

  const loop = new Reconciler(deps, {
    name: 'paths',
    notice,
    reset: () => {
      allDueAtMs = 0
    },
    pass,
    resyncMs: PERIOD_MS,
  })
  return loop
}

/**
 * Returns the host paths whose records still list a removed service or container as one of their
 * users.
 */
function releasedBy({ kind, before, after }: StoreChange): readonly BoundPath[] {
  if (after || !before) return []
  if (kind === 'service') return pathsOfService(before.spec)
  if (kind !== 'container' || !before.spec) return []
  return pathsOfContainer(before.spec.engineConfig).filter(({ writes }) => writes)
}

/**
 * Returns the task's host paths that must be checked on the nodes again before the task can be
 * scheduled.
 */
function outdatedFor(tx: ReadTx, task: Task): readonly string[] {
  const isOutdated = (path: string): boolean =>
    !isSurveyCurrent(
      task,
      tx.get('path', path)?.surveyedAtMs ?? 0,
      leftBy(tx, task, path),
      contextOf(tx),
    )
  return pathsOfTask(task)
    .map(({ path }) => path)
    .filter(isOutdated)
}

function leftBy(tx: ReadTx, task: Task, path: string): readonly PathCopy[] {
  const copies = tx.get('path', path)?.copies ?? []
  return copiesLeftAsEmpty(task, copies, contextOf(tx))
}

function contextOf(tx: ReadTx): WriterContext {
  return { node: id => tx.get('node', id), tasksOnNode: id => tx.tasksOnNode(id) }
}

/** Returns the earliest check time that satisfies the task, even if the clock has been set back. */
function requiredAtMs(tx: ReadTx, task: Task, path: string): number {
  const writers = formerWriters(task, leftBy(tx, task, path), contextOf(tx))
  return Math.max(createdAtMs(task), ...writers.map(appliedAtMs))
}

/**
 * Returns the nodes on which a task that is stopping, or has to stop before `task` starts, may
 * still write to an empty directory that `task` leaves behind.
 */
function writerNodes(tx: ReadTx, task: Task): readonly Node[] {
  return pathsOfTask(task)
    .flatMap(({ path }) => formerWriters(task, leftBy(tx, task, path), contextOf(tx)))
    .filter(holdsResources)
    .flatMap(({ nodeId }) => tx.get('node', nodeId) ?? [])
}

/**
 * Returns the unused host path records to delete. Records that no stack refers to are chosen first,
 * starting with the oldest.
 */
function surplus(idle: readonly HostPath[]): readonly HostPath[] {
  const rank = ({ copies }: HostPath): number =>
    Number(copies.some(copy => copy.projectPaths.length > 0 || copy.outdatedFor || copy.fileDigest))
  return idle
    .toSorted((a, b) => rank(b) - rank(a) || (b.meta?.version ?? 0) - (a.meta?.version ?? 0))
    .slice(IDLE_MAX)
}

const isUnplaced = (task: Task): boolean =>
  isDesired(task) && observedState(task) < TaskState.ASSIGNED
const hasStarted = (task: Task): boolean => observedState(task) >= TaskState.RUNNING
