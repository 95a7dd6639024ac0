// The combinations in which Skein is known to break a promise. The production scenario and the
// simulation report these violations without failing, unless they run with --strict.
import type { Episode, Violation } from './oracle/episode.ts'
import type { FaultName } from './plan.ts'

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
}

/** The faults during which a node seems lost although its containers are running. */
const ABSENCES = ['network-pause', 'link-cut', 'daemon-stopped', 'daemon-killed'] as const

const during = ({ fault }: Episode, ...kinds: readonly FaultName[]): boolean =>
  fault !== undefined && kinds.includes(fault.kind)

export const KNOWN_FAILURES = [
  {
    id: 'restart-after-absence',
    promise: 'healthy work is left alone',
    summary: 'a task is stopped when its node returns, although no replacement has taken over',
    explains: ({ check }, episode) =>
      check === 'container-stopped' && during(episode, ...ABSENCES, 'engine-frozen'),
  },
  {
    id: 'down-node-cut-off',
    promise: 'requests are served',
    summary: 'a reachable task gets no traffic while its agent cannot reach the leader',
    explains: ({ check }, episode) =>
      check === 'request-failed' && during(episode, ...ABSENCES, 'engine-frozen'),
  },
  {
    id: 'unreachable-backend',
    promise: 'requests are served',
    summary: 'nodes keep sending requests to tasks that they cannot reach',
    explains: ({ check }, episode) =>
      check === 'request-failed' &&
      during(episode, 'overlay-blocked', 'quorum-lost', 'engine-dead'),
  },
  {
    id: 'dead-engine-shown-running',
    promise: 'status is true',
    summary: 'a dead container is shown as running while its engine does not respond',
    explains: ({ check }, episode) => check === 'false-replicas' && during(episode, 'engine-dead'),
  },
  {
    id: 'global-update-skips-node',
    promise: 'status is true',
    summary: 'a global update completes while a paused or absent node runs the old revision',
  },
  {
    id: 'broken-path-unreported',
    promise: 'status is true',
    summary: 'status reports nothing while the network between two nodes is broken',
    explains: ({ check }, episode) =>
      check === 'unreported-failure' && during(episode, 'overlay-blocked', 'link-cut'),
  },
  {
    id: 'backup-history-lost',
    promise: 'data is kept',
    summary: 'earlier backups are deleted when another node takes over as their holder',
    explains: ({ check }) => check === 'backup-lost',
  },
  {
    id: 'open-ingress-network',
    promise: 'stacks are isolated',
    summary: 'tasks with a route or a published port can connect to each other on any port',
    explains: ({ check }) => check === 'stack-reached',
  },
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
