// The rollout phases that a new revision goes through before and after it replaces a service's
// tasks.
import type { ConsoleServiceRow } from '../../proto/console.ts'
import {
  type Rollout,
  RolloutCode,
  type ServiceSpec,
  RolloutPhase,
  type RolloutReason,
  RolloutStage,
  RolloutVerdict,
} from '../../proto/index.ts'
import { rolloutOf } from '../../services/release/rollout-record.ts'
import { reasonDetail, reasonText, responsesText } from '../../services/release/rollout-text.ts'
import { capitalize } from '../../services/kinds/enum-names.ts'
import type { DisplayState } from './display-state.ts'
import { count } from './text.ts'
import { span } from './time.ts'
import { stepsOf } from '../../services/release/pre-start.ts'

export interface Phase {
  readonly look: DisplayState
  readonly name: string
  /** The result of the phase, or what the phase is waiting for. */
  readonly text: string
}

/** Returns the phases of the current rollout, or of the last rollout if it failed. */
export function phasesOf(service: ConsoleServiceRow, nowMs: number): readonly Phase[] {
  const rollout = rolloutOf(service)
  const { open, reason, reports, message, pause } = rollout
  if (!open) return rollout.failed ? endedPhases(rollout) : []
  const phases = planned(service.spec ?? null)
  // A plain update with no additional phases is not shown.
  if (phases.length === 1) return []
  const detail = (of: RolloutReason | undefined): string => (of ? capitalize(reasonDetail(of)) : '')
  const isReplacing = rollout.phase === RolloutPhase.ROLLOUT_UPDATING
  const present = isReplacing ? RolloutStage.STAGE_UPDATING : rollout.stage
  const rows = phases.map(({ stage, name }): Phase => {
    if (stage > present) return { look: 'waiting', name, text: '' }
    if (stage < present)
      return { look: 'done', name, text: detail(reports.find(each => each.stage === stage)) }
    const progress = reason && !pause ? detail(reason) : capitalize(message)
    const waits = pause ? '' : service.waitsFor
    const text = canaryLeft(rollout, waits, nowMs) || capitalize(waits) || progress
    return { look: 'starting', name, text }
  })
  // A report that has only a text does not identify its phase.
  const others = reports.filter(({ code }) => code === RolloutCode.REASON_TEXT)
  return [...others.map((each): Phase => ({ look: 'done', name: detail(each), text: '' })), ...rows]
}

function planned(spec: ServiceSpec | null): readonly { stage: RolloutStage; name: string }[] {
  const { dependsOn = [], before, canary, after } = spec?.rollout ?? {}
  const steps = stepsOf(spec).length
  const hooks = [steps > 0 && count(steps, 'pre_start step'), before && 'the “before” hook'].filter(
    Boolean,
  )
  return [
    dependsOn.length > 0 && { stage: RolloutStage.STAGE_WAITING, name: 'Wait for other services' },
    hooks.length > 0 && {
      stage: RolloutStage.STAGE_BEFORE,
      name: `Run ${hooks.join(', then ')}`,
    },
    canary && {
      stage: RolloutStage.STAGE_CANARY,
      name: `Run a canary with ${count(canary.tasks, 'task')}`,
    },
    { stage: RolloutStage.STAGE_UPDATING, name: 'Replace the remaining tasks' },
    after && { stage: RolloutStage.STAGE_AFTER, name: 'Run the “after” hook' },
  ].filter(phase => !!phase)
}

/**
 * Describes how long the canary has been running and how much time remains. Empty until the canary
 * is running.
 */
function canaryLeft({ reason, runningAtMs }: Rollout, waitsFor: string, nowMs: number): string {
  const ranMs = Math.max(0, nowMs - runningAtMs)
  const ran = `Running without failures for ${span(ranMs)}`
  if (reason?.code === RolloutCode.CANARY_AWAITING_PROMOTION)
    return waitsFor && `${ran}. ${capitalize(waitsFor)}`
  if (reason?.code !== RolloutCode.CANARY_BAKING) return ''
  const leftMs = reason.durationMs - ranMs
  return `${ran}${leftMs > 0 ? `, ${span(leftMs)} remaining` : ''}${responsesText(reason)}`
}

/**
 * Returns the phases of a failed rollout. The last entry is the failure: either the phase that
 * caused the rollback or the final hook.
 */
function endedPhases({ passed, verdict, reason, message }: Rollout): readonly Phase[] {
  const failure = reason?.code === RolloutCode.REVERT_REQUESTED ? '' : reasonText(reason)
  const isReverted = verdict === RolloutVerdict.ROLLOUT_REVERTED
  const reports = isReverted ? [...passed, failure || message] : passed
  return reports.map((report, at) => ({
    look: at === reports.length - 1 ? 'failed' : 'done',
    name: capitalize(report),
    text: '',
  }))
}
