// The state of updates, as releases 0.1 to 0.4 stored it.
import { make } from '../../proto/codec.ts'
import {
  RolloutCode,
  RolloutPhase as Phase,
  type RolloutReason,
  RolloutStage as Stage,
  RolloutVerdict,
  type Service,
  UpdateState,
  v1,
} from '../../proto/index.ts'
import { isDirty } from '../../services/task/outdated.ts'
import {
  NO_ROLLOUT,
  PHASE_OF_STAGE,
  recordOf,
  type RolloutRecord,
  rolloutOf,
} from '../../services/release/rollout-record.ts'
import { reasonOf, reasonText } from '../../services/release/rollout-text.ts'
import { isCanarySlot } from '../../services/release/rollout.ts'
import { behavesAlike } from '../../services/release/same-tasks.ts'
import { isJob } from '../../services/service/service.ts'
import { hasWorked } from '../workloads/rollout/working.ts'
import { isDesired } from '../../services/task/task.ts'
import { isPaused, isRollback, isUpdating } from '../../services/release/update.ts'
import { slotName, workingService } from '../../services/release/working-revision.ts'
import { writesData } from '../../services/data/written-data.ts'
import { LIMITS, serviceBytes } from '../../services/spec/limits.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { OldShape } from './old-shape.ts'

const STAGE_OF_UPDATE: Readonly<Record<UpdateState, Stage>> = {
  [UpdateState.UPDATE_NONE]: Stage.STAGE_IDLE,
  [UpdateState.UPDATING]: Stage.STAGE_UPDATING,
  [UpdateState.UPDATE_PAUSED]: Stage.STAGE_UPDATING,
  [UpdateState.UPDATE_COMPLETED]: Stage.STAGE_UPDATED,
  [UpdateState.ROLLBACK_STARTED]: Stage.STAGE_ROLLING_BACK,
  [UpdateState.ROLLBACK_PAUSED]: Stage.STAGE_ROLLING_BACK,
  [UpdateState.ROLLBACK_COMPLETED]: Stage.STAGE_ROLLED_BACK,
}

/** Before 0.3, the state consisted of `updateStatus`, the rollout's `phase` and their messages. */
export const ROLLOUT_WITHOUT_STAGE: OldShape<'service'> = {
  kind: 'service',
  matches: lacksStage,
  convert: withStage,
}

/** Release 0.2 restored the spec first, and recorded the result in a later transaction. */
export const OPEN_DURING_ROLLBACK: OldShape<'service'> = {
  kind: 'service',
  matches: service => isRollback(service) && rolloutOf(service).open,
  convert(service, _tx, nowMs) {
    const rollout = rolloutOf(service)
    const message = `rolled back: ${reasonText(rollout.updateReason)}`
    const result = { open: false, verdict: RolloutVerdict.ROLLOUT_REVERTED, message }
    return { ...service, ...recordOf({ ...rollout, ...result, reason: null, sinceMs: nowMs }) }
  },
}

/**
 * An unfinished update from before 0.5 has no working revision. Later releases set
 * `rollbackVersion` whenever they accept a spec that is not a job.
 */
export const UNWATCHED_UPDATE: OldShape<'service'> = {
  kind: 'service',
  matches(service) {
    const { spec, previousSpec, rollbackVersion, watch } = service
    if (rollbackVersion !== undefined || watch || isRollback(service)) return false
    if (!spec || !previousSpec || isJob(spec)) return false
    return (isUpdating(service) || isPaused(service)) && !behavesAlike(spec, previousSpec)
  },
  convert: (service, tx, nowMs) => ({
    ...service,
    ...workingRevisionOf(tx, service, nowMs),
    rollbackVersion: 0,
  }),
}

function lacksStage({ rollout, updateStatus }: RolloutRecord): boolean {
  return rollout ? !rollout.stage && rollout.hookOf === '' : updateStatus !== null
}

/** Reconstructs the rollout's state from the fields that are now derived from it. */
export function withStage<T extends RolloutRecord>(record: T): T {
  if (!lacksStage(record)) return record
  const [rollout, status] = [record.rollout ?? NO_ROLLOUT, record.updateStatus]
  const { state = UpdateState.UPDATE_NONE, message = '', pausedBy = '' } = status ?? {}
  const stage = stageOf(rollout.phase, STAGE_OF_UPDATE[state])
  const open = rollout.phase < Phase.ROLLOUT_ENDED
  const text = (detail: string): RolloutReason => reasonOf(RolloutCode.REASON_TEXT, { detail })
  const wasPaused = state === UpdateState.UPDATE_PAUSED || state === UpdateState.ROLLBACK_PAUSED
  const pause = pausedBy
    ? reasonOf(RolloutCode.PAUSED_BY_USER, { stage, name: pausedBy })
    : text(message)
  return {
    ...record,
    rollout: {
      ...rollout,
      stage,
      open,
      reason: open && !wasPaused ? text(rollout.message) : null,
      reports: rollout.passed.map(text),
      pause: wasPaused ? pause : null,
      updateReason: message === '' ? null : text(message),
      updateStartedAtMs: status?.startedAtMs ?? 0,
      updateCompletedAtMs: status?.completedAtMs ?? 0,
    },
  }
}

function stageOf(phase: Phase, ofUpdate: Stage): Stage {
  // A rollout may need to replace tasks again while its last hook is running. In that case the
  // update's stage takes precedence.
  const isReplacing = ofUpdate !== Stage.STAGE_UPDATED && ofUpdate !== Stage.STAGE_IDLE
  if (phase === Phase.ROLLOUT_AFTER && isReplacing) return ofUpdate
  return PHASE_OF_STAGE.entries().find(([, own]) => own === phase)?.[0] ?? ofUpdate
}

/**
 * Makes the previous spec the working revision, provided that a task still runs it. What the
 * updated slots have done is unknown, so they count as migrated.
 */
function workingRevisionOf(tx: ReadTx, service: Service, nowMs: number): Partial<Service> {
  const { spec, previousSpec: workingSpec, previousSpecVersion: workingVersion } = service
  const blank = make(v1.RevisionWatch, { workingVersion, startedAtMs: nowMs })
  const working = workingService({ ...service, workingSpec, watch: blank })
  if (!working || serviceBytes(spec) + 2 * serviceBytes(workingSpec) > 2 * LIMITS.specBytes.most)
    return {}
  const tasks = tx.tasksOfService(service.id)
  const old = tasks
    .filter(task => isDesired(task) && hasWorked(task, nowMs))
    .filter(task => !isDirty(task, working, tx.get('node', task.nodeId)))
  if (old.length === 0) return {}
  const held = new Set(old.map(slotName))
  const hookRan = Boolean(spec?.rollout?.before)
  // The upgrade must not replace a task that works, or that is about to.
  const mayReturn = isPaused(service) && !hookRan
  const slots = tasks
    .filter(task => !isCanarySlot(service.rollout, task.slot))
    .filter(task => !mayReturn || writesData(task) || (isDesired(task) && hasWorked(task, nowMs)))
    .map(slotName)
  const migratedSlots = [...new Set(slots)].filter(slot => !held.has(slot))
  return { workingSpec, watch: { ...blank, migratedSlots, hookRan } }
}
