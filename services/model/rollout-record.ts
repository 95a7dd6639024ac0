// Converts rollout state to and from its stored form. The Docker API and earlier releases read
// `updateStatus`, `phase` and the messages instead of `stage`. Only this module derives those
// fields. It is also the only module that reconstructs the state from them when the service was
// last written by an earlier release.
import {
  type Rollout,
  RolloutCode,
  RolloutPhase as Phase,
  type RolloutReason,
  RolloutStage as Stage,
  RolloutVerdict,
  type Service,
  UpdateState,
  type UpdateStatus,
} from '../../proto/index.ts'
import { reasonOf, reasonText } from './rollout-text.ts'

export type RolloutRecord = Pick<Service, 'rollout' | 'updateStatus'>

/**
 * The initial rollout state, for a service that has never been updated and has never run a rollout
 * phase.
 */
export const NO_ROLLOUT: Rollout = {
  number: 0,
  stage: Stage.STAGE_IDLE,
  open: false,
  phase: Phase.ROLLOUT_ENDED,
  verdict: RolloutVerdict.ROLLOUT_OPEN,
  startedAtMs: 0,
  sinceMs: 0,
  specVersion: 0,
  reason: null,
  message: '',
  reports: [],
  passed: [],
  failed: false,
  logLines: [],
  canarySlot: 0,
  canarySlots: 0,
  runningAtMs: 0,
  hookOf: '',
  pause: null,
  updateReason: null,
  updateStartedAtMs: 0,
  updateCompletedAtMs: 0,
  restart: false,
}

/** Pairs of rollout stages and the phases that they map to directly. */
const PHASES: readonly (readonly [Stage, Phase])[] = [
  [Stage.STAGE_WAITING, Phase.ROLLOUT_WAITING],
  [Stage.STAGE_BEFORE, Phase.ROLLOUT_BEFORE],
  [Stage.STAGE_CANARY, Phase.ROLLOUT_CANARY],
  [Stage.STAGE_AFTER, Phase.ROLLOUT_AFTER],
  [Stage.STAGE_STOPPED, Phase.ROLLOUT_STOPPED],
]

const STAGES: Readonly<Record<UpdateState, Stage>> = {
  [UpdateState.UPDATE_NONE]: Stage.STAGE_IDLE,
  [UpdateState.UPDATING]: Stage.STAGE_UPDATING,
  [UpdateState.UPDATE_PAUSED]: Stage.STAGE_UPDATING,
  [UpdateState.UPDATE_COMPLETED]: Stage.STAGE_UPDATED,
  [UpdateState.ROLLBACK_STARTED]: Stage.STAGE_ROLLING_BACK,
  [UpdateState.ROLLBACK_PAUSED]: Stage.STAGE_ROLLING_BACK,
  [UpdateState.ROLLBACK_COMPLETED]: Stage.STAGE_ROLLED_BACK,
}

/** Returns the service's rollout state, regardless of which release wrote it. */
export function rolloutOf({ rollout, updateStatus }: RolloutRecord): Rollout {
  if (rollout?.stage) return rollout
  return rollout || updateStatus ? adopted(rollout ?? NO_ROLLOUT, updateStatus) : NO_ROLLOUT
}

function adopted(rollout: Rollout, status: UpdateStatus | null): Rollout {
  const { state = UpdateState.UPDATE_NONE, message = '', pausedBy = '' } = status ?? {}
  const ofUpdate = STAGES[state]
  const ofPhase = PHASES.find(([, phase]) => phase === rollout.phase)?.[0] ?? ofUpdate
  // A rollout may need to replace tasks again while its last hook is running. In that case the
  // update's stage takes precedence.
  const stage =
    ofPhase === Stage.STAGE_AFTER &&
    ofUpdate !== Stage.STAGE_UPDATED &&
    ofUpdate !== Stage.STAGE_IDLE
      ? ofUpdate
      : ofPhase
  const open = rollout.phase < Phase.ROLLOUT_ENDED && rollout.hookOf === ''
  const text = (detail: string): RolloutReason => reasonOf(RolloutCode.REASON_TEXT, { detail })
  const isPaused = state === UpdateState.UPDATE_PAUSED || state === UpdateState.ROLLBACK_PAUSED
  const pause = pausedBy
    ? reasonOf(RolloutCode.PAUSED_BY_USER, { stage, name: pausedBy })
    : text(message)
  return {
    ...rollout,
    stage,
    open,
    reason: open && !isPaused ? text(rollout.message) : null,
    reports: rollout.passed.map(text),
    pause: isPaused ? pause : null,
    updateReason: message === '' ? null : text(message),
    updateStartedAtMs: status?.startedAtMs ?? 0,
    updateCompletedAtMs: status?.completedAtMs ?? 0,
  }
}

/** Converts rollout state to the service fields that store it, including all derived fields. */
export function recordOf(state: Rollout): RolloutRecord {
  const { stage, open, reason, pause, reports } = state
  const phase =
    PHASES.find(([own]) => own === stage)?.[1] ??
    (open ? Phase.ROLLOUT_UPDATING : Phase.ROLLOUT_ENDED)
  const waits = [pause, reason].map(reasonText).filter(Boolean).join('; ')
  const rollout = {
    ...state,
    phase,
    message: open ? waits : state.message,
    passed: reports.map(reasonText),
  }
  return { rollout, updateStatus: updateStatusOf(rollout) }
}

function updateStatusOf(rollout: Rollout): UpdateStatus | null {
  const state = updateStateOf(rollout)
  if (state === UpdateState.UPDATE_NONE) return null
  const { pause, updateReason, phase } = rollout
  // The rollout's own message is used in two cases: before the update starts (it describes what the
  // phase is waiting for), and after a revert (it describes the outcome).
  const isOfPhase = phase < Phase.ROLLOUT_UPDATING || state === UpdateState.ROLLBACK_COMPLETED
  const usual = (isOfPhase && rollout.message) || 'update in progress'
  return {
    state,
    startedAtMs: rollout.updateStartedAtMs,
    completedAtMs: rollout.updateCompletedAtMs,
    message: reasonText(pause ?? (phase < Phase.ROLLOUT_UPDATING ? null : updateReason)) || usual,
    pausedBy: pause?.name ?? '',
  }
}

function updateStateOf(rollout: Rollout): UpdateState {
  const { stage, pause, updateStartedAtMs, updateCompletedAtMs } = rollout
  if (stage === Stage.STAGE_ROLLED_BACK) return UpdateState.ROLLBACK_COMPLETED
  if (stage === Stage.STAGE_ROLLING_BACK)
    return pause ? UpdateState.ROLLBACK_PAUSED : UpdateState.ROLLBACK_STARTED
  if (pause) return UpdateState.UPDATE_PAUSED
  if (stage === Stage.STAGE_UPDATED || updateCompletedAtMs > 0) return UpdateState.UPDATE_COMPLETED
  // While the revision is held back, clients that do not support rollout phases see the rollout as
  // an update in progress.
  const hasBegun = stage === Stage.STAGE_UPDATING || updateStartedAtMs > 0
  return hasBegun ? UpdateState.UPDATING : UpdateState.UPDATE_NONE
}
