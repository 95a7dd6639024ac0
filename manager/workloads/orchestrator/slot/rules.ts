// The ordered table that decides what happens to each desired task of a slot.
// @see docs/design/replacement.md#the-decision
import {
  RestartCondition,
  type Task,
  TaskState,
  type Wait,
  WaitReason,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { keptVolumesOf, unusedVolumesOf } from '../../../../services/data/kept-volumes.ts'
import { exclusiveReason, overlapConflict } from '../../../../services/task/overlap.ts'
import { byAge, holdsResources, observedState } from '../../../../services/task/task.ts'
import { boundPortProblem } from '../../../../services/net/reserved-ports.ts'
import { isUpdate, passGate } from '../../../gate/handover.ts'
import type { PlannedStop } from '../../../gate/stop.ts'
import { onDrainedNode, onLostNode } from '../task-node.ts'
import { isExcluded } from '../global.ts'
import { isRunning, mayBeRunning } from '../slots.ts'
import { awaitsDaemon, daemonWait, migrationWait } from '../update/wait.ts'
import { violatesConstraints } from './cause.ts'
import { hasTakenData } from './local-data.ts'
import { isUnconfirmed, awaitsUnfencedWriter } from './lost-node.ts'
import { migrationDeadlineMs } from '../../../../services/release/migrations.ts'
import { isRunningMigration, isUndoneMigration } from './migration.ts'
import { awaitsRetry, hasFinished, isFreeAttempt } from './retry.ts'
import { fitsNowhere, fitsOnlyInstead } from './room.ts'
import type { SlotMember, SlotState } from './state.ts'
import { awaitGroup } from '../group-check.ts'
import { waitsForSlotData } from '../../../data/slot-data.ts'
import { sharesAllMounts } from '../../../../services/data/shared-data.ts'

export interface SlotStop extends PlannedStop {
  /** Set if the task is exchanged for one that shares its predecessor's room. */
  readonly lacksRoom?: true
}

/** Nothing is asking for the task to stop, so it is not waiting for anything. */
const KEEP = { keeps: true } as const

export type Verdict = SlotStop | Wait | typeof KEEP

/** Returns undefined if the row does not match. */
type Row = (member: SlotMember, state: SlotState) => Verdict | undefined

const ROWS: readonly Row[] = [
  undoneMigration,
  backoff,
  ended,
  overtaken,
  followsVolume,
  drainedMigration,
  notNeeded,
  noRoom,
  noData,
  current,
  notStarted,
  nowhereToGo,
  surplus,
  replaced,
]

export function verdictOf(member: SlotMember, state: SlotState): Verdict {
  for (const row of ROWS) {
    const verdict = row(member, state)
    if (verdict) return verdict
  }
  return KEEP
}

function undoneMigration(member: SlotMember, state: SlotState): Verdict | undefined {
  const { task, cause } = member
  if (!cause || !isUndoneMigration(state.draft, task)) return undefined
  if (!mayBeRunning(task)) return discard(member, state)
  return state.hasTurn || cause === 'lost' ? { cause } : undefined
}

function backoff({ task, cause }: SlotMember, state: SlotState): Verdict | undefined {
  return cause === 'exit' && awaitsRetry(state, task) ? KEEP : undefined
}

function ended({ task, cause }: SlotMember, state: SlotState): Verdict | undefined {
  // Attempts are counted from the history.
  const isCounted = (task.spec?.restart?.maxAttempts ?? 0) > 0
  if (cause === 'exit') return { cause, removes: isCounted && isFreeAttempt(state, task) }
  if (cause === 'joined' && !mayBeRunning(task) && state.members.some(isOtherThan(task)))
    return discard({ task, cause }, state)
  if (cause === 'joined')
    return { cause, stopFirst: 'the container whose namespaces it joins is stopping' }
  return cause === 'lost' && !state.draft.node(task.nodeId) ? { cause } : undefined
}

/** A newer task that must not overlap with this one has its data, or is allowed to start. */
function overtaken({ task, cause }: SlotMember, state: SlotState): Verdict | undefined {
  if (!mayBeRunning(task)) return undefined
  const isStaying = !cause || isUpdate({ cause, predecessor: task })
  for (const { task: next } of state.members) {
    if (byAge(task, next) >= 0) continue
    const hasData = hasTakenData(state.draft, task, next)
    if (!hasData && !mayBeRunning(next)) continue
    const keepsData = isStaying && !hasData
    // If a later spec has withdrawn the declaration under which both started, the gate decides.
    if (keepsData && sharesAllMounts(next.spec)) continue
    const conflict = overlapConflict(state.gate.spec, task, next, keepsData)
    if (!conflict) continue
    // A drain that discards the data is still a planned change.
    const isInevitable = cause !== 'drain' || mayBeRunning(next)
    return { cause: cause ?? 'lost', stopFirst: conflict.reason, because: next, isInevitable }
  }
  return undefined
}

/** The volume mover stops the one task and starts the other, once it has copied the data. */
function followsVolume({ task, cause }: SlotMember, { draft }: SlotState): Verdict | undefined {
  const isFollower = cause === 'move' ? task.move?.volumeMove : !cause && task.awaitsMove
  return isFollower ? (awaitGroup(draft, task) ?? KEEP) : undefined
}

/** A drain waits for a migration, and then stops it before another copy can start. */
function drainedMigration(
  { task, cause }: SlotMember,
  { draft, hasTurn }: SlotState,
): Verdict | undefined {
  if (
    hasTurn ||
    cause === 'lost' ||
    !onDrainedNode(draft, task) ||
    !isRunningMigration(draft, task)
  )
    return undefined
  if (draft.nowMs >= migrationDeadlineMs(task)) {
    const isFinal = task.spec?.restart?.condition === RestartCondition.NONE
    const stopFirst = isFinal ? undefined : 'a migration must run only once'
    return { cause: 'drain', stopFirst, isInevitable: true }
  }
  draft.due(migrationDeadlineMs(task))
  return migrationWait(draft, task, WaitReason.WAIT_DRAINED_MIGRATION)
}

/** The predecessor's node has returned, its drain or move was cancelled, or its work is done. */
function notNeeded(member: SlotMember, state: SlotState): Verdict | undefined {
  const { draft, predecessor, successor } = state
  if (member.task === successor && !isRunning(successor) && hasFinished(state))
    return { cause: 'surplus', removes: true }
  if (!predecessor || predecessor.cause || !successor || isRunning(successor)) return undefined
  if (member === predecessor) return KEEP
  if (member.task !== successor || overtaken(predecessor, state)) return undefined
  if (isUnconfirmed(draft, predecessor.task)) return KEEP
  return { ...discard(member, state), because: predecessor.task }
}

function noRoom({ task }: SlotMember, state: SlotState): Verdict | undefined {
  const { draft, gate, predecessor, successor } = state
  if (task !== successor || task.desiredState === TaskState.READY || holdsResources(task))
    return undefined
  if (!predecessor || !state.acceptsTasks) return undefined
  // Other moves are optional, and are cancelled instead.
  const mustLeave = predecessor.cause === 'update' || predecessor.task.displaced
  const lacksRoom =
    overlapConflict(gate.spec, predecessor.task, task, Boolean(mustLeave)) !== undefined ||
    (mustLeave && fitsOnlyInstead(draft, task, [predecessor.task]))
  return lacksRoom ? { cause: 'surplus', removes: true, lacksRoom } : undefined
}

/** The predecessor has reported anonymous volumes since the successor's container was planned. */
function noData(member: SlotMember, state: SlotState): Verdict | undefined {
  const { task } = member
  const kept = keptVolumesOf(state.draft.service, task, task.spec)
  const predatesData = kept && !task.storage?.keepsVolumes && !task.status?.anonymousVolumes
  // What a task has written before it serves must not displace its predecessor's data.
  const hasOtherData = unusedVolumesOf(state.draft.service, task).length > 0
  if ((predatesData || hasOtherData) && !member.cause && !isRunning(task))
    return discard(member, state)
  if (task.desiredState !== TaskState.READY || !holdsResources(task)) return undefined
  // The next successor stays pending instead, and reports why.
  if (awaitsUnfencedWriter(state.draft, state.slot, task)) return discard(member, state)
  const lacksData =
    kept?.nodeId === task.nodeId && !equal(kept.volumes, task.storage?.inheritedVolumes)
  return lacksData ? discard(member, state) : undefined
}

function current({ task }: SlotMember, { successor }: SlotState): Verdict | undefined {
  return task === successor ? KEEP : undefined
}

/** Nothing is lost by stopping a task that does not run, unless it is the slot's best hope. */
function notStarted(member: SlotMember, state: SlotState): Verdict | undefined {
  const { task, cause } = member
  const { draft, members, hasTurn } = state
  const isUnreachable = cause === 'lost' && onLostNode(draft, task) && mayBeRunning(task)
  if (isRunning(task) || isUnreachable) return undefined
  if (isExcluded(draft, state.slot)) return discard(member, state)
  if (member === state.predecessor) {
    // A revision that was withdrawn before it ran must not get to change the slot's data.
    const hasRun = state.slot.tasks.some(
      each => each.specVersion === task.specVersion && each.status?.runningAtMs,
    )
    const isDoubtful = task.desiredState === TaskState.READY && (!hasRun || task.crashCount > 0)
    return isDoubtful && (hasTurn || state.successor) ? discard(member, state) : undefined
  }
  // A node that has just returned may be about to report that the task is serving.
  const isSlotDown = !members.some(each => isRunning(each.task))
  if (!cause && isSlotDown && isUnconfirmed(draft, task)) return KEEP
  const awaitsTurn = cause === 'update' && !hasTurn
  return awaitsTurn && !members.some(isOtherThan(task)) ? KEEP : discard(member, state)
}

/** The user has taken the task's node away, and no successor can take over. */
function nowhereToGo({ task, cause }: SlotMember, state: SlotState): Verdict | undefined {
  const { draft, gate, slot, successor } = state
  const node = draft.node(task.nodeId)
  if (!node || !cause) return undefined
  const isGlobal = slot.nodeId !== ''
  const isFinal = task.spec?.restart?.condition === RestartCondition.NONE && !successor
  if (cause === 'unfit') {
    const isBarred = isGlobal && violatesConstraints(draft, task)
    if (isBarred || boundPortProblem(task, node) || isFinal) return { cause }
  }
  if (isExcluded(draft, slot) && state.hasTurn) return { cause }
  if (!onDrainedNode(draft, task)) return undefined
  const stopFirst = exclusiveReason(gate.spec, task.spec)
  if (cause === 'lost' && stopFirst === '') return undefined
  if (isGlobal || isFinal) return { cause: 'drain' }
  // A joining task leaves with the task that it joins.
  if (stopFirst === '' || (cause === 'drain' && task.joinedTaskId !== '')) return undefined
  if (cause !== 'lost' && successor && waitsForSlotData(successor, node)) return undefined
  const isStranded = cause === 'lost' || (successor && fitsNowhere(draft, slot, successor))
  return isStranded ? { cause: 'drain', stopFirst } : undefined
}

/** One task is enough to serve the slot until its successor does. */
function surplus(member: SlotMember, state: SlotState): Verdict | undefined {
  const { draft, predecessor, successor } = state
  if (member === predecessor) return undefined
  const because = [successor, predecessor?.task].find(each => each && draft.serves(each))
  if (!because) return member.cause === 'lost' ? undefined : KEEP
  if (awaitsDaemon(draft, member.task)) return daemonWait(draft, member.task)
  return { cause: member.cause ?? 'surplus', because }
}

function replaced({ task, cause }: SlotMember, state: SlotState): Verdict | undefined {
  // Even an outdated task is better than one on a lost node.
  const successor = (cause === 'lost' ? state.predecessor?.task : undefined) ?? state.successor
  if (!successor || noData({ task: successor, cause: undefined }, state)) return undefined
  if (cause === 'update' && awaitsDaemon(state.draft, task)) return daemonWait(state.draft, task)
  const verdict = passGate({ cause: cause ?? 'surplus', predecessor: task, successor }, state.gate)
  if (!('cause' in verdict)) return verdict
  return { ...verdict, because: successor }
}

/** A successor that was never allowed to start leaves no history. */
function discard({ task, cause }: SlotMember, { members }: SlotState): SlotStop {
  const isUntried =
    task.desiredState === TaskState.READY || observedState(task) < TaskState.ASSIGNED
  const hasOlder = members.some(other => byAge(other.task, task) < 0)
  return { cause: cause ?? 'surplus', removes: isUntried && hasOlder }
}

function isOtherThan(task: Task): (member: SlotMember) => boolean {
  return member => member.task !== task && member.cause !== 'exit'
}
