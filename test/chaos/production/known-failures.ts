// The combinations in which Skein is known to break a promise. The production scenario and the
// simulation report these violations without failing, unless they run with --strict.
import type { Episode, Violation } from './oracle/episode.ts'
import type { App, Step } from './plan.ts'

export const PROMISES = [
  'data is kept',
  'healthy work is left alone',
  'requests are served',
  'status is true',
  'stacks are isolated',
] as const
export type PromiseName = (typeof PROMISES)[number]

interface KnownFailure {
  readonly id: string
  readonly promise: PromiseName
  readonly summary: string
  /** Whether a violation in the production scenario is a case of this failure. */
  readonly explains?: (violation: Violation, episode: Episode) => boolean
  /** The combinations that the scenario does not draw, because it could not continue after them. */
  readonly avoids?: (app: App, step?: Step) => boolean
}

export const KNOWN_FAILURES = [
  {
    id: 'restart-after-absence',
    promise: 'healthy work is left alone',
    summary: 'a task is stopped when its node returns, although no replacement has taken over',
  },
  {
    id: 'down-node-cut-off',
    promise: 'requests are served',
    summary: 'a reachable task gets no traffic while its agent cannot reach the leader',
  },
  {
    id: 'unreachable-backend',
    promise: 'requests are served',
    summary: 'nodes keep sending requests to tasks that they cannot reach',
  },
  {
    id: 'dead-engine-shown-running',
    promise: 'status is true',
    summary: 'a dead container is shown as running while its engine does not respond',
  },
  {
    id: 'global-update-skips-node',
    promise: 'status is true',
    summary: 'a global update completes while a paused or absent node runs the old revision',
  },
] as const satisfies readonly KnownFailure[]
export type KnownFailureId = (typeof KNOWN_FAILURES)[number]['id']

export function describeKnownFailures(): string {
  const lines = KNOWN_FAILURES.map(({ id, promise, summary }) => `  ${id} (${promise}): ${summary}`)
  return ['known failures:', ...lines].join('\n')
}

const ALL: readonly KnownFailure[] = KNOWN_FAILURES

export function knownFailureOf(violation: Violation, episode: Episode): string | undefined {
  return ALL.find(({ explains }) => explains?.(violation, episode))?.id
}

export function isAvoided(app: App, step?: Step): boolean {
  return ALL.some(({ avoids }) => avoids?.(app, step))
}
