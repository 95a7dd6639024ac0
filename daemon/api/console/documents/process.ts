// Runs jobs in a child process, with limits on time and memory. A worker thread would not be
// sufficient, because V8 aborts the whole process on some failed allocations.
import { type ChildProcess, fork } from 'node:child_process'
import type { Socket } from 'node:net'
import { getPriority, setPriority } from 'node:os'
import { resolve } from 'node:path'
import { dropOomProtection } from '../../../../agent/tools/priority.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { StatusError, messageOf } from '../../../../runtime/errors.ts'
import type { PlanQueries } from '../../../../services/compose/deploy/queries.ts'
import {
  type DocumentJob,
  type DocumentReply,
  type FromDocumentProcess,
  replyOf,
  replyValue,
} from './messages.ts'

const TIMEOUT_MS = 60_000
const HEAP_MIB = 512
const STDERR_MAX = 500
const REMEDY = 'split the stack, or use the CLI instead of the console'

interface RunningJob {
  readonly queries: PlanQueries | undefined
  readonly finish: (reply: DocumentReply) => void
}

/** Starts the child on demand, and replaces it after a failure. */
export class DocumentProcess {
  readonly #clock: Clock
  readonly #heapMib: number
  #child: ChildProcess | undefined
  #running: RunningJob | undefined

  constructor(clock: Clock, heapMib = HEAP_MIB) {
    this.#clock = clock
    this.#heapMib = heapMib
  }

  /**
   * Runs a job. The previous job must have finished.
   * @throws StatusError from the job, or ResourceExhausted if it exceeds a limit
   */
  async run(job: DocumentJob, queries?: PlanQueries): Promise<unknown> {
    const child = (this.#child ??= this.#start())
    const cancel = this.#clock.after(TIMEOUT_MS, () =>
      this.stop(exceeded(`${TIMEOUT_MS / 1_000} s`)),
    )
    try {
      const reply = await new Promise<DocumentReply>(finish => {
        this.#running = { queries, finish }
        if (child.connected) child.send(job, ignoreSendError)
      })
      return replyValue(reply)
    } finally {
      this.#running = undefined
      cancel()
    }
  }

  /** Kills the child. A running job fails with `error`. */
  stop(error: StatusError = failed('it was stopped')): void {
    if (this.#child?.pid !== undefined) this.#child.kill('SIGKILL')
    this.#child = undefined
    this.#running?.finish({ error })
  }

  #start(): ChildProcess {
    const child = startChild(this.#heapMib)
    const fail = (error: StatusError): void => {
      if (child === this.#child) this.stop(error)
    }
    let stderr = ''
    child.stderr?.on(
      'data',
      (chunk: Buffer) => (stderr = (stderr + String(chunk)).slice(0, STDERR_MAX)),
    )
    child.on('error', error => fail(failed(error.message)))
    child.on('close', (code, signal) => {
      // These are the signals with which V8 ends a process that is out of memory.
      if (signal === 'SIGABRT' || signal === 'SIGTRAP')
        fail(exceeded(`${this.#heapMib} MiB of memory`))
      else fail(failed(signal ?? `exit code ${code} ${stderr}`.trim()))
    })
    child.on('message', (message: FromDocumentProcess) => {
      if (child === this.#child)
        this.#receive(child, message).catch((error: unknown) => fail(failed(messageOf(error))))
    })
    return child
  }

  async #receive(child: ChildProcess, message: FromDocumentProcess): Promise<void> {
    if (!this.#running) return this.stop()
    const { queries, finish } = this.#running
    if ('query' in message)
      child.send(
        await replyOf(() => queries?.[message.query](message.input as never)),
        ignoreSendError,
      )
    else if (!('idle' in message)) finish(message)
  }
}

/** Sending fails only if the child has exited, and its `close` event has the reason. */
const ignoreSendError = (): void => undefined

function startChild(heapMib: number): ChildProcess {
  const isSource = import.meta.url.endsWith('.ts')
  const program = resolve(import.meta.dirname, isSource ? '../../../documents.ts' : 'documents.js')
  const child = fork(program, {
    cwd: import.meta.dirname,
    execArgv: [
      `--max-old-space-size=${heapMib}`,
      ...(isSource ? ['--conditions=development'] : []),
    ],
    // The daemon's environment can contain credentials and Node options.
    env: {},
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  })
  for (const handle of [child, child.channel, child.stderr as Socket | null]) handle?.unref()
  dropOomProtection(child)
  try {
    if (child.pid !== undefined) setPriority(child.pid, Math.max(0, getPriority()))
  } catch {
    // The child has already exited.
  }
  return child
}

function exceeded(limit: string): StatusError {
  return new StatusError(
    'ResourceExhausted',
    `processing the stack needs more than ${limit}; ${REMEDY}`,
  )
}

function failed(cause: string): StatusError {
  return new StatusError(
    'Unavailable',
    `the process that reads compose files failed (${cause}); try again`,
  )
}
