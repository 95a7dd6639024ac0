// Writes the leader's log entries. One entry is in flight at a time, and proposals that arrive in
// the meantime are batched into the next entry. This preserves their order and saves round trips.
import { sleep } from '../../../runtime/clock.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import type { StoreAction } from '../../../proto/index.ts'
import type { ProposalObserver, ProposalResult } from '../raft/raft-proposer.ts'
import type { TransactionOutcome } from '../store/memory-store.ts'
import type { Proposer } from '../store/types.ts'
import { encodeTransaction } from '../store/wire.ts'
import { RECORD_BYTES, cutEntry, packBatch } from './records.ts'
import type { EtcdDeps } from './parts.ts'

export interface WriterOptions extends Pick<EtcdDeps, 'client' | 'keys' | 'sealer' | 'clock'> {
  readonly observer?: ProposalObserver | undefined
  /**
   * Returns the current term if this member is the leader.
   * @throws StatusError Unavailable with the leader's address
   */
  readonly term: () => number
  /** See Proposer.confirm(). */
  readonly confirm: (timeoutMs: number) => Promise<void>
}

interface Proposal {
  readonly bytes: Uint8Array
  readonly settle: (result: TransactionOutcome | StatusError) => void
}

const RETRY_MS = 100
const PROBE_MS = 2_000

export class EtcdWriter implements Proposer {
  /** The reason that etcd rejected the last entry, if the error is not transient. */
  trouble: StatusError | undefined
  readonly #options: WriterOptions
  #queue: Proposal[] = []
  /**
   * Proposals that have been written to etcd, or may have been, but have not been applied yet. They
   * are indexed by the key of the last record in their log entry.
   */
  readonly #sent = new Map<string, readonly Proposal[]>()
  #running = false
  #term = 0
  #count = 0
  #cancelProbe: (() => void) | undefined

  constructor(options: WriterOptions) {
    this.#options = options
  }

