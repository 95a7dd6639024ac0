// A tick is a multiple of a period on the monotonic clock. Most of an idle daemon's CPU time goes
// into waking up with cold caches, so periodic jobs wait for a tick and share one wake-up.
import type { Clock } from './clock.ts'

type MonotonicClock = Pick<Clock, 'monotonic'>

/** Node.js rounds timers to milliseconds, so a job may start this long before its tick. */
const EARLY_MS = 3

/** Returns the time until the next tick. */
export function untilTick(clock: MonotonicClock, periodMs: number): number {
  const nowMs = clock.monotonic()
  return Math.ceil((ticksAt(nowMs, periodMs) + 1) * periodMs - nowMs)
}

/** Whether there has been a tick after the monotonic time `sinceMs`. */
export function hasTicked(clock: MonotonicClock, periodMs: number, sinceMs: number): boolean {
  return ticksAt(clock.monotonic(), periodMs) > ticksAt(sinceMs, periodMs)
}

function ticksAt(atMs: number, periodMs: number): number {
  return Math.floor((atMs + EARLY_MS) / periodMs)
}
