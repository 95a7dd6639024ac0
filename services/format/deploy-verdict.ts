// The sentences that report how a deploy has ended, in the CLI and the console.
import { type DeployOutcome, DeployState, type Revision } from '../../proto/index.ts'
import { isFailure, isProvisional, isUndecided, outcomeLines } from '../release/deploy-outcome.ts'

/** Each follows the name of the stack. */
export const STACK_STATES = {
  deploying: 'is being deployed',
  held: 'is awaiting promotion',
  up: 'is up',
} as const

export const supersededText = (revision: number): string =>
  `has changed again: revision ${revision} superseded this deploy`

export interface DeployReport {
  readonly summary: string
  readonly reasons: readonly string[]
}

export interface DeployVerdict extends DeployReport {
  readonly isFailure: boolean
  /** False while the outcome can still change, as it can while a new revision is being watched. */
  readonly isFinal: boolean
}

export function outcomeReport(name: string, outcome: DeployOutcome): DeployReport {
  const [summary, ...reasons] = outcomeLines(outcome)
  const waiting = outcome.awaitedMigration ? 'has failed and is still ' : ''
  return { summary: `deploy of ${name} ${waiting}${summary}`, reasons }
}

/** @param revisions the stack's revisions, oldest first */
export function deployVerdict(
  name: string,
  revision: number,
  revisions: readonly Revision[],
): DeployVerdict {
  const outcome = revisions.find(({ number }) => number === revision)?.outcome
  const newest = revisions.at(-1)?.number ?? 0
  const isFinal = !!outcome && !isUndecided(outcome) && !isProvisional(outcome)
  const stated = (text: string): DeployVerdict => ({
    isFailure: false,
    isFinal: isFinal || newest > revision,
    summary: `${name} ${text}`,
    reasons: [],
  })
  if (outcome && (outcome.awaitedMigration || outcome.services.some(isFailure)))
    return { isFailure: true, isFinal, ...outcomeReport(name, outcome) }
  if (newest > revision) return stated(supersededText(newest))
  if (outcome?.state === DeployState.DEPLOY_SUCCEEDED) return stated(STACK_STATES.up)
  if (outcome && isFinal) return { isFailure: true, isFinal, ...outcomeReport(name, outcome) }
  const isHeld = outcome?.state === DeployState.DEPLOY_AWAITING_PROMOTION
  return stated(isHeld ? STACK_STATES.held : STACK_STATES.deploying)
}
