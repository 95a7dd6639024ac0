// Runs one job (a group of test files) in a child process, and reports one result per file. Failed
// files are not retried.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { CpuMeter } from './cpu-meter.ts'
import { environmentFor } from './environment.ts'
import { nodeFor } from './node.ts'
import type { Job } from './plan.ts'
import { type Failure, parseTap, type TapReport } from './tap-report.ts'
import { ROOT } from './tiers.ts'

export interface FileResult extends TapReport {
  readonly file: string
  readonly durationMs: number
  /** Only measured if the job has a meter. */
  readonly cpuSeconds?: number | undefined
  /** The file that contains the test's stdout and stderr. */
  readonly log: string
}

export interface JobOptions {
  /** Command-line arguments for Node. */
  readonly args: readonly string[]
  readonly logDir: string
  /** Replaces the PATH of the test process. */
  readonly path?: string | undefined
  readonly meter?: CpuMeter | undefined
  /** Aborting this signal kills the test process. */
  readonly signal: AbortSignal
  readonly onResult: (result: FileResult) => void
}

/**
 * If the kernel uses autogroup scheduling, the priority of the process's autogroup must be lowered
 * too.
 */
const IDLE = `{ echo 19 >/proc/self/autogroup; renice -n 19 $$; chrt --idle --pid 0 $$; } >/dev/null 2>&1
exec "$@"`
/** How long to wait for remaining output if a detached child process keeps the pipes open. */
const DRAIN_MS = 5_000
const TAIL_LINES = 30

export async function runJob(job: Job, options: JobOptions): Promise<void> {
  const [file = ''] = job.files
  const { program: binary, path } = nodeFor(file)
  const node = [binary, ...options.args]
  const [program = '', ...args] = job.load === 0 ? ['sh', '-c', IDLE, 'sh', ...node] : node
  const child = spawn(program, args, {
    cwd: ROOT,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...environmentFor(file),
      PATH: options.path ?? path,
      TAP: '1',
      TAP_TIMEOUT: String(job.timeoutMs / 1000),
    },
  })
  const output = new JobOutput(job.files, {
    ...options,
    onResult: result =>
      options.onResult({ ...result, cpuSeconds: child.pid && options.meter?.take(child.pid) }),
  })
  // tap enforces timeoutMs itself. This longer limit catches a process that is blocked or does not
  // exit.
  const limitMs = 2 * job.timeoutMs
  let problem: string | undefined
  const timer = setTimeout(() => {
    problem = `the process was killed after ${limitMs / 1000} s`
    kill()
  }, limitMs)
  const kill = (): void => killGroup(child)
  options.signal.addEventListener('abort', kill)
  createInterface(child.stdout).on('line', line => {
    if (output.addTap(line)) timer.refresh()
  })
  createInterface(child.stderr).on('line', line => output.addLog(line))
  child.on('exit', () => {
    kill()
    setTimeout(() => [child.stdout, child.stderr].map(pipe => pipe.destroy()), DRAIN_MS).unref()
  })
  try {
    const [code, signal] = (await once(child, 'close')) as [number | null, string | null]
    if (code !== 0) problem ??= `the process exited with ${code ?? signal}`
    output.end(problem)
  } finally {
    clearTimeout(timer)
    options.signal.removeEventListener('abort', kill)
  }
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

/** Splits a test process's output by test file. */
class JobOutput {
  readonly #files: readonly string[]
  readonly #options: JobOptions
  #index = 0
  #startMs = performance.now()
  #tap: string[] = []
  #tail: string[] = []
  #hasFailed = false

  constructor(files: readonly string[], options: JobOptions) {
    this.#files = files
    this.#options = options
    for (const file of files) {
      mkdirSync(dirname(this.#logOf(file)), { recursive: true })
      writeFileSync(this.#logOf(file), '')
    }
  }

  /** @returns whether the line starts the next file */
  addTap(line: string): boolean {
    const isNext = line === `# Subtest: ${this.#files[this.#index + 1]}`
    if (isNext) this.#report(parseTap(this.#tap))
    this.#tap.push(line)
    this.addLog(line)
    return isNext
  }

  addLog(line: string): void {
    this.#tail = [...this.#tail.slice(1 - TAIL_LINES), `  ${line}`]
    appendFileSync(this.#logOf(this.#files[this.#index] ?? ''), `${line}\n`)
  }

  /** @param problem the reason why the process failed */
  end(problem: string | undefined): void {
    const { passed, failures } = parseTap(this.#tap)
    const isComplete = this.#tap.some(line => /^1\.\.\d+/.test(line))
    // If the process finished its report, failed assertions are enough to explain a non-zero exit
    // code.
    const isExplained = isComplete && (this.#hasFailed || failures.length > 0)
    const reason = problem ?? (isComplete ? undefined : 'the process exited before its last test')
    const crash: Failure[] =
      reason === undefined || isExplained ? [] : [{ path: [reason], details: this.#tail }]
    this.#report({ passed, failures: [...failures, ...crash] })
    while (this.#index < this.#files.length)
      this.#report({ passed: 0, failures: [{ path: ['the file did not run'], details: [] }] })
  }

  #report({ passed, failures }: TapReport): void {
    const file = this.#files[this.#index++] ?? ''
    const ownTime = this.#tap.findLast(line => /^(not )?ok /.test(line) && line.includes(file))
    const [, ms] = /# time=([\d.]+)ms$/.exec(ownTime ?? '') ?? []
    const isEmpty = passed === 0 && failures.length === 0
    this.#hasFailed ||= failures.length > 0
    this.#options.onResult({
      file,
      passed,
      failures: isEmpty
        ? [{ path: ['no assertion ran'], details: this.#tail }]
        : failures.map(({ path, details }) => ({ path: path.filter(n => n !== file), details })),
      durationMs: ms === undefined ? performance.now() - this.#startMs : Number(ms),
      log: this.#logOf(file),
    })
    this.#startMs = performance.now()
    this.#tap = []
    this.#tail = []
  }

  #logOf(file: string): string {
    return join(this.#options.logDir, file.replace(/\.ts$/, '.log'))
  }
}
