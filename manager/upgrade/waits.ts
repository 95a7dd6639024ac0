// Waits, as releases before 0.6 stored them.
import {
  RolloutCode,
  type RolloutReason,
  type Service,
  type Task,
  TaskState,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isRollback, isUpdating } from '../../services/release/update.ts'
import { isReachedOnlyByName, UNDECLARED_PORTS_MS } from '../../services/task/listening.ts'
import { observedState } from '../../services/task/task.ts'
import { KEEPS_SERVING } from '../../services/wait/reasons.ts'
import { waitOf } from '../../services/wait/wait.ts'
import type { OldShape } from './old-shape.ts'

/** These four shapes have a wait's text without its record. */
export const STOP_WAIT_AS_TEXT: OldShape<'task'> = {
  kind: 'task',
  matches: ({ groupWait, wait }) => Boolean(groupWait) && !wait,
  convert: task => ({ ...task, wait: waitWithText(task.serviceName, task.groupWait ?? '') }),
}

export const MOVE_WAIT_AS_TEXT: OldShape<'volume'> = {
  kind: 'volume',
  matches: ({ move }) => Boolean(move?.groupWait && !move.wait),
  convert(volume) {
    const { move } = volume
    const wait = waitWithText(nameOf(volume), move?.groupWait ?? '')
    return { ...volume, move: move && { ...move, wait } }
  },
}

export const UPDATE_WAIT_AS_TEXT: OldShape<'service'> = {
  kind: 'service',
  matches: service => textOnlyReason(service) !== undefined,
  convert(service) {
    const [{ rollout }, reason] = [service, textOnlyReason(service)]
    if (!rollout || !reason) return service
    const updateReason = { ...reason, wait: waitWithText(nameOf(service), reason.detail) }
    return { ...service, rollout: { ...rollout, updateReason } }
  },
}

export const RETIREMENT_WAIT_AS_TEXT: OldShape<'service'> = {
  kind: 'service',
  matches: ({ retirement }) => Boolean(retirement?.waitsFor && !retirement.wait),
  convert(service) {
    const { retirement } = service
    if (!retirement) return service
    const facts = { subject: nameOf(service), detail: KEEPS_SERVING + retirement.waitsFor }
    // The wait keeps the override of a pruned service.
    const wait = { ...waitOf(WaitReason.WAIT_RETIREMENT, facts), reason: WaitReason.WAIT_OTHER }
    return { ...service, retirement: { ...retirement, wait } }
  },
}

/** Release 0.5 let undeclared ports delay a starting task for longer, and fail it. */
export const STRICT_PORT_WAIT: OldShape<'task'> = {
  kind: 'task',
  matches: task =>
    observedState(task) < TaskState.RUNNING && isReachedOnlyByName(task) && isStrict(task),
  convert(task) {
    const { portWait } = task
    if (!portWait?.inherited) return task
    const inherited = { ...portWait.inherited, failsAtLoopback: false, failsIfClosed: false }
    const limitMs = Math.min(portWait.limitMs, UNDECLARED_PORTS_MS)
    return { ...task, portWait: { ...portWait, limitMs, inherited } }
  },
}

function waitWithText(subject: string, detail: string): Wait {
  return waitOf(WaitReason.WAIT_OTHER, { subject, detail })
}

function textOnlyReason(service: Service): RolloutReason | undefined {
  const reason = service.rollout?.updateReason
  if (reason?.code !== RolloutCode.REASON_TEXT || reason.detail === '' || reason.wait)
    return undefined
  return isUpdating(service) && !isRollback(service) ? reason : undefined
}

function isStrict({ portWait }: Task): boolean {
  if (!portWait?.inherited) return false
  const { failsAtLoopback, failsIfClosed } = portWait.inherited
  return Boolean(failsAtLoopback || failsIfClosed) || portWait.limitMs > UNDECLARED_PORTS_MS
}
