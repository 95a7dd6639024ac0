// Converts rollout state to its stored form. Clients and the Docker API read `updateStatus`,
// `phase` and the messages instead of `stage`. Only this module derives those fields.
import {
  type Rollout,
  RolloutPhase as Phase,
  RolloutStage as Stage,
  RolloutVerdict,
  type Service,
  UpdateState,
  type UpdateStatus,
} from '../../proto/index.ts'
import { reasonText } from './rollout-text.ts'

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

/** The stages that determine their phase. In the others, it depends on `open`. */
export const PHASE_OF_STAGE: ReadonlyMap<Stage, Phase> = new Map([
  [Stage.STAGE_WAITING, Phase.ROLLOUT_WAITING],
  [Stage.STAGE_BEFORE, Phase.ROLLOUT_BEFORE],
  [Stage.STAGE_CANARY, Phase.ROLLOUT_CANARY],
  [Stage.STAGE_AFTER, Phase.ROLLOUT_AFTER],
  [Stage.STAGE_STOPPED, Phase.ROLLOUT_STOPPED],
])

/** Returns the service's rollout state. A hook's job records only its run, and has no stage. */
export function rolloutOf({ rollout }: RolloutRecord): Rollout {
  if (!rollout) return NO_ROLLOUT
  return rollout.stage ? rollout : { ...rollout, stage: Stage.STAGE_IDLE }
}

/** Converts rollout state to the service fields that store it, including all derived fields. */
export function recordOf(state: Rollout): RolloutRecord {
  const { stage, open, reason, pause, reports } = state
  const phase = PHASE_OF_STAGE.get(stage) ?? (open ? Phase.ROLLOUT_UPDATING : Phase.ROLLOUT_ENDED)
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
