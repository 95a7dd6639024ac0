// Replacements that make no progress, although the new task has a node.
import { type Task, TaskState } from '../../proto/index.ts'
import { crashText, hasCrashed } from '../model/crash.ts'
import { stopDeadlineMs } from '../model/task-withdrawal.ts'
import {
  createdAtMs,
  holdsResources,
  isDesired,
  isRunnable,
  observedState,
  taskName,
} from '../model/task.ts'

const STALL_MS = 20_000

/**
 * Returns why a slot's new task cannot take over, or undefined if nothing is wrong yet.
 * @param slot oldest first
 */
export function stalledReplacement(slot: readonly Task[], nowMs: number): string | undefined {
  const next = slot.findLast(isDesired)
  const old = slot.find(task => task !== next && holdsResources(task))
  if (!next || !old) return undefined
  const name = taskName(old)
  if (isRunnable(old) && hasCrashed(next))
    return `${name} keeps running, because its new task failed: ${crashText(next)}`
  if (isRunnable(old) && next.crashCount > old.crashCount && !next.status?.runningAtMs)
    return `${name} keeps running, because its new task failed and is being tried again`
  if (!holdsResources(next) || nowMs - createdAtMs(next) < STALL_MS) return undefined
  if (observedState(next) < TaskState.READY && next.status?.error)
    return `the new task of ${name} cannot be prepared: ${next.status.error}`
  if (isDesired(old) || next.desiredState !== TaskState.READY) return undefined
  const signalledMs = Math.max(stopDeadlineMs(old), createdAtMs(next))
  if (nowMs < signalledMs + (old.spec?.container?.stopGraceMs ?? 0) + STALL_MS) return undefined
  const cause = old.status?.error || 'its node has not reported that it has stopped'
  return `the new task of ${name} is waiting for the old one: ${cause}`
}
