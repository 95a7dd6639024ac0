import type { RaftNodeOptions } from '../../src/index.ts'

/**
 * For each kind of fault, the probability that the fault injector triggers it at each opportunity.
 */
export interface Temper {
  /**
   * Probability that two candidates compete in one term and a voter crashes immediately after
   * voting.
   */
  readonly votes: number
  /** Probability that a new leader is isolated, alone or with one other member. */
  readonly leaders: number
  /** Probability of a crash while a snapshot file is being renamed to its final name. */
  readonly snapshots: number
}

/** The simulation parameters for one seed. */
export interface Climate {
  readonly members: number
  /** Number of learners that are never promoted. */
  readonly learners: number
  readonly stormMs: number
  /**
   * The scenario. `storm`: all kinds of faults. `serene`: one member is isolated for a while, and
   * its return must not disrupt the others. `duel`: leaders are isolated and replaced before they
   * notice, with no other faults. `succession`: leaders crash, their connections break, and they
   * must be replaced in time. `slow`: disks, network or CPU stay slow, and the cluster must work.
   */
  readonly mood: 'storm' | 'serene' | 'duel' | 'succession' | 'slow'
  readonly loss: number
  readonly duplicates: number
  /** Probability that a message is delayed by several seconds. */
  readonly late: number
  readonly maxDelayMs: number
  readonly maxDiskMs: number
  /** Maximum length of the recurring pauses of every process. */
  readonly maxPauseMs: number
  /** Mean time between planned faults. */
  readonly faultMs: number
  readonly temper: Temper
  readonly options: Partial<RaftNodeOptions>
}

export function drawClimate(random: () => number): Climate {
  const one = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)] as T
  const dice = random()
  const mood =
    dice > 0.95
      ? 'slow'
      : dice < 0.06
        ? 'serene'
        : dice < 0.14
          ? 'duel'
          : dice < 0.18
            ? 'succession'
            : 'storm'
  const serene = mood !== 'storm'
  const climate: Climate = {
    members: serene ? one([3, 5]) : one([1, 2, 3, 3, 3, 3, 4, 5, 5]),
    learners: serene ? 0 : one([0, 0, 0, 1, 2]),
    stormMs: serene ? 2500 : one([1500, 1500, 2500, 2500, 4000, 6000]),
    mood,
    loss: serene ? 0 : one([0, 0.02, 0.1, 0.2]),
    duplicates: one([0, 0.05]),
    late: serene ? 0 : one([0, 0, 0.01]),
    maxDelayMs: serene ? 10 : one([3, 20, 60]),
    maxDiskMs: serene ? 5 : one([0.5, 5, 25]),
    maxPauseMs: 0,
    faultMs: mood === 'duel' ? 600 : one([200, 350, 500]),
    temper: {
      votes: serene ? 0 : one([0, 0, 0.3, 0.7]),
      leaders: serene ? 0 : one([0, 0.3, 1]),
      snapshots: serene ? 0 : one([0, 0.1, 0.5]),
    },
    options: {
      preVote: serene || one([true, true, true, false]),
      snapshotEntries: one([8, 30, 1000]),
      snapshotTailEntries: one([0, 4, 20]),
      snapshotChunkBytes: one([64, 1024, 100_000]),
      // A read lease remains valid after its leader fails, which delays the election of a new
      // leader.
      leaseReads: one([false, true]) && mood !== 'succession',
      maxInflight: one([1, 8, 256]),
      maxBatchBytes: one([1, 200, 1 << 20]),
      segmentBytes: one([300, 4000, 1 << 14]),
      forwardProposals: one([false, true]),
    },
  }
  if (mood !== 'slow') return climate
  const limits = { maxInflight: 256, maxBatchBytes: 1 << 20, segmentBytes: 1 << 14 }
  const [disk, network, cpu] = [{ maxDiskMs: 800 }, { maxDelayMs: 120 }, { maxPauseMs: 120 }]
  return {
    ...climate,
    ...one([disk, network, cpu, { ...disk, ...network, ...cpu }]),
    members: one([1, 3, 3, 5, 5]),
    options: { ...climate.options, ...limits, defaultTimeoutMs: 30_000 },
  }
}

/**
 * Named simplifications of the simulation parameters. The test-case shrinker applies them to find
 * out which conditions are not needed to reproduce a failure.
 */
export const CALMING: ReadonlyMap<string, (climate: Climate) => Climate> = new Map([
  ['loss', (c: Climate) => ({ ...c, loss: 0 })],
  ['duplicates', (c: Climate) => ({ ...c, duplicates: 0 })],
  ['late', (c: Climate) => ({ ...c, late: 0 })],
  ['delays', (c: Climate) => ({ ...c, maxDelayMs: 3 })],
  ['disk', (c: Climate) => ({ ...c, maxDiskMs: 0.5 })],
  ['cpu', (c: Climate) => ({ ...c, maxPauseMs: 0 })],
  ['learners', (c: Climate) => ({ ...c, learners: 0 })],
])
