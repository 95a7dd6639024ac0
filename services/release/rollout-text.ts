// Formats rollout reasons as messages. The messages are never parsed; decisions are based on the
// reason codes. They reach events and alerts, so they never quote a hook's command.
import {
  DependencyObstacle,
  RolloutCode,
  type RolloutReason,
  RolloutStage,
  type UnmetDependency,
} from '../../proto/index.ts'
import { PHASE_CONDITIONS } from '../docker/swarm/enum-names.ts'
import { pluralize } from '../format/counted.ts'
import { formatDuration } from '../resource/parse.ts'
import { stateName } from '../task/task.ts'

const BLANK: RolloutReason = {
  code: RolloutCode.REASON_TEXT,
  stage: RolloutStage.STAGE_UNKNOWN,
  name: '',
  names: [],
  taskId: '',
  command: [],
  count: 0,
  durationMs: 0,
  exitCode: 0,
  detail: '',
  unmet: [],
  canary: null,
}

/** Creates a rollout reason. proto/objects.proto lists the fields that each code requires. */
export function reasonOf(code: RolloutCode, fields: Partial<RolloutReason> = {}): RolloutReason {
  return { ...BLANK, code, ...fields }
}

/** Returns the full message for a rollout reason, or '' if the reason is null. */
export function reasonText(reason: RolloutReason | null): string {
  if (reason === null) return ''
  if (reason.canary) return `canary: ${reasonDetail(reason)}`
  if (reason.code !== RolloutCode.HOOK_SUCCEEDED) return reasonDetail(reason)
  return `${reason.step ? hookTitle(reason) : `${hookKind(reason)} hook`} ${reasonDetail(reason)}`
}

/** The short message for a reason, for lists that already show the phase and its command. */
export function reasonDetail(reason: RolloutReason): string {
  return TEXTS[reason.code]?.(reason) ?? `reason ${reason.code}`
}

const TEXTS: Readonly<Record<RolloutCode, (reason: RolloutReason) => string>> = {
  [RolloutCode.REASON_TEXT]: r => r.detail,
  [RolloutCode.DEPENDENCIES_UNMET]: r => `waiting for ${unmet(r)}`,
  [RolloutCode.DEPENDENCIES_MET]: r => `waited ${time(r)} for ${r.names.join(', ')}`,
  [RolloutCode.DEPENDENCIES_TIMED_OUT]: r => `waited ${time(r)} for ${unmet(r)}`,
  [RolloutCode.DEPENDENCIES_SKIPPED]: () => 'a user skipped the wait for dependencies',
  [RolloutCode.HOOK_NAME_IN_USE]: r => `a service named ${r.name} already exists`,
  [RolloutCode.HOOK_QUEUED]: r =>
    `waiting for the "${hookKind(r)}" hook of an earlier revision to finish${cause(r.detail)}`,
  [RolloutCode.HOOK_RUNNING]: r => `running ${hookTitle(r)} as ${r.name}${cause(r.detail)}`,
  [RolloutCode.STEP_PREPARING]: r => `preparing ${hookTitle(r)} as ${r.name}${cause(r.detail)}`,
  [RolloutCode.STEPS_AWAITING_STOP]: () =>
    'waiting for the old task to stop, because the pre_start steps can write to its data',
  [RolloutCode.HOOK_SUCCEEDED]: r => `done in ${time(r)}`,
  [RolloutCode.HOOK_FAILED]: r =>
    `${hookTitle(r)} failed: ${r.exitCode ? `exited with code ${r.exitCode}` : r.detail || 'it was stopped'}`,
  [RolloutCode.HOOK_TIMED_OUT]: r =>
    `${hookTitle(r)} did not finish within ${time(r)}${cause(r.detail)}`,
  [RolloutCode.CANARY_STARTING]: r => `${tasks(r)}, ${r.count} not running${cause(r.detail)}`,
  [RolloutCode.CANARY_BAKING]: r => `${tasks(r)}, monitoring for ${time(r)}`,
  [RolloutCode.CANARY_AWAITING_PROMOTION]: r =>
    `${tasks(r)}, waiting to be promoted or rolled back${responsesText(r)}`,
  [RolloutCode.CANARY_PASSED]: r =>
    `${tasks(r)} ran for ${time(r)}, none failed${connections(r)}${responsesText(r)}`,
  [RolloutCode.CANARY_PROMOTED]: r => `${r.canary?.tasks} new, promoted on request`,
  [RolloutCode.CANARY_TASK_FAILED]: r => `${r.count} of ${tasks(r)} failed: ${r.name} ${r.detail}`,
  [RolloutCode.CANARY_RESET_CONNECTIONS]: r => `${tasks(r)}${connections(r)}`,
  [RolloutCode.CANARY_SERVER_ERRORS]: r =>
    `${tasks(r)} returned too many errors${responsesText(r)}`,
  [RolloutCode.CANARY_TIMED_OUT]: r =>
    `${r.count} of ${tasks(r)} did not start within ${time(r)}${cause(r.detail)}`,
  [RolloutCode.REVERT_REQUESTED]: () => 'on request',
  [RolloutCode.ROLLBACK_REQUESTED]: r =>
    r.detail ? `automatic rollback, because ${r.detail}` : 'manually requested rollback',
  [RolloutCode.ROLLBACK_RESUMED]: () => 'resumed after a pause',
  [RolloutCode.PAUSED_BY_USER]: r => `${direction(r)} paused by ${r.name}`,
  [RolloutCode.PAUSED_BY_FAILURE]: r =>
    `${direction(r)} paused ${dueTo(r)}${r.detail && `; cannot roll back: ${r.detail}`}`,
  [RolloutCode.ROLLED_BACK_BY_FAILURE]: r =>
    `update rolled back ${dueTo(r)}${r.taskId && cause(r.failure ?? '')}`,
  [RolloutCode.STOPPING_FIRST]: r =>
    `update in progress; ${r.name} stops before its replacement starts: ${r.detail}`,
  [RolloutCode.TASKS_REPLACED]: r =>
    `${direction(r)} completed${unconfirmed(r)}${r.detail && `; ${r.detail}`}`,
}

