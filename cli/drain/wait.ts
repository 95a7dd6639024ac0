// Waits until a drained node has no tasks.
import type { Task } from '../../proto/index.ts'
import { occupyingTasks } from '../../services/node/drain.ts'
import { shutdownDelayText } from '../../services/task/shutdown.ts'
import { isStandalone, isDesired, taskName } from '../../services/task/task.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure } from '../failure.ts'
import { elapsedText } from '../output/ago.ts'
import { type Display, canRedraw } from '../output/progress.ts'
import { currentTasks } from '../wait/current.ts'
import { poll, type Polling, waitLimitMs } from '../wait/poll.ts'
import { blockingReason } from './plan.ts'

const POLL_MS = 500
/** A replacement is briefly unschedulable before the managers start to move its data. */
const QUIET_MS = 2_000
/**
 * How long a non-interactive drain may make no progress before the command fails. Without a
 * terminal, no user is present to free up capacity.
 */
const STUCK_MS = 15_000

export interface DrainedNode {
  readonly id: string
  readonly name: string
  /**
   * The name or ID exactly as the user typed it. Suggested commands use it because node names may
   * not be unique.
   */
  readonly reference: string
}

interface Remaining {
  readonly task: Task
  /**
   * The reason why the replacement task is not running. Empty while the replacement is starting.
   */
  readonly reason: string
}

/**
 * Waits until the node has no service tasks. The drain continues even if the wait fails.
 * @throws Failure on timeout, on Ctrl-C, or if there is no terminal and no replacement task can be
 * scheduled
 */
export async function waitUntilDrained(
  context: CommandContext,
  api: Api,
  display: Display,
  node: DrainedNode,
  timeoutMs: number | undefined,
): Promise<void> {
  const { name, reference } = node
  const next = [
    `skein node ps ${reference}`,
    `skein node update --availability active ${reference}`,
  ]
  let left: readonly Remaining[] = []
  let [total, stuckSinceMs, isStuck] = [0, 0, false]
  const notEmpty = (passedMs: number): Failure => {
    const count = left.length === 1 ? '1 task is' : `${left.length} tasks are`
    return new Failure(
      `${count} still on ${name} after ${elapsedText(passedMs)}; the drain continues`,
      {
        exit: isStuck ? Exit.UNPLACEABLE : Exit.TIMEOUT,
        why: left
          .slice(0, 5)
          .map(({ task, reason }) => `${taskName(task)}: ${reason || delayText(task)}`),
        next,
      },
    )
  }
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: waitLimitMs(context, timeoutMs),
    timedOut: notEmpty,
    continues: `${name} is still being drained`,
    next,
    check(passedMs) {
      if (left.some(({ reason }) => reason === '')) stuckSinceMs = passedMs
      isStuck = left.length > 0 && passedMs - stuckSinceMs >= STUCK_MS
      if (isStuck && !canRedraw(context)) throw notEmpty(passedMs)
    },
  }
  const quietUntilMs = context.clock.monotonic() + QUIET_MS
  await poll(context, polling, async () => {
    left = await remainingTasks(api, node.id)
    if (left.length === 0) return true
    total = Math.max(total, left.length)
    const isQuiet = context.clock.monotonic() < quietUntilMs
    const shown = left.map(each => (isQuiet ? { ...each, reason: '' } : each))
    display.show(node.id, progressOf(name, shown, total))
    return undefined
  })
}

async function remainingTasks(api: Api, nodeId: string): Promise<readonly Remaining[]> {
  const { tasks } = await api.control.listTasks({ nodeId })
  const there = occupyingTasks(tasks).filter(task => !isStandalone(task))
  if (there.length === 0) return awaitingData(api, nodeId)
  const ids = new Set(there.filter(isDesired).map(task => task.serviceId))
  const siblings = await currentTasks(api, ids)
  return there.map(task => ({
    task,
    reason: blockingReason(task, siblings.get(task.serviceId) ?? []),
  }))
}

/** Returns the tasks that still need data from the node, although their predecessors have stopped. */
async function awaitingData({ control }: Api, nodeId: string): Promise<readonly Remaining[]> {
  const { volumes } = await control.listVolumes({})
  const moves = volumes.flatMap(({ move }) => (move?.fromNodeId === nodeId ? move.id : []))
  const isWaiting = ({ nodeId: assigned, storage, awaitsMove }: Task): boolean =>
    assigned === '' ? storage?.awaitsDataFrom === nodeId : moves.includes(awaitsMove)
  const { tasks } = await control.listTasks({})
  return tasks
    .filter(task => isDesired(task) && isWaiting(task))
    .map(task => ({ task, reason: blockingReason(task, []) }))
}

function progressOf(name: string, left: readonly Remaining[], total: number) {
  return {
    name,
    running: total - left.length,
    wanted: total,
    note: 'draining',
    lines: left.map(({ task, reason }) => ({
      name: taskName(task),
      text: reason === '' ? transitionText(task) : `cannot move: ${reason}`,
      mark: reason === '' ? ('busy' as const) : ('bad' as const),
    })),
  }
}

function delayText(task: Task): string {
  if (isDesired(task)) return 'still moving'
  return ['still stopping', shutdownDelayText(task)].filter(Boolean).join('; ')
}

function transitionText(task: Task): string {
  return isDesired(task) ? 'moving' : shutdownDelayText(task) || 'stopping'
}
