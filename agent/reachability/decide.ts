// Decides what to probe and what a probe's outcome means. Verdicts count probes, not time, so an
// agent that is suspended or starved of CPU draws no conclusion from the delay.
import type { ProbeSubject } from './subjects.ts'
import type { ProbeOutcome, RecentTraffic } from './types.ts'

export const ROUND_MS = 1_000
/** A subject that is already unreachable gets more time, so that a congested link recovers. */
const PROBE_SECONDS = { reachable: 1, unreachable: 3 }
/** Consecutive lost probes after which a path is given up. They take 10 to 13 s. */
const LOST_AFTER = 4
/**
 * Lost probes after which a READY endpoint gets another chance, about 30 s. Its container may be
 * healthy and ignore pings.
 */
const FORGIVEN_AFTER = 8
/** A subject that fails again this soon after recovering is avoided for at least HOLD_MS. */
const RELAPSE_MS = 30_000
const HOLD_MS = 3_000
const UNCONFIRMED_ENDPOINT_MS = 5_000
/** A node without traffic probes one path in this many rounds. */
export const IDLE_ROUNDS = 10

/** The reasons for a probe, each with the number of subjects that one round may probe for it. */
const BUDGETS = { suspect: 8, retried: 8, unreachable: 4, used: 4, unconfirmed: 4, idle: 1 }
type ProbeReason = keyof typeof BUDGETS

export interface ProbeHistory {
  /** Consecutive lost probes. The subject is reachable if there are none. */
  readonly losses: number
  /** When the latest probe started. */
  readonly probedMs: number
  readonly recoveredMs: number
  readonly heldUntilMs: number
  /** The address that answered the latest probe, or ''. */
  readonly responder: string
}

export const UNPROBED: ProbeHistory = {
  losses: 0,
  probedMs: -Infinity,
  recoveredMs: -Infinity,
  heldUntilMs: -Infinity,
  responder: '',
}

export interface ProbeCandidate {
  readonly subject: ProbeSubject
  readonly history: ProbeHistory
}

export function isGivenUp({ losses }: ProbeHistory): boolean {
  return losses >= LOST_AFTER
}

export function probeSeconds({ losses }: ProbeHistory): number {
  return losses > 0 ? PROBE_SECONDS.unreachable : PROBE_SECONDS.reachable
}

export function afterProbe(
  { subject, history }: ProbeCandidate,
  outcome: ProbeOutcome,
  nowMs: number,
): ProbeHistory {
  const { losses, recoveredMs, heldUntilMs } = history
  if (outcome === 'unknown') return history
  if (outcome === 'answered')
    return losses === 0 || nowMs < heldUntilMs
      ? { ...history, losses: Math.min(losses, 1) }
      : { ...history, losses: 0, recoveredMs: nowMs }
  if (subject.via !== '' && subject.hasReady && losses >= FORGIVEN_AFTER) return UNPROBED
  const isRelapse = losses === 0 && nowMs - recoveredMs < RELAPSE_MS
  return { ...history, losses: losses + 1, heldUntilMs: isRelapse ? nowMs + HOLD_MS : heldUntilMs }
}

export interface ProbeRound {
  /** Undefined if traffic cannot be observed, in which case every path may be in use. */
  readonly traffic: RecentTraffic | undefined
  readonly nowMs: number
  readonly includesIdle: boolean
}

/** Selects the subjects of one round. For each reason, those that have waited longest go first. */
export function dueProbes<T extends ProbeCandidate>(
  candidates: readonly T[],
  round: ProbeRound,
): readonly T[] {
  const left = { ...BUDGETS }
  return candidates.toSorted(byLongestWait).filter(candidate => {
    const reason = reasonFor(candidate, round)
    return reason !== undefined && left[reason]-- > 0
  })
}

export function byLongestWait(a: ProbeCandidate, b: ProbeCandidate): number {
  const [first, second] = [a.history.probedMs, b.history.probedMs]
  return first === second ? 0 : first - second
}

function reasonFor(
  { subject, history }: ProbeCandidate,
  { traffic, nowMs, includesIdle }: ProbeRound,
): ProbeReason | undefined {
  const isIn = (addresses: ReadonlySet<string> | undefined): boolean =>
    addresses !== undefined && addresses.size > 0 && subject.addresses.some(a => addresses.has(a))
  if (history.losses > 0) return 'unreachable'
  if (subject.via !== '') {
    if (isIn(traffic?.retried)) return 'retried'
    const isDue = subject.hasUnconfirmed && nowMs - history.probedMs >= UNCONFIRMED_ENDPOINT_MS
    return isDue ? 'unconfirmed' : undefined
  }
  if (isIn(traffic?.unanswered) || subject.hasUnconfirmed) return 'suspect'
  // Packets may still arrive from a node that receives none, so they do not prove the path.
  if (traffic === undefined || isIn(traffic.sent)) return 'used'
  return includesIdle ? 'idle' : undefined
}
