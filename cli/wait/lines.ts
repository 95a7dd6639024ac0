// Formats the progress messages that are shown while waiting for a service. Contains no convergence
// logic.
import { type Service, type Task, TaskState } from '../../proto/index.ts'
import { hasCrashed } from '../../services/task/crash.ts'
import { ignoredErrorText } from '../../services/release/migrations.ts'
import { rolloutOf } from '../../services/release/rollout-record.ts'
import { reasonText } from '../../services/release/rollout-text.ts'
import { isRunnable, isTerminal, observedState, stateName } from '../../services/task/task.ts'
import { isPaused, isRollback, isUpdating } from '../../services/release/update.ts'
import type { NodeNameLookup } from '../model/lookup.ts'
import { earlyExits } from '../../services/task/early-exit.ts'
import { failureReason } from '../../services/release/failure-text.ts'
import { type SlotView, isUnplaceable } from './view.ts'
import { isExcusedFailure } from './watch.ts'
import { waitText } from '../../services/wait/wait.ts'
import { stopWait, updateWait } from '../../services/wait/stored.ts'

export type StatusMark = 'good' | 'busy' | 'bad' | 'wait'

export interface SlotProgressLine {
  /**
   * The slot name, such as `web.2`, or the service name if the line describes the whole service.
   */
  readonly name: string
  readonly text: string
  /**
   * The line's text without the node name. For a large service, lines are grouped and counted by
   * this value.
   */
  readonly group?: string
  readonly mark: StatusMark
  /** Whether the state is a normal step of a start or an update, which usually passes quickly. */
  readonly isPassing?: boolean
}

/** Describes what holds up the service as a whole, or returns an empty string. */
export function troubleOf(
  service: Service,
  tasks: readonly Task[],
  missing: readonly SlotView[],
): string {
  const { updateReason } = rolloutOf(service)
  const wait = updateWait(service) ?? tasks.map(stopWait).find(Boolean)
  if (isUpdating(service) && isRollback(service))
    return `rolling back: ${wait ? waitText(wait) : reasonText(updateReason)}`
  if (missing.length > 0 && service.blockedBy !== '') return service.blockedBy
  if (
    !isPaused(service) &&
    missing.some(slot => isExcusedFailure(service, slot.current.find(hasCrashed)))
  )
    return `retrying, because ${service.watch?.excusedBy || 'another service'} was down or had just started when the new tasks failed`
  return wait ? waitText(wait) : ''
}

/** Describes the normal course of an update or a job, or returns an empty string. */
export function stageOf(
  service: Service,
  missing: readonly SlotView[],
  slots: readonly SlotView[],
): string {
  const { updateReason } = rolloutOf(service)
  if (isUpdating(service))
    return missing.length > 0 ? reasonText(updateReason) : 'monitoring the new tasks'
  if (missing.length > 0 && service.spec?.mode === 'replicatedJob') {
    const active = slots.filter(slot => slot.current.some(isRunnable)).length
    return `completed; ${active} active (limit ${service.spec.replicatedJob.maxConcurrent})`
  }
  return ''
}

/** Describes the state of one slot, including the reason if it is failing. */
export function lineOf(service: Service, slot: SlotView, names: NodeNameLookup): SlotProgressLine {
  const [task] = slot.current
  if (slot.isSurplus)
    return { name: slot.name, text: 'to be removed', mark: 'wait', isPassing: true }
  if (task === undefined) {
    const old = slot.newest
    const text = old === undefined ? 'waiting' : `${stateName(observedState(old))} (old revision)`
    return { name: slot.name, text, mark: slot.isDone ? 'good' : 'wait', isPassing: !slot.isDone }
  }
  const state = observedState(task)
  const where = task.nodeId === '' ? '' : ` on ${names.of(task.nodeId)}`
  if (slot.isDone) {
    const done = slot.current.find(other => observedState(other) >= TaskState.RUNNING) ?? task
    const at = done.nodeId === '' ? '' : ` on ${names.of(done.nodeId)}`
    const ignored = ignoredErrorText(done)
    if (ignored !== '') return { name: slot.name, text: ignored, mark: 'bad' }
    return { name: slot.name, text: `${stateName(observedState(done))}${at}`, mark: 'good' }
  }
  const exits = earlyExits(slot.current)
  const failures = exits.length > 0 ? exits : slot.current.filter(hasCrashed)
  const [failed] = failures
  const count = failures.length
  const before =
    failed === undefined || failed === task
      ? ''
      : ` · previous failure: ${failureReason(failed)}${count > 1 ? `, ${count} times` : ''}`
  const line = (detail: string, mark: StatusMark): SlotProgressLine => ({
    name: slot.name,
    text: `${stateName(state)}${where}${detail}`,
    group: `${stateName(state)}${detail}`,
    mark,
    isPassing: mark === 'busy',
  })
  // A task that was stopped on request, as for a restore, has not failed.
  if (state === TaskState.SHUTDOWN && !task.status?.error && failed === undefined)
    return line('', 'busy')
  if (isTerminal(state)) return line(`: ${failureReason(task)}`, 'bad')
  if (names.isLost(task.nodeId)) {
    return { name: slot.name, text: `lost: node ${names.of(task.nodeId)} is down`, mark: 'bad' }
  }
  const error = isUnplaceable(service, slot)
    ? (task.status?.error ?? '') || task.explanation?.summary || service.blockedBy
    : (task.status?.error ?? '')
  const reason = error === '' ? '' : `: ${error}`
  return line(reason + before, failed === undefined && error === '' ? 'busy' : 'bad')
}
