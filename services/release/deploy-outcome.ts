// The outcome of a stack deploy, and how it is described in the CLI, the console and events.
import {
  type DeployOutcome,
  DeployState,
  type Revision,
  RollbackObstacle,
  type ServiceOutcome,
  ServiceResult,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { reasonText } from './rollout-text.ts'
import { waitCause, waitOf } from '../wait/wait.ts'

export const DEPLOY_STATES: Readonly<Record<DeployState, string>> = {
  [DeployState.DEPLOY_IN_PROGRESS]: 'in progress',
  [DeployState.DEPLOY_AWAITING_PROMOTION]: 'awaiting promotion',
  [DeployState.DEPLOY_SUCCEEDED]: 'succeeded',
  [DeployState.DEPLOY_FAILED]: 'failed',
  [DeployState.DEPLOY_ROLLED_BACK]: 'rolled back',
  [DeployState.DEPLOY_SUPERSEDED]: 'superseded',
}

const RESULTS: Readonly<Record<ServiceResult, string>> = {
  [ServiceResult.SERVICE_IN_PROGRESS]: 'unfinished',
  [ServiceResult.SERVICE_AWAITING_PROMOTION]: 'canary is up',
  [ServiceResult.SERVICE_DEPLOYED]: 'on the new revision',
  [ServiceResult.SERVICE_FAILED]: 'failed',
  [ServiceResult.SERVICE_REVERTED]: 'rolled back',
  [ServiceResult.SERVICE_SUPERSEDED]: 'changed after the deploy',
}

const OBSTACLES: Readonly<Record<RollbackObstacle, (detail: string) => string>> = {
  [RollbackObstacle.OBSTACLE_NONE]: () => '',
  [RollbackObstacle.OBSTACLE_NO_REVISION]: () => 'no earlier revision succeeded',
  [RollbackObstacle.OBSTACLE_SERVICE_CHANGED]: name => `${name} was changed after the deploy`,
  [RollbackObstacle.OBSTACLE_REJECTED]: error => error,
}

export function isUnfinished({ result }: ServiceOutcome): boolean {
  return result <= ServiceResult.SERVICE_AWAITING_PROMOTION
}

export function isFailure({ result }: ServiceOutcome): boolean {
  return result === ServiceResult.SERVICE_FAILED || result === ServiceResult.SERVICE_REVERTED
}

/** Whether the deploy is still rolling out. */
export function isUndecided({ state }: Pick<DeployOutcome, 'state'>): boolean {
  return state <= DeployState.DEPLOY_AWAITING_PROMOTION
}

/** Whether the deploy has succeeded, but fails if a service that is still watched does. */
export function isProvisional(outcome: DeployOutcome | null | undefined): boolean {
  if (outcome?.state !== DeployState.DEPLOY_SUCCEEDED) return false
  return Boolean(outcome.unchanged) || outcome.services.some(each => each.watched)
}

/**
 * The newest successful revision before the given revision. A revision that records the stack as
 * it was found, rather than a deploy, has no outcome and is treated as successful.
 * @param revisions the stack's revisions, oldest first
 */
export function rollbackTarget(
  revisions: readonly Revision[],
  before: number,
): Revision | undefined {
  return revisions.findLast(
    ({ number, outcome }) =>
      number < before && (!outcome || outcome.state === DeployState.DEPLOY_SUCCEEDED),
  )
}

/**
 * Formats the outcome as a summary line with the state and each service's result, followed by one
 * line per failure with its reason.
 */
export function outcomeLines(outcome: DeployOutcome): readonly string[] {
  const { state, services, restoredRevision, obstacle, obstacleDetail } = outcome
  const failures = services.filter(isFailure)
  // After a rollback, only the failed services are listed, because the other services have been
  // rolled back.
  const listed = restoredRevision > 0 ? failures : services
  const results = [...new Set([...failures, ...listed].map(({ result }) => result))].map(result => {
    const names = listed.filter(each => each.result === result).map(({ name }) => name)
    return `${names.join(', ')} ${serviceResultText(outcome, result)}`
  })
  const title =
    DEPLOY_STATES[state] + (restoredRevision > 0 ? ` to revision ${restoredRevision}` : '')
  // Per-service results are omitted while the deploy is in progress, because they are stored only
  // when the deploy's state changes. They are also omitted after a successful deploy, because every
  // service has the same result.
  const isPlain = state === DeployState.DEPLOY_IN_PROGRESS || state === DeployState.DEPLOY_SUCCEEDED
  const migration = rollbackWait(outcome, '')
  const wait = migration ? `: the rollback is ${waitCause(migration)}` : ''
  return [
    isPlain ? title + wait : `${title}: ${results.join('; ')}`,
    ...failures.map(({ name, reason }) => `${name}: ${reasonText(reason)}`),
    ...(obstacle ? [`not rolled back: ${OBSTACLES[obstacle](obstacleDetail)}`] : []),
  ]
}

/** Where the whole stack is rolled back, "rolled back" would not single out a failed service. */
function serviceResultText(outcome: DeployOutcome, result: ServiceResult): string {
  const { rollback, restoredRevision } = outcome
  if (rollback && result === ServiceResult.SERVICE_DEPLOYED) return 'rolled back'
  if ((rollback || restoredRevision > 0) && result === ServiceResult.SERVICE_REVERTED)
    return 'failed'
  return RESULTS[result]
}

/** Formats the result of a service or stack revision. The first line is a summary. */
export function resultText({ outcome, result, failure }: Revision): string {
  if (!outcome) return failure ? `failed: ${failure}` : result
  return outcomeLines(outcome).join('\n') + (isProvisional(outcome) ? ', still being watched' : '')
}

/** Returns why a failed atomic deploy has not been rolled back yet. */
export function rollbackWait({ awaitedMigration }: DeployOutcome, stack: string): Wait | undefined {
  if (!awaitedMigration) return undefined
  return waitOf(WaitReason.WAIT_STACK_MIGRATION, { subject: awaitedMigration, service: stack })
}
