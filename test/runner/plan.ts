// Groups test files into processes, and decides their order and concurrency.
import { isE2e, isSimulation, tierOf } from './tiers.ts'

/** One test process. */
export interface Job {
  /**
   * The test files to run. They run sequentially in one process, because most of them take less
   * time to run than a process takes to start.
   */
  readonly files: readonly string[]
  /**
   * How much of the runner's CAPACITY the job uses. A job with weight 0 runs at idle priority,
   * alongside any other job.
   */
  readonly weight: number
  /** Timeout for files that do not set their own. */
  readonly timeoutMs: number
}

export const CAPACITY = 6
const ALONE = CAPACITY
const PAIRED = CAPACITY / 2
const SHARED = CAPACITY / 3
/** Maximum number of idle-priority jobs that run concurrently. */
const IDLE_JOBS = 2
/** Each process spends about 1.5 s of CPU time on loading modules. */
const FILES_PER_JOB = 40
/**
 * Unit tests that spend time waiting on real timers. They start first, so that other tests can use
 * the CPUs in the meantime.
 */
const WAITING_UNITS = /^test\/(daemon|cli)\//

/**
 * Test files that must run alone. They inject faults and expect the cluster to recover within its
 * default timeouts, except for `hosts`, whose two emulated machines use a core each, and
 * `autoscale/cycle`, whose proxies count only the requests that they have had the CPU to accept.
 */
const RUN_ALONE = ['production', 'upgrade', 'failure', 'hosts', 'autoscale/cycle']
/**
 * Test files that run only two at a time, because each keeps one core busy. Those that count failed
 * requests come first, so that they do not run alongside the heavier ones.
 */
const RUN_PAIRED = [
  'replays',
  'https',
  'load',
  'chaos',
  'sick-node',
  'soak',
  'docker/containers',
  'docker/compose',
  'docker/cli',
  'kept-data',
  'trust',
  'etcd',
  'lab',
  'membership',
  'wal',
]
/**
 * All other files are mostly idle, and run three at a time. The files listed here start first
 * because they take the longest.
 */
const RUN_EARLY = [
  'tutorial',
  'commands',
  'disk',
  'alerts/lost-host',
  'console-work',
  'packages',
  'install',
  'remote',
  'examples/tomcat',
  'examples/wordpress',
  'manual',
  'docker/images',
  'docker/image-stores',
  'network',
  'operators',
  'service',
  'volume-move',
  'subnets',
  'metrics',
  'how-to/deliver',
  'executor',
  'image',
  'failover',
  'ports',
]
const ORDER = [...RUN_ALONE, ...RUN_PAIRED, ...RUN_EARLY]

/**
 * Returns the jobs for `files` in start order: unit tests, then real-time tests, then simulations.
 */
export function planJobs(files: readonly string[]): readonly Job[] {
  const units = files.filter(file => tierOf(file) === 'unit')
  const ordered = files.filter(file => !units.includes(file)).toSorted((a, b) => rank(a) - rank(b))
  const simulations = ordered.filter(isSimulation)
  const others = ordered.filter(file => !isSimulation(file))
  return [
    ...groups(units).map(group => ({ files: group, weight: SHARED, timeoutMs: 180_000 })),
    ...others.map(file => ({ files: [file], weight: weightOf(file), timeoutMs: timeoutOf(file) })),
    ...simulations.map(file => ({ files: [file], weight: 0, timeoutMs: 3_000_000 })),
  ]
}

/**
 * Returns the queued job that can start now, if any. Weighted jobs start in order, so that a heavy
 * job is not starved.
 * @param limit maximum number of concurrent jobs
 */
export function nextJob(
  waiting: readonly Job[],
  running: readonly Job[],
  limit: number,
): Job | undefined {
  if (running.length >= limit) return undefined
  const used = running.reduce((sum, job) => sum + job.weight, 0)
  const first = waiting.find(job => job.weight > 0)
  if (first !== undefined && used + first.weight <= CAPACITY) return first
  const hasIdleSlot = running.filter(job => job.weight === 0).length < IDLE_JOBS
  // If concurrency is limited, reserve the last slot for the job that is waiting for capacity.
  const isLastSlot = first !== undefined && running.length + 1 >= limit
  return hasIdleSlot && !isLastSlot ? waiting.find(job => job.weight === 0) : undefined
}

/** Splits files by directory, such as test/manager, and then into groups of limited size. */
function groups(files: readonly string[]): readonly (readonly string[])[] {
  const dirOf = (file: string): string => file.split('/').slice(0, 2).join('/')
  const waits = ([first = '']: readonly string[]): number => Number(WAITING_UNITS.test(first))
  return [...new Set(files.map(dirOf))]
    .flatMap(dir => {
      const inDir = files.filter(file => dirOf(file) === dir)
      const count = Math.ceil(inDir.length / FILES_PER_JOB)
      const size = Math.ceil(inDir.length / count)
      return Array.from({ length: count }, (_, at) => inDir.slice(at * size, (at + 1) * size))
    })
    .filter(group => group.length > 0)
    .toSorted((a, b) => waits(b) - waits(a) || b.length - a.length)
}

function scenarioOf(file: string): string {
  return isE2e(file) ? file.slice('test/e2e/'.length, -'.test.ts'.length) : file
}

function rank(file: string): number {
  const at = ORDER.indexOf(scenarioOf(file))
  return at < 0 ? ORDER.length : at
}

function timeoutOf(file: string): number {
  return scenarioOf(file) === 'hosts' ? 3_600_000 : 900_000
}

function weightOf(file: string): number {
  if (RUN_ALONE.includes(scenarioOf(file))) return ALONE
  return RUN_PAIRED.includes(scenarioOf(file)) ? PAIRED : SHARED
}
