// Groups test files into processes, and decides their order and concurrency from their recorded
// durations: the longest job that fits into the free cores starts first.
import type { FileProfile } from './durations.ts'
import { isSimulation, tierOf, TIERS } from './tiers.ts'

/** One test process. */
export interface Job {
  /**
   * The test files to run. They run sequentially in one process, because most of them take less
   * time to run than a process takes to start.
   */
  readonly files: readonly string[]
  /**
   * The number of cores to reserve, or Infinity for the whole machine. A job with load 0 runs at
   * idle priority, alongside any other job.
   */
  readonly load: number
  /** Expected duration. */
  readonly seconds: number
  /** Timeout for files that do not set their own. */
  readonly timeoutMs: number
}

export interface JobLimits {
  readonly cores: number
  /** Maximum number of concurrent jobs. */
  readonly jobs: number
}

/** A job that mostly waits still needs the CPU in bursts, so two cores run at most three labs. */
const MIN_LOAD = 0.55
/** Unit tests have no real-time deadlines to meet, so they may compete for the cores. */
const UNIT_LOAD = 0.5
/** The time that a process with unit tests spends on loading modules. */
const START_SECONDS = 1.5
/** Longer groups would save process starts, but leave cores idle at the end of a run. */
const GROUP_SECONDS = 60
/** A file may take this many times its recorded duration, even if its tier's timeout is shorter. */
const TIMEOUT_FACTOR = 5
/** A job at idle priority may get no CPU time until the other jobs have finished. */
const IDLE_TIMEOUT_MS = 3_000_000

/** Returns the jobs in order of precedence: those that run alone, and then the longest. */
export function planJobs(profiles: readonly FileProfile[]): readonly Job[] {
  const canShare = ({ file, runsAlone }: FileProfile): boolean =>
    tierOf(file) === 'unit' && !runsAlone
  const alone = (job: Job): number => Number(job.load === Infinity)
  return [
    ...groups(profiles.filter(canShare)).map(groupJob),
    ...profiles.filter(profile => !canShare(profile)).map(fileJob),
  ].toSorted((a, b) => alone(b) - alone(a) || b.seconds - a.seconds)
}

/** Returns the first waiting job that can start now, if any. */
export function nextJob(
  waiting: readonly Job[],
  running: readonly Job[],
  { cores, jobs }: JobLimits,
): Job | undefined {
  if (running.length >= jobs) return undefined
  const reserved = running.reduce((sum, job) => sum + job.load, 0)
  const fits = (job: Job): boolean => reserved === 0 || reserved + job.load <= cores
  const hasIdleSlot = running.filter(job => job.load === 0).length < cores
  return (
    waiting.find(job => job.load > 0 && fits(job)) ??
    waiting.find(job => job.load === 0 && hasIdleSlot)
  )
}

/** Returns how long the jobs take if each takes as long as expected. */
export function estimateSeconds(jobs: readonly Job[], limits: JobLimits): number {
  const waiting = new Set(jobs)
  const ends = new Map<Job, number>()
  let now = 0
  while (waiting.size + ends.size > 0) {
    const job = nextJob([...waiting], [...ends.keys()], limits)
    if (job !== undefined) {
      waiting.delete(job)
      ends.set(job, now + job.seconds)
      continue
    }
    now = Math.min(...ends.values())
    for (const [running, end] of ends) if (end === now) ends.delete(running)
  }
  return now
}

/** Splits files into groups of limited duration. Neighbours load many of the same modules. */
function groups(profiles: readonly FileProfile[]): readonly (readonly FileProfile[])[] {
  const all: FileProfile[][] = []
  for (const profile of profiles) {
    const group = all.at(-1)
    if (group && totalSeconds(group) + profile.seconds <= GROUP_SECONDS) group.push(profile)
    else all.push([profile])
  }
  return all
}

function groupJob(group: readonly FileProfile[]): Job {
  return {
    files: group.map(({ file }) => file),
    load: UNIT_LOAD,
    seconds: START_SECONDS + totalSeconds(group),
    timeoutMs: Math.max(...group.map(timeoutMsOf)),
  }
}

function fileJob(profile: FileProfile): Job {
  const { file, seconds, cpuSeconds, runsAlone } = profile
  // Simulations run in virtual time, so they can use whatever CPU time the other jobs leave.
  if (isSimulation(file)) return { files: [file], load: 0, seconds, timeoutMs: IDLE_TIMEOUT_MS }
  const load = runsAlone ? Infinity : Math.max(MIN_LOAD, cpuSeconds / Math.max(seconds, 1))
  return { files: [file], load, seconds, timeoutMs: timeoutMsOf(profile) }
}

function timeoutMsOf({ file, seconds }: FileProfile): number {
  return 1000 * Math.max(TIERS[tierOf(file)].timeoutSeconds, Math.ceil(TIMEOUT_FACTOR * seconds))
}

function totalSeconds(profiles: readonly FileProfile[]): number {
  return profiles.reduce((sum, { seconds }) => sum + seconds, 0)
}