const cause = (error: string): string => error && `: ${error}`
const time = (r: RolloutReason): string => formatDuration(r.durationMs)
const hookTitle = (r: RolloutReason): string =>
  r.step ? `pre_start step ${r.step}` : `the "${hookKind(r)}" hook`
const unmet = (r: RolloutReason): string => r.unmet.map(unmetText).join(', ')
const dueTo = (r: RolloutReason): string =>
  r.taskId === ''
    ? `because ${r.failure ?? 'the new tasks failed'}`
    : `due to failure or early termination of task ${r.taskId}`
const direction = ({ stage }: RolloutReason): string =>
  stage === RolloutStage.STAGE_ROLLING_BACK ? 'rollback' : 'update'
const hookKind = ({ stage }: RolloutReason): string =>
  stage === RolloutStage.STAGE_AFTER ? 'after' : 'before'
const tasks = ({ canary }: RolloutReason): string =>
  `${pluralize(canary?.tasks ?? 0, 'new task')} (alongside ${canary?.others} old)`
const unconfirmed = ({ names }: RolloutReason): string =>
  names.length === 0
    ? ''
    : `; no confirmation yet that ${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} still running`

function connections({ canary }: RolloutReason): string {
  if (!canary || canary.accepted + canary.reset === 0) return ''
  return `; connections: ${canary.accepted} accepted, ${canary.reset} refused or reset (old tasks: ${canary.othersAccepted} accepted, ${canary.othersReset} refused or reset)`
}

/** Describes a canary's 5xx responses as a clause to append, or returns '' if none were counted. */
export function responsesText({ canary }: RolloutReason): string {
  if (!canary?.responses) return ''
  const { total, errors, othersTotal, othersErrors } = canary.responses
  const share = (part: number, all: number): string =>
    `${Number(((100 * part) / (all || 1)).toFixed(1))}%, ${part} of ${all}`
  return `; 5xx responses: ${share(errors, total)} (old tasks: ${share(othersErrors, othersTotal)})`
}

/** Describes an unmet dependency, e.g. `db: healthy (starting)`. */
function unmetText(dependency: UnmetDependency): string {
  const { service, condition, obstacle, taskState, taskError } = dependency
  const why = {
    [DependencyObstacle.OBSTACLE_TASK]: `${stateName(taskState)}${cause(taskError)}`,
    [DependencyObstacle.OBSTACLE_NO_SERVICE]:
      'there is no such service, or another stack has taken its name',
    [DependencyObstacle.OBSTACLE_NO_TASK]: 'its latest revision has no task yet',
    [DependencyObstacle.OBSTACLE_UPDATE]: 'its update is in progress',
  }[obstacle]
  return `${service}: ${PHASE_CONDITIONS[condition]} (${why})`
}
