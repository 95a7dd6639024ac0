import { checkData } from '../checks.ts'
import type { Change, ChangeOutcome } from '../core/membership.ts'
import type { ProposeOutcome, Raft } from '../core/raft.ts'
import { RaftError } from '../errors.ts'
import type { Settings } from '../settings.ts'
import type { Entry } from '../types.ts'
import { Aborts } from './aborts.ts'
import type { DiskSpace } from './disk-space.ts'
import type { Forwards } from './forwards.ts'
import type { Leadership } from './leadership.ts'
import type { Loop } from './loop.ts'
import { PendingProposals, type Waiter } from './pending.ts'

/**
 * Number of recently applied entries to cache. It exceeds the number of entries that can be applied
 * between the arrival of a forwarded entry and the arrival of the response that reports its index.
 */
const NEWEST = 4096

/** Options for a proposal. */
export interface ProposeOptions {
  /**
   * Time limit for the proposal. The entry may still be committed after the limit expires.
   * @default `defaultTimeoutMs`
   */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  /**
   * Transfers ownership of `data` to the log, which avoids a copy. The caller must never modify
   * `data` again, because only some members would see the change.
   */
  readonly handedOver?: boolean
}

/** The index of an applied entry and the result that the state machine returned for it. */
interface Applied {
  readonly index: number
  readonly result: unknown
}

/** Tracks proposed entries and membership changes from the call until they are applied. */
export class Proposals {
  readonly #settings: Settings
  readonly #raft: Raft
  readonly #loop: Loop
  readonly #leadership: Leadership
  readonly #forwards: Forwards
  readonly #disk: DiskSpace
  readonly #entries = new PendingProposals<Applied>()
  /**
   * The most recently applied entries. They are cached while forwarded proposals await a response,
   * because such a proposal may be applied before its response arrives.
   */
  readonly #newest: ({ index: number; term: number; applied: Applied } | undefined)[] = []
  readonly #changes = new PendingProposals<ChangeOutcome>()
  readonly #aborts = new Aborts()

  constructor(
    settings: Settings,
    raft: Raft,
    loop: Loop,
    leadership: Leadership,
    forwards: Forwards,
    disk: DiskSpace,
  ) {
    this.#settings = settings
    this.#raft = raft
    this.#loop = loop
    this.#leadership = leadership
    this.#forwards = forwards
    this.#disk = disk
  }

  get size(): number {
    return this.#entries.size + this.#forwards.size
  }

  /** Whether any proposal or membership change is waiting for its result. */
  get isWaiting(): boolean {
    return this.size > 0 || this.#changes.size > 0
  }

  /**
   * Submits a proposal. Only one promise is created per proposal, because there may be thousands of
   * proposals per second.
   */
  propose(data: Uint8Array, options: ProposeOptions): Promise<Applied> {
    try {
      return this.#propose(data, options)
    } catch (error) {
      return Promise.reject(error as Error)
    }
  }

