// Waking up an idle process costs several times as much as handling a heartbeat. The leader
// therefore asks agents to time their heartbeats so that they arrive in groups.
import type { HealthConfig } from './node-health.ts'

/** The interval between two groups of heartbeats. */
const SLOT_MS = 200
/** A heartbeat may be handled this late because it waited for the others in its group. */
const LATE_MS = 15
/** The resolution of an agent's timers. */
const EARLY_MS = 1
/** With a shorter period, a shift would be a significant part of it. */
const MIN_PERIOD_MS = 5 * SLOT_MS

/**
 * Returns how much later (or earlier, if negative) an agent should send its next heartbeat, so that
 * it arrives in the nearest slot. Clusters that are too small to form groups are left alone.
 * @param arrivedMs when the agent's latest heartbeat arrived (monotonic ms)
 */
export function heartbeatShiftMs(
  arrivedMs: number,
  { heartbeatMs, returnMs }: Pick<HealthConfig, 'heartbeatMs' | 'returnMs'>,
): number {
  if (returnMs === 0 || heartbeatMs < MIN_PERIOD_MS) return 0
  const nextMs = arrivedMs + heartbeatMs
  const shiftMs = Math.round(Math.round(nextMs / SLOT_MS) * SLOT_MS - nextMs)
  return -LATE_MS <= shiftMs && shiftMs <= EARLY_MS ? 0 : shiftMs
}
