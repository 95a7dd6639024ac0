// The combinations in which Skein is known to break a promise. The production scenario reports
// these violations without failing, unless it runs with --strict.
import type { Episode, Violation } from './oracle/episode.ts'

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
  readonly explains: (violation: Violation, episode: Episode) => boolean
}

const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    id: 'traffic-before-listening',
    promise: 'requests are served',
    summary: 'a new task without a health check gets requests before it listens',
    explains: ({ check, app }, { started }) =>
      check === 'request-failed' && !app.hasHealthCheck && started.has(app.id),
  },
  {
    id: 'closed-port-shown-serving',
    promise: 'status is true',
    summary: 'status reports nothing when a task without a health check does not listen',
    explains: ({ check, app }) => check === 'unreported-failure' && app.flaw === 'wrong-port',
  },
]

export function describeKnownFailures(): string {
  const lines = KNOWN_FAILURES.map(({ id, promise, summary }) => `  ${id} (${promise}): ${summary}`)
  return ['known failures:', ...lines].join('\n')
}

export function knownFailureOf(violation: Violation, episode: Episode): string | undefined {
  return KNOWN_FAILURES.find(({ explains }) => explains(violation, episode))?.id
}
