// Decides what the agent can report about a task while the engine does not respond. A container
// that is still running is left alone.
import { type ContainerStatus, type Task, TaskState } from '../../proto/index.ts'
import { hasExclusiveVolume } from '../../services/data/fencing.ts'
import {
  hasProcess,
  diedWithoutEngine,
  isDesired,
  isRestartedByEngine,
  isStandalone,
  isTerminal,
  observedState,
  isJobTask,
} from '../../services/task/task.ts'
import type { Executor, Observation } from '../executor/types.ts'
import type { NewStatus } from './step.ts'
import type { TaskManager } from './task-manager.ts'

const DIED = 'the container exited while Docker Engine was not responding; exit code unknown'
/** The engine records the same code for a container whose exit it has missed. */
const UNKNOWN_EXIT_CODE = 255

export interface ManagedTask {
  readonly task: Task
  readonly seen: Observation
  /** Whether an earlier agent process had the task, and may have started it without a record. */
  readonly isRestored: boolean
  /** The container as the managers know it, if a power cut lost the agent's own record. */
  readonly reported?: ContainerStatus | undefined
  /** See TaskManager.worksOn. */
  readonly worksOn?: boolean
}

interface Entry extends Pick<ManagedTask, 'isRestored' | 'reported'> {
  readonly manager: TaskManager
}

/**
 * Whether the kernel shows that a container has exited. Jobs are ignored, because their exit code
 * is worth waiting for.
 */
export async function hasVanishedContainer(
  executor: Pick<Executor, 'isGone'>,
  entries: Iterable<Entry>,
): Promise<boolean> {
  for (const entry of entries) {
    const { task } = entry.manager
    if (isDesired(task) && !isJobTask(task) && (await hasVanished(executor, managedTask(entry))))
      return true
  }
  return false
}

/** Reports the tasks that are known to have ended, although the engine cannot confirm it. */
export async function reportWithoutEngine(
  executor: Pick<Executor, 'isGone'>,
  entries: Iterable<Entry>,
): Promise<void> {
  for (const entry of entries) {
    const isGone = await hasVanished(executor, managedTask(entry))
    const status = statusWithoutEngine(managedTask(entry), isGone)
    if (!status) continue
    entry.manager.report(status)
    entry.manager.poke()
  }
}

function managedTask({ manager: { task, seen, worksOn }, ...entry }: Entry): ManagedTask {
  return { ...entry, task, seen, worksOn }
}

/** Whether the task's container was started, is not known to have ended, and has no process. */
async function hasVanished(
  executor: Pick<Executor, 'isGone'>,
  managed: ManagedTask,
): Promise<boolean> {
  const { task } = managed
  const container = containerOf(managed)
  if (!container || isTerminal(observedState(task))) return false
  // The engine may still act on a request to start a service task's container.
  const isExpected = isStandalone(task)
    ? hadProcess(managed) || !isDesired(task)
    : container.pid > 0
  return isExpected && executor.isGone(container)
}

/**
 * Returns the task's new status, or undefined if it stays as it is.
 * @param isGone the result of hasVanished()
 */
export function statusWithoutEngine(managed: ManagedTask, isGone: boolean): NewStatus | undefined {
  const { task, isRestored } = managed
  const state = observedState(task)
  if (isTerminal(state)) return undefined
  const last = containerOf(managed)
  const container = last && { ...last, pid: 0, health: '', state: task.engine ? 'exited' : '' }
  const ended = { container, ports: [], error: '', reason: '' } as const
  const shutdown = { ...ended, state: TaskState.SHUTDOWN, message: 'shutdown' }
  if (!isGone)
    return !isDesired(task) && state < TaskState.STARTING && !isRestored ? shutdown : undefined
  // A restored task may have an earlier state, which the managers would discard as stale.
  const interrupted = { state: TaskState.RUNNING, reason: 'engine-down' } as const
  // A job may have succeeded, so it is not repeated before the engine has returned its exit code.
  if (managed.worksOn && task.desiredState < TaskState.REMOVE)
    return diedWithoutEngine(task)
      ? undefined
      : { ...ended, ...interrupted, message: 'stopped', error: DIED }
  // The engine restarts such a container when it returns, so the volume must stay reserved.
  const staysReserved = isRestartedByEngine(task) && hasExclusiveVolume(task)
  if (!isDesired(task) && !staysReserved) return shutdown
  const died = {
    ...ended,
    container: container && { ...container, exitCode: UNKNOWN_EXIT_CODE },
    message: 'stopped',
    error: DIED,
  }
  if (!isStandalone(task)) return { ...died, state: TaskState.FAILED, reason: 'exit' }
  return hadProcess(managed) ? { ...died, ...interrupted } : undefined
}

/** Whether the latest record of a standalone container shows a process. */
function hadProcess({ task, reported }: ManagedTask): boolean {
  return hasProcess(task) || (observedState(task) < TaskState.RUNNING && (reported?.pid ?? 0) > 0)
}

function containerOf({ task, seen, reported }: ManagedTask): ContainerStatus | null {
  return seen.container ?? reported ?? task.status?.container ?? null
}
