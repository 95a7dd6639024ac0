// The thresholds at which a release has failed. @see docs/design/judge.md#policies
import { LOOP_FROM } from '../task/crash.ts'
import { RECOVERY_MS } from './monitor.ts'

/** A threshold that is left out does not apply. */
export interface ReleasePolicy {
  /** A slot fails after this many crashes. */
  readonly crashes: number
  /** The least time from the first of those crashes to the last. */
  readonly crashSpanMs?: number
  /** Whether those crashes must all have the same reason. */
  readonly needsSameReason?: boolean
  /** A slot fails after this many exits with code 0 soon after starting. */
  readonly earlyExits?: number
  /** When a slot that is not restarted fails: always, after any crash, or if a crash ended it. */
  readonly abandoned: 'always' | 'afterCrash' | 'byCrash'
  /** What an excuse discards: that crash, or all of a slot's failures if it covers the latest. */
  readonly excuse: 'crash' | 'slot'
  /** Whether the first slot that fails is the cause, or the crashes of all slots together. */
  readonly scope: 'slot' | 'service'
  /** The release fails once this many of its slots, and this share of them, have crashed. */
  readonly widespread?: { readonly slots: number; readonly share: number }
  /** How long tasks may wait for a node. */
  readonly unplacedMs?: number
}

const COMMAND = {
  crashes: 3,
  needsSameReason: true,
  earlyExits: 2,
  abandoned: 'always',
  excuse: 'slot',
  scope: 'slot',
} as const satisfies ReleasePolicy

export const RELEASE_POLICIES = {
  /** Canary tasks, whose user has asked for a strict check. */
  canary: { crashes: 1, abandoned: 'always', excuse: 'crash', scope: 'service' },
  /** An update, until its watch ends. One crash can be chance. */
  update: {
    crashes: LOOP_FROM,
    widespread: { slots: 2, share: 0.5 },
    abandoned: 'always',
    excuse: 'crash',
    scope: 'service',
  },
  /** A service that an atomic deploy has added, once it is up. */
  added: { crashes: LOOP_FROM, abandoned: 'byCrash', excuse: 'crash', scope: 'slot' },
  /**
   * A service that an atomic deploy has not changed. A client often crashes while its server
   * restarts, so it must still be crashing some time later.
   */
  unchanged: {
    crashes: LOOP_FROM,
    crashSpanMs: RECOVERY_MS,
    abandoned: 'afterCrash',
    excuse: 'slot',
    scope: 'slot',
  },
  /** A service that is not up yet, for which a deploy or a Docker client is waiting. */
  converging: {
    crashes: 3,
    unplacedMs: 60_000,
    abandoned: 'always',
    excuse: 'slot',
    scope: 'slot',
  },
  /** A command in a terminal, whose user can fix the cluster while tasks wait for a node. */
  attended: COMMAND,
  /** A command without a terminal. */
  unattended: { ...COMMAND, unplacedMs: 15_000 },
} as const satisfies Record<string, ReleasePolicy>
