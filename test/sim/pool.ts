// Runs seeds in worker processes. A worker that crashes or hangs fails its seed and is replaced.
import { type ChildProcess, fork } from 'node:child_process'
import type { SeedResult, SeedRun } from './share.ts'

export interface SeedFailure extends SeedRun {
  readonly text: string
}

export interface PoolOutcome {
  /** Counter totals across all seeds that passed. */
  readonly totals: Readonly<Record<string, number>>
  /** The failed runs, sorted by seed. */
  readonly failures: readonly SeedFailure[]
}

export interface PoolOptions {
  /** Number of worker processes. */
  readonly jobs: number
  /** No more seeds are started after this many failures. Default: no limit. */
  readonly failuresMax?: number
  /** Wall-clock timeout for one seed. */
  readonly timeoutMs?: number
  onResult?(run: SeedRun, result: SeedResult): void
}

/**
 * Most objects are short-lived, so a large young generation reduces copying. Garbage collector
 * helper threads would only compete with the other workers.
 */
const FLAGS = ['--max-semi-space-size=64', '--always-sparkplug', '--single-threaded-gc']
/**
 * A process that only searches for one failing seed exits too soon to benefit from V8's optimizing
 * compiler.
 */
const SEARCHING = '--no-opt'
/**
 * Makes glibc reuse freed buffers. Otherwise each large spec would map new memory and cause page
 * faults.
 */
const MALLOC = {
  MALLOC_MMAP_THRESHOLD_: String(32 * 2 ** 20),
  MALLOC_TRIM_THRESHOLD_: String(512 * 2 ** 20),
}
/**
 * A worker that ends a seed above this size is replaced. Seeds leave memory behind, and those with
 * large specs leave hundreds of megabytes.
 */
const WORKER_BYTES_MAX = 2 ** 30
/** A seed normally takes seconds. It runs on idle CPU time, of which labs can leave none. */
const SEED_TIMEOUT_MS = 1_800_000
/** The year runs on idle CPU time, so it may take almost as long as the whole slow tier. */
const YEAR_TIMEOUT_MS = 2_900_000

export function* seedRange(
  first: number,
  count: number,
  options: Omit<SeedRun, 'seed'> = {},
): Generator<SeedRun> {
  for (let seed = first; seed < first + count; seed++) yield { ...options, seed }
}

/** @param program the bundled worker script (share.ts) */
export async function runSeeds(
  program: string,
  runs: Iterable<SeedRun>,
  options: PoolOptions,
): Promise<PoolOutcome> {
  const { jobs, failuresMax = Infinity, timeoutMs = SEED_TIMEOUT_MS } = options
  const flags = failuresMax === 1 ? [...FLAGS, SEARCHING] : FLAGS
  const queue = runs[Symbol.iterator]()
  const totals: Record<string, number> = { seeds: 0 }
  const failures: SeedFailure[] = []
  const work = async (): Promise<void> => {
    const worker = new SeedWorker(program, flags)
    try {
      while (failures.length < failuresMax) {
        const { done, value: run } = queue.next()
        if (done) return
        const result = await worker.run(run, timeoutMs)
        for (const [key, value] of Object.entries(result.counts))
          totals[key] = (totals[key] ?? 0) + value
        if (result.failure !== undefined) failures.push({ ...run, text: result.failure })
        options.onResult?.(run, result)
      }
    } finally {
      worker.stop()
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
  return { totals, failures: failures.toSorted((a, b) => a.seed - b.seed) }
}

/** Runs the year-long scenario in a worker process. */
export async function runYearIn(program: string, seed: number): Promise<SeedResult> {
  const worker = new SeedWorker(program, FLAGS)
  try {
    return await worker.run({ seed, year: true }, YEAR_TIMEOUT_MS)
  } finally {
    worker.stop()
  }
}

/** A simulation worker whose child process is started on demand. */
class SeedWorker {
  readonly #program: string
  readonly #flags: readonly string[]
  #child: ChildProcess | undefined

  constructor(program: string, flags: readonly string[]) {
    this.#program = program
    this.#flags = flags
  }

  async run(run: SeedRun, timeoutMs: number): Promise<SeedResult> {
    const child = (this.#child ??= fork(this.#program, {
      execArgv: [...this.#flags],
      // Clear NODE_OPTIONS so that the worker does not use the loaders of tap.
      env: { ...process.env, ...MALLOC, NODE_OPTIONS: '' },
    }))
    const result = await request(child, run, timeoutMs)
    const isTooLarge = (result.rssBytes ?? 0) > WORKER_BYTES_MAX
    // A failed run may have left pending work that would interfere with the next run.
    if (result.failure !== undefined || isTooLarge) this.stop()
    return result
  }

  stop(): void {
    this.#child?.kill('SIGKILL')
    this.#child = undefined
  }
}

function request(child: ChildProcess, run: SeedRun, timeoutMs: number): Promise<SeedResult> {
  return new Promise(resolve => {
    const finish = (result: SeedResult): void => {
      clearTimeout(timer)
      child.off('message', finish).off('exit', exited).off('error', broke)
      resolve(result)
    }
    const fail = (failure: string): void => finish({ counts: {}, failure })
    const exited = (code: number | null, signal: string | null): void =>
      fail(`the worker process exited with ${code ?? signal}`)
    const broke = (error: Error): void => fail(`the worker process failed: ${error.message}`)
    const timer = setTimeout(() => fail(`no result within ${timeoutMs / 1000} s`), timeoutMs)
    child.on('message', finish).on('exit', exited).on('error', broke)
    child.send(run)
  })
}
