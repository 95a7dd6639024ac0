// Settings that control the interval between the assigner's passes, each of which sends the pending
// changes to the agents. For both the leader and the agent, the overhead of a message far exceeds
// the cost of the changes in it. Therefore, the busier a large cluster is, the more changes are
// batched into each message.
import type { Debounce, Cooldown } from '../../../runtime/cadence.ts'

/**
 * The pause between rounds of assignments. It limits sending assignments to a quarter of the
 * leader's time.
 */
export const ASSIGNER_PAUSE: Cooldown = { share: 3, maxMs: 1_000 }
/**
 * If a round of assignments sends at most this many messages, it is cheap enough that delaying it
 * is not worthwhile.
 */
const FEW_MESSAGES = 20
/**
 * Each message beyond the first FEW_MESSAGES adds this much to the time that the assigner waits for
 * changes to stop before it sends the next round of assignments. This is about what a message and
 * its acknowledgement cost the leader, so the wait is no longer than the round that it may save.
 */
const QUIET_MS = 0.25
const MAX_QUIET_MS = 100
/**
 * Each message beyond the first FEW_MESSAGES adds this much to the maximum delay before the next
 * round of assignments.
 */
const DELAY_PER_MESSAGE_MS = 2
const MAX_DELAY_MS = 4_000

/**
 * Returns how long to wait for more changes before the next round of assignments, given the number
 * of messages sent in the previous round.
 */
export function batchDelayAfter(messages: number): Debounce {
  const many = Math.max(0, messages - FEW_MESSAGES)
  return {
    quietMs: Math.min(MAX_QUIET_MS, many * QUIET_MS),
    maxMs: Math.min(MAX_DELAY_MS, many * DELAY_PER_MESSAGE_MS),
  }
}

/**
 * Status reports are not delayed if one round of assignments changes tasks on at most this many
 * nodes.
 */
const FEW_NODES = 50
/** Each node beyond the first FEW_NODES adds this much to the maximum delay of status reports. */
const REPORT_MS = 20
const REPORT_MAX_MS = 2_000

/**
 * Returns how long an agent may delay reporting a new task's status while it waits for the
 * monitoring period to end. The delay lets the managers store one status instead of two.
 * @param nodes the number of nodes whose tasks change in one round of assignments
 */
export function reportDelayMs(nodes: number): number {
  return Math.min(REPORT_MAX_MS, Math.max(0, nodes - FEW_NODES) * REPORT_MS)
}
