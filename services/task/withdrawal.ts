// Graceful shutdown of a task: remove its endpoints from every node's table, wait for the nodes to
// acknowledge, wait for connections to drain, then send the stop signal. Every planned stop follows
// this sequence, which manager/gate/stop.ts begins.
import { type Task, TaskState } from '../../proto/index.ts'
import { isServing } from './task.ts'
import { wasStoppedFirst } from './stop-cause.ts'

/**
 * How long a task's shutdown is delayed if the only missing acknowledgements are from disconnected
 * nodes. Such nodes still use their old endpoint tables and may never reconnect.
 */
export const TABLE_LIMIT_MS = 5_000
/**
 * Maximum time that a task's shutdown waits for connected nodes to apply the new endpoint table. A
 * busy node keeps sending requests to the old task until it does so. After this timeout, the node
 * is considered faulty and no longer delays the shutdown.
 */
export const SLOW_TABLE_LIMIT_MS = 30_000

/** A node that may still send new connections to a task. */
export interface TrafficSource {
  /** The node's name, for use in messages. */
  readonly name: string
  /**
   * Whether the node's agent is connected to a manager, and can therefore be expected to
   * acknowledge the endpoint withdrawal.
   */
  readonly isConnected: boolean
}

/** Whether the task has been told to stop, but still works and has not been replaced yet. */
export function isFallbackTask(task: Task): boolean {
  return (
    task.leaving?.fallback === true && task.desiredState === TaskState.SHUTDOWN && isServing(task)
  )
}

/**
 * Releases the delayed stop signal of a task once no node sends traffic to the task, the timeout
 * has expired, or the task's node is lost and the drain wait is over. Returns undefined if the
 * shutdown must still be delayed.
 * @param senders nodes that may still send traffic to the task
 */
export function completeWithdrawal(
  task: Task,
  senders: readonly TrafficSource[],
  isLost: boolean,
  nowMs: number,
): Task | undefined {
  const { leaving } = task
  if (leaving === null || leaving.withdrawnAtMs !== 0) return undefined
  if (isLost && nowMs < lostDrainEndMs(task)) return undefined
  if (isLost)
    return { ...task, leaving: { ...leaving, withdrawnAtMs: nowMs, waitMs: 0, unacknowledged: '' } }
  if (senders.length > 0 && nowMs < ackDeadlineMs(task, senders)) return undefined
  const unacknowledged = senders.map(({ name }) => name).join(', ')
  return { ...task, leaving: { ...leaving, withdrawnAtMs: nowMs, unacknowledged } }
}

/**
 * When a stopping task on a lost node leaves the endpoint tables, in Unix ms. No agent times its
 * drain wait, and a task that excludes its replacement is not drained.
 */
export function lostDrainEndMs(task: Task): number {
  const { leaving } = task
  return leaving && !wasStoppedFirst(task) ? leaving.sinceMs + leaving.waitMs : 0
}

/** The deadline by which `senders` must acknowledge the endpoint withdrawal, in Unix ms. */
export function ackDeadlineMs({ leaving }: Task, senders: readonly TrafficSource[]): number {
  const limitMs = senders.some(sender => sender.isConnected) ? SLOW_TABLE_LIMIT_MS : TABLE_LIMIT_MS
  return (leaving?.sinceMs ?? 0) + limitMs
}

/**
 * The latest time at which the task's agent sends the stop signal, in Unix ms. 0 means immediately.
 */
export function stopDeadlineMs(task: Task): number {
  const { leaving } = task
  if (leaving === null) return 0
  return (leaving.withdrawnAtMs || leaving.sinceMs + SLOW_TABLE_LIMIT_MS) + leaving.waitMs
}