  /** Number of transactions whose outcome is not known yet. */
  get pending(): number {
    return [...this.#sent.values()].reduce((sum, { length }) => sum + length, this.#queue.length)
  }

  async propose(
    actions: readonly StoreAction[],
    options: { readonly author: string; readonly timeoutMs: number },
  ): Promise<TransactionOutcome> {
    this.#options.term()
    const { clock, observer } = this.#options
    const bytes = encodeTransaction(actions, options.author)
    const startMs = clock.monotonic()
    const observe = (result: ProposalResult): void =>
      observer?.proposed?.(result, (clock.monotonic() - startMs) / 1000)
    return new Promise((resolve, reject) => {
      const cancel = clock.after(options.timeoutMs, () => {
        const wasSent = !this.#queue.includes(proposal)
        this.#queue = this.#queue.filter(other => other !== proposal)
        proposal.settle(tooLate(options.timeoutMs, wasSent))
      })
      let isSettled = false
      const proposal: Proposal = {
        bytes,
        settle: result => {
          if (isSettled) return
          isSettled = true
          cancel()
          if (!(result instanceof StatusError)) {
            observe('committed')
            resolve(result)
            return
          }
          observe(hasCode(result, 'DeadlineExceeded') ? 'timeout' : 'dropped')
          reject(result)
        },
      }
      this.#queue.push(proposal)
      if (!this.#running) this.#run().catch(reject)
    })
  }

  confirm(timeoutMs: number): Promise<void> {
    return this.#options.confirm(timeoutMs)
  }

  /** Resolves or rejects the proposals in an entry that was read back from the log. */
  applied(position: string, outcomes: readonly TransactionOutcome[]): void {
    const proposals = this.#sent.get(position)
    if (proposals) this.trouble = undefined
    this.#sent.delete(position)
    for (const [at, proposal] of proposals?.entries() ?? []) {
      const outcome = outcomes[at]
      if (outcome) proposal.settle(outcome)
    }
  }

  /**
   * Fails all pending proposals when this member loses leadership. Proposals that were in flight
   * may have been written nonetheless.
   */
  giveUp(): void {
    const [sent, queue] = [[...this.#sent.values()].flat(), this.#queue]
    this.#cancelProbe?.()
    this.trouble = undefined
    this.#sent.clear()
    this.#queue = []
    for (const { settle } of sent) settle(unknownOutcome())
    for (const { settle } of queue)
      settle(new StatusError('Unavailable', 'this manager is no longer the leader; try again'))
  }

  async #run(): Promise<void> {
    this.#running = true
    // Yield once, so that proposals made in the same tick are batched into one entry.
    await Promise.resolve()
    while (this.#queue.length > 0) {
      const batch = this.#nextBatch()
      try {
        await this.#write(batch)
      } catch (error) {
        if (hasCode(error, 'ResourceExhausted', 'FailedPrecondition')) this.trouble = error
        for (const { settle } of batch) settle(error as StatusError)
      }
    }
    this.#running = false
    this.#cancelProbe?.()
    if (this.trouble) this.#cancelProbe = this.#options.clock.after(PROBE_MS, () => this.#probe())
  }

  /** Writes an empty transaction, so that the error clears even if nothing else is written. */
  #probe(): void {
    if (this.trouble) this.propose([], { author: '', timeoutMs: PROBE_MS }).catch(() => undefined)
  }

  /** Returns as many proposals as fit into one record, but at least one. */
  #nextBatch(): readonly Proposal[] {
    let bytes = 0
    const count = this.#queue.findIndex(proposal => (bytes += proposal.bytes.length) > RECORD_BYTES)
    return this.#queue.splice(0, count < 0 ? this.#queue.length : Math.max(1, count))
  }

  /** @throws StatusError if the entry could not be written */
  async #write(batch: readonly Proposal[]): Promise<void> {
    const { keys, sealer } = this.#options
    const term = this.#options.term()
    if (term !== this.#term) [this.#term, this.#count] = [term, 0]
    const records = cutEntry(sealer.seal(packBatch(batch.map(({ bytes }) => bytes))))
    for (const [at, record] of records.entries()) {
      const key = keys.record(term, (this.#count += 1))
      const isLast = at === records.length - 1
      // Register the batch first, because the watch may deliver the entry before the write returns.
      if (isLast) this.#sent.set(key, batch)
      try {
        await this.#put(term, key, record)
      } catch (error) {
        this.#sent.delete(key)
        throw error
      }
    }
  }

  /**
   * Writes a log record exactly once, regardless of the number of attempts. If the key already
   * exists, an earlier attempt wrote it. The next record must not be written while the outcome of
   * this write is unknown, so the write is retried until the outcome is known or the term has
   * ended.
   */
  async #put(term: number, key: string, record: Uint8Array): Promise<void> {
    const { client, keys, clock } = this.#options
    const guards = [
      { key: keys.leader, revision: term },
      { key, revision: 0 },
    ]
    const writes = [
      { put: key, value: record },
      { put: keys.head, value: String(clock.now()) },
    ]
    for (let tries = 1; ; tries++) {
      const response = await client.write(guards, writes).catch((error: unknown) => {
        if (hasCode(error, 'Unavailable')) return undefined
        throw error
      })
      if (response?.done || response?.found.some(found => found.key === key)) return
      if (response !== undefined && tries === 1)
        throw new StatusError(
          'Unavailable',
          'this manager is no longer the leader; the change was not saved',
        )
      if (response !== undefined || !this.#leads(term)) throw unknownOutcome()
      await sleep(clock, RETRY_MS)
    }
  }

  #leads(term: number): boolean {
    try {
      return this.#options.term() === term
    } catch {
      return false
    }
  }
}

function unknownOutcome(): StatusError {
  return new StatusError(
    'Aborted',
    'leadership was lost while the change was being saved; check whether it was applied, and try again if not',
  )
}

function tooLate(timeoutMs: number, wasSent: boolean): StatusError {
  const rest = wasSent ? 'it may still be applied' : 'it was not saved, try again'
  return new StatusError(
    'DeadlineExceeded',
    `etcd did not commit the change within ${timeoutMs} ms; ${rest}`,
  )
}
