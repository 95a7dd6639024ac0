// Waking up an idle process costs several times as much as handling a heartbeat. The leader
// therefore asks agents to time their heartbeats so that they arrive in groups.
import type { HealthConfig } from './node-health.ts'

/** The interval between two groups of heartbeats. */
const SLOT_MS = 200
/** A heartbeat that is handled this close to its slot is already part of the group. */
const TOLERANCE_MS = 5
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
  return Math.abs(shiftMs) <= TOLERANCE_MS ? 0 : shiftMs
}
