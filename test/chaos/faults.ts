// Generates a fault schedule from a seed. This module has no side effects.
import { type Random, randomBelow } from '../../runtime/random.ts'

export const FAULT_KINDS = [
  'kill',
  'kill all',
  'pause',
  'cut off',
  'cut one way',
  'cut between two',
  'full disk',
  'clock jump',
] as const
export type FaultKind = (typeof FAULT_KINDS)[number]

/** A planned fault. `target` is 'leader' for the current leader, or a zero-based host index. */
export interface Fault {
  readonly kind: FaultKind
  readonly target: 'leader' | number
  /** Selects a second host by its index offset from the target: 1 or 2. */
  readonly other: 1 | 2
  /** Start time and duration in ms. The start time is relative to the beginning of the run. */
  readonly atMs: number
  readonly lastsMs: number
  /** The wall clock offset after a clock jump. */
  readonly offsetSeconds: number
}

const FIRST_AT_MS = 2_000
const CALM_MS = 1_500
const SHORTEST_MS = 1_000
const LONGEST_MS = 4_500
/**
 * Certificates become valid one hour before they are issued. Clock offsets larger than that are not
 * tested here.
 */
const MAX_OFFSET_SECONDS = 40 * 60

/**
 * Plans the faults for a run that lasts `seconds`. Faults occur in sequence with pauses between
 * them, and a third of them overlap with a second fault. Every kind occurs once before any is
 * repeated, so a one-minute run includes all kinds.
 */
export function drawFaults(random: Random, seconds: number, hosts: number): readonly Fault[] {
  const faults: Fault[] = []
  let bag: FaultKind[] = []
  const kind = (): FaultKind => {
    if (bag.length === 0) bag = [...FAULT_KINDS]
    return bag.splice(randomBelow(random, bag.length), 1)[0] ?? 'kill'
  }
  const fault = (atMs: number): Fault => ({
    kind: kind(),
    target: random.next() < 0.5 ? 'leader' : randomBelow(random, hosts),
    other: random.next() < 0.5 ? 1 : 2,
    atMs: Math.round(atMs),
    lastsMs: SHORTEST_MS + randomBelow(random, LONGEST_MS - SHORTEST_MS),
    offsetSeconds: randomBelow(random, 2 * MAX_OFFSET_SECONDS) - MAX_OFFSET_SECONDS,
  })
  for (let atMs = FIRST_AT_MS; ;) {
    const next = fault(atMs)
    const over = random.next() < 1 / 3 ? fault(atMs + random.next() * next.lastsMs) : undefined
    const endMs = Math.max(...[next, over ?? next].map(f => f.atMs + f.lastsMs))
    if (endMs > seconds * 1000) return faults
    faults.push(next, ...(over ? [over] : []))
    atMs = endMs + CALM_MS + randomBelow(random, CALM_MS)
  }
}