  #propose(given: Uint8Array, options: ProposeOptions): Promise<Applied> {
    this.#loop.assertRunning(options.timeoutMs)
    this.#leadership.assertNotRemoved()
    checkData(given)
    const { maxEntryBytes, maxPending } = this.#settings
    if (given.length > maxEntryBytes) {
      this.#settings.metrics?.refused?.('entry')
      throw new RaftError(
        'TooLarge',
        `proposal of ${given.length} bytes exceeds the limit of ${maxEntryBytes} bytes`,
      )
    }
    if (options.signal?.aborted === true)
      throw new RaftError('ProposalDropped', 'the proposal was aborted before it was submitted', {
        cause: options.signal.reason,
      })
    if (this.size >= maxPending)
      throw new RaftError('ProposalDropped', `too many pending proposals (limit ${maxPending})`)
    // Only the leader's free disk space decides whether a proposal is accepted, so followers skip
    // this check.
    if (this.#leadership.leads()) this.#disk.mustSuffice()
    const deadlineMs = this.#loop.deadline(options.timeoutMs)
    const { forwardProposals } = this.#settings
    const data = options.handedOver === true ? given : new Uint8Array(given)
    if (forwardProposals && !this.#leadership.leads() && this.#raft.state.leader !== 0)
      return this.#forward(data, deadlineMs, options.signal)
    const { index, term } = this.#appended(this.#raft.propose(data))
    return this.#entries.wait(index, term, deadlineMs, options.signal)
  }

  #forward(
    data: Uint8Array,
    deadlineMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Applied> {
    this.#loop.schedule()
    return new Promise((resolve, reject) => {
      const release = signal && this.#aborts.on(signal, cause => reject(aborted(cause)))
      this.#forwards.ask({
        data,
        deadlineMs,
        placed: (index, term) => {
          release?.()
          if (signal?.aborted !== true)
            this.#placed({ index, term, deadlineMs, resolve, reject }, signal)
        },
        reject: error => {
          release?.()
          reject(error)
        },
      })
    })
  }

  /**
   * Records a forwarded proposal's log position. The entry may already be applied, because the
   * response and the entry arrive separately.
   */
  #placed(waiter: Waiter<Applied>, signal: AbortSignal | undefined): void {
    const { index, term, resolve, reject } = waiter
    if (index > this.#raft.state.log.applied) {
      this.#entries.add(waiter, signal)
      return
    }
    const entry = this.#newest[index % NEWEST]
    if (entry?.index === index && entry.term === term) resolve(entry.applied)
    else reject(new RaftError('OutcomeUnknown', `the outcome of entry ${index} is no longer known`))
  }

  proposeChange(change: Change): Promise<ChangeOutcome> {
    const { index, term } = this.#appended(this.#raft.proposeChange(change))
    return this.#changes.wait(index, term, this.#loop.deadline(undefined))
  }

  /**
   * @param results the state machine's results, one per normal entry
   * @param outcome the result of the last entry, if it is a membership change
   */
  applied(
    entries: readonly Entry[],
    normal: readonly Entry[],
    results: readonly unknown[],
    outcome: ChangeOutcome | undefined,
  ): void {
    if (this.#forwards.size > 0) this.#remember(normal, results)
    if (this.#entries.size > 0)
      for (let i = 0; i < normal.length; i++) {
        const { index, term } = normal[i] as Entry
        this.#entries.applied(index, term, { index, result: results[i] })
      }
    const last = entries.at(-1)
    if (last !== undefined && outcome !== undefined)
      this.#changes.applied(last.index, last.term, outcome)
  }

  /** Sends the proposals from one loop iteration to the leader as a batch. */
  flush(): void {
    this.#forwards.flush()
  }

  expire(nowMs: number): void {
    this.#forwards.expire(nowMs)
    this.#entries.expire(nowMs)
    this.#changes.expire(nowMs)
  }

  failAll(error: () => RaftError, except?: (index: number, term: number) => boolean): void {
    this.#forwards.failAll(error)
    this.#entries.failAll(error, except)
    this.#changes.failAll(error, except)
  }

  #remember(normal: readonly Entry[], results: readonly unknown[]): void {
    for (const [i, { index, term }] of normal.entries())
      this.#newest[index % NEWEST] = { index, term, applied: { index, result: results[i] } }
  }

  #appended(outcome: ProposeOutcome): { index: number; term: number } {
    if ('index' in outcome) {
      this.#loop.schedule()
      return outcome
    }
    switch (outcome.refused) {
      case 'notLeader':
        throw this.#leadership.notLeader()
      case 'transferring':
        throw new RaftError('ProposalDropped', 'a leadership transfer is in progress; try again')
      case 'full':
        throw new RaftError(
          'ProposalDropped',
          'too much data is waiting to be committed; try again later',
        )
      case 'pending':
        throw new RaftError('Refused', 'another membership change is still in progress')
    }
  }
}

function aborted(cause: unknown): RaftError {
  const text = 'the wait for the leader was aborted; the entry may still commit'
  return new RaftError('OutcomeUnknown', text, { cause })
}
