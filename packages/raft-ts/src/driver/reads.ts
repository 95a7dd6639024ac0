import { RaftError } from '../errors.ts'
import { Aborts } from './aborts.ts'

interface Reader {
  deadlineMs: number
  readonly resolve: (index: number) => void
  readonly reject: (error: RaftError) => void
}

/**
 * Manages this node's linearizable reads. At most one ReadIndex request is in flight. Later reads
 * share the next request, because a response covers only reads that started before its request.
 */
export class Reads {
  readonly #ask: (context: number) => boolean
  readonly #retryMs: number
  readonly #aborts = new Aborts()
  #context: number
  #queued: Reader[] = []
  /** Unconfirmed reads, grouped by the first request that covers them, oldest first. */
  #asked: { context: number; readers: Reader[] }[] = []
  #askedMs = 0
  /** Confirmed reads that are waiting for the state machine to catch up. */
  #confirmed: { index: number; readers: Reader[] }[] = []

  /**
   * @param firstContext a random start value, so that a response to a request from before a restart
   * cannot match a new request
   */
  constructor(firstContext: number, retryMs: number, ask: (context: number) => boolean) {
    this.#context = firstContext
    this.#retryMs = retryMs
    this.#ask = ask
  }

  get size(): number {
    let size = this.#queued.length
    for (const { readers } of this.#asked) size += readers.length
    for (const { readers } of this.#confirmed) size += readers.length
    return size
  }

  wait(deadlineMs: number, signal?: AbortSignal): Promise<number> {
    const { promise, reader } = readerUntil(deadlineMs)
    this.#queued.push(reader)
    if (signal === undefined) return promise
    const release = this.#aborts.on(signal, cause => {
      reader.reject(new RaftError('ProposalDropped', 'the read was aborted', { cause }))
      // Mark the read as expired, so that the next deadline check removes it.
      reader.deadlineMs = Number.NEGATIVE_INFINITY
    })
    return promise.finally(release)
  }

  /**
   * Sends a ReadIndex request if reads are queued and no request is in flight. Retries an overdue
   * request, whose response remains valid, because a round trip may exceed the retry interval.
   */
  poll(nowMs: number): void {
    const isDue =
      this.#asked.length > 0 ? nowMs - this.#askedMs >= this.#retryMs : this.#queued.length > 0
    if (!isDue) return
    const context = ++this.#context
    if (!this.#ask(context)) return
    this.#askedMs = nowMs
    if (this.#queued.length > 0) this.#asked.push({ context, readers: this.#queued })
    this.#queued = []
  }

  /** Confirms the reads that started before request `context` was sent. */
  answered(context: number, index: number): void {
    if (context > this.#context) return
    this.#asked = this.#asked.filter(read => {
      if (read.context > context) return true
      this.#confirmed.push({ index, readers: read.readers })
      return false
    })
  }

  applied(index: number): void {
    if (this.#confirmed.length === 0) return
    this.#confirmed = this.#confirmed.filter(read => {
      if (read.index > index) return true
      for (const reader of read.readers) reader.resolve(read.index)
      return false
    })
  }

  expire(nowMs: number): void {
    const alive = (reader: Reader): boolean => {
      if (reader.deadlineMs > nowMs) return true
      reader.reject(new RaftError('Timeout', 'no leader confirmed the read in time'))
      return false
    }
    this.#queued = this.#queued.filter(alive)
    for (const read of this.#asked) read.readers = read.readers.filter(alive)
    this.#asked = this.#asked.filter(read => read.readers.length > 0)
    for (const read of this.#confirmed) read.readers = read.readers.filter(alive)
  }

  failAll(error: () => RaftError): void {
    const groups = [
      this.#queued,
      ...this.#asked.map(a => a.readers),
      ...this.#confirmed.map(c => c.readers),
    ]
    this.#queued = []
    this.#asked = []
    this.#confirmed = []
    for (const reader of groups.flat()) reader.reject(error())
  }
}

function readerUntil(deadlineMs: number): { promise: Promise<number>; reader: Reader } {
  let reader: Reader | undefined
  const promise = new Promise<number>((resolve, reject) => {
    reader = { deadlineMs, resolve, reject }
  })
  return { promise, reader: reader as Reader }
}
