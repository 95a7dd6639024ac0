import { type Task, TaskState } from '../../proto/index.ts'
import { formatDuration } from '../resource/parse.ts'
import { lackedData } from '../data/missing-data.ts'
import { isIgnoredFailure, hasCompleted, isRunnable, observedState } from './task.ts'
import { errorLine } from '../logs/crash-output.ts'

// Crash loop backoff: a task that fails repeatedly is restarted with increasing delays. Swarm
// restarts such a task every five seconds indefinitely (moby issues 24082, 32158). The backoff is
// modeled on Kubernetes (10 s, doubling up to 5 min, reset after a stable run).

/** Maximum delay between restarts, unless the restart policy specifies a longer delay. */
export const RESTART_DELAY_MAX_MS = 5 * 60_000
/** A task that runs for this long is no longer in a crash loop, and its failure count is reset. */
export const STABLE_RUN_MS = RESTART_DELAY_MAX_MS
/** Initial crash loop delay if the restart policy does not specify a delay. */
const LEAST_DELAY_MS = 500
const JITTER = 0.1
/** Number of consecutive failures after which a task is considered to be in a crash loop. */
export const LOOP_FROM = 2

/** Whether the task failed or was rejected, as opposed to being stopped or ignored. */
export function hasCrashed(task: Task): boolean {
  const state = observedState(task)
  return (state === TaskState.FAILED && !isIgnoredFailure(task)) || state === TaskState.REJECTED
}

/** Whether the task was killed because others had used up its node's memory. */
export function isShortageVictim({ status }: Task): boolean {
  return status?.reason === 'node-memory'
}

/**
 * Returns the number of consecutive failures that the replacement for `task` inherits, including
 * the failure of `task` itself. The count is reset if the task exited with code 0, or ran for
 * STABLE_RUN_MS and is not a migration. It is unchanged if the task was stopped or its node was
 * lost.
 */
export function crashesAfter(task: Task, endedAtMs: number): number {
  if (hasCompleted(task)) return 0
  if (!hasCrashed(task) || lackedData(task)) return task.crashCount
  const ranAtMs = task.status?.runningAtMs ?? 0
  const isCalm = !task.isMigration && ranAtMs > 0 && endedAtMs - ranAtMs >= STABLE_RUN_MS
  return (isCalm ? 0 : task.crashCount) + 1
}

/**
 * The restart delay after `crashes` consecutive failures: the policy's delay, doubled for each
 * additional failure up to five minutes. Every delay after the first has 10% jitter, so that
 * services that fail together do not restart together. If the policy sets a maximum number of
 * attempts, restarts are already bounded and the delay does not grow.
 * @param seed any random string; the same seed yields the same delay, so repeating a decision gives
 * the same result
 */
export function restartDelayMs(
  policy: { readonly delayMs: number; readonly maxAttempts: number } | null | undefined,
  crashes: number,
  seed: string,
): number {
  const delayMs = policy?.delayMs ?? 0
  if (crashes < LOOP_FROM || (policy?.maxAttempts ?? 0) > 0) return delayMs
  const grown = Math.max(delayMs, LEAST_DELAY_MS) * 2 ** Math.min(crashes - 1, 30)
  const jittered = grown * (1 - JITTER + 2 * JITTER * fraction(seed))
  return Math.round(Math.min(jittered, Math.max(delayMs, RESTART_DELAY_MAX_MS)))
}

/**
 * Whether the task is the next attempt in a crash loop: its predecessors failed and it is not
 * running yet.
 */
export function isCrashLooping(task: Task): boolean {
  return isRunnable(task) && observedState(task) < TaskState.RUNNING && task.crashCount >= LOOP_FROM
}

/**
 * Describes a task that is waiting to be restarted, e.g. `CrashLoop, 7 restarts, next in 2m40s:
 * exit 1: no such table`. Returns undefined for any other task.
 * @param siblings the service's tasks, including the task that failed
 * @param nowMs wall time, Unix ms
 */
export function crashLoopText(
  task: Task,
  siblings: readonly Task[],
  nowMs: number,
): string | undefined {
  if (!isCrashLooping(task) || task.startAfterMs <= nowMs) return undefined
  const leftMs = Math.ceil((task.startAfterMs - nowMs) / 1_000) * 1_000
  const head = `CrashLoop, ${task.crashCount} restarts, next in ${formatDuration(leftMs)}`
  const failed = siblings
    .filter(
      other =>
        hasCrashed(other) &&
        other.serviceId === task.serviceId &&
        other.slot === task.slot &&
        (task.slot !== 0 || other.nodeId === task.nodeId) &&
        other.createdOrder < task.createdOrder,
    )
    .toSorted((a, b) => b.createdOrder - a.createdOrder)[0]
  return failed === undefined ? head : `${head}: ${crashText(failed)}`
}

/**
 * Describes why a task failed: `exit 1: no such table`, `out of memory`, or the engine's error
 * message.
 */
export function crashText(task: Task): string {
  const container = task.status?.container
  const last = errorLine(container?.lastLogLines ?? [])
  const code = container?.exitCode ?? 0
  const what = container?.oomKilled
    ? `${isShortageVictim(task) ? 'its node ran ' : ''}out of memory`
    : code !== 0
      ? `exit ${code}`
      : task.status?.error || task.status?.message || 'failed'
  return last === '' || code === 0 ? what : `${what}: ${last}`
}

/** Hashes the string to a number in [0, 1) with FNV-1a. */
function fraction(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++)
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193) >>> 0
  return hash / 2 ** 32
}
