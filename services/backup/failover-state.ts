import type { Volume } from '../../proto/index.ts'

/**
 * Summarizes whether the volume's policy could be carried out. `blocked` means that its node is
 * already lost, and `unknown` that the leader has not evaluated the policy.
 */
export function failoverState({
  failover,
  failoverObstacle,
  failoverProblem,
}: Volume): 'off' | 'blocked' | 'unknown' | 'ready' | 'not ready' {
  if (!failover) return 'off'
  if (failoverObstacle !== '') return 'blocked'
  if (failoverProblem === undefined) return 'unknown'
  return failoverProblem === '' ? 'ready' : 'not ready'
}

export function describeFailoverProblem(volume: string, problem: string): string {
  return `volume ${volume} cannot fail over if its node is lost: ${problem}`
}
