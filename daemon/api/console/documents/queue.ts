// Queues the jobs for the document process. Users take turns, so that a user's next job waits
// for at most one job of each other user.
import pLimit, { type LimitFunction } from 'p-limit'
import type { Registry } from 'prom-client'
import type { Clock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { ResourcePool } from '../../../../runtime/resources.ts'
import type { Control } from '../../docker/backend.ts'
import type { PlanQueries } from '../../../../services/compose/deploy/queries.ts'
import type { DocumentJobs } from './jobs.ts'
import type { DocumentProcess } from './process.ts'

/** The part of the queue that one user may fill. */
const USER_SHARE = 1 / 4

type RunJob = <K extends keyof DocumentJobs>(
  job: K,
  ...args: Parameters<DocumentJobs[K]>
) => Promise<Awaited<ReturnType<DocumentJobs[K]>>>

/** The control API and the document process, on behalf of one request. */
export interface DocumentContext {
  readonly control: Control
  readonly run: RunJob
  readonly clock: Clock
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal
}

interface UserJobs {
  readonly turn: LimitFunction
  count: number
}

export class DocumentQueue {
  readonly #process: DocumentProcess
  readonly #pool: ResourcePool
  readonly #turn = pLimit(1)
  readonly #users = new Map<string, UserJobs>()
  #isClosed = false

  constructor(process: DocumentProcess, registry: Registry) {
    this.#process = process
    this.#pool = new ResourcePool(registry, 'console_documents')
  }

  /** @param signal cancels the jobs that have not started */
  runnerFor(user: string, signal?: AbortSignal): RunJob {
    const run = (
      job: keyof DocumentJobs,
      input: unknown,
      queries?: PlanQueries,
    ): Promise<unknown> =>
      this.#enqueue(user, () => {
        if (signal?.aborted) throw new StatusError('Cancelled', 'the client disconnected')
        if (this.#isClosed)
          throw new StatusError('Unavailable', 'this manager is stopping; use another manager')
        return this.#process.run({ job, input }, queries)
      })
    return run as RunJob
  }

  close(): void {
    this.#isClosed = true
    this.#process.stop()
  }

  async #enqueue(user: string, work: () => Promise<unknown>): Promise<unknown> {
    const own = this.#users.get(user) ?? { turn: pLimit(1), count: 0 }
    const limit = Math.ceil(this.#pool.limit * USER_SHARE)
    if (own.count >= limit)
      throw new StatusError(
        'ResourceExhausted',
        `too many of your console requests are queued (limit ${limit}); wait for them to finish`,
      )
    const release = this.#pool.acquire()
    this.#users.set(user, own)
    own.count++
    try {
      return await own.turn(() => this.#turn(work))
    } finally {
      release()
      if (--own.count === 0) this.#users.delete(user)
    }
  }
}
