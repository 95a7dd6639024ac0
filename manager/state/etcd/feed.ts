// Tracks changes to the cluster's keys in etcd. It lists the keys that it has not read yet at a
// single revision, then watches from the next revision. Whenever the watch closes, it lists the
// keys again, so it never depends on etcd's history.
import { Backoff } from '../../../runtime/backoff.ts'
import { sleep } from '../../../runtime/clock.ts'
import { detach } from '../../../runtime/detach.ts'
import { StatusError, hasCode, messageOf } from '../../../runtime/errors.ts'
import type { EtcdEntry, EtcdEvent } from './client.ts'
import { type EtcdKeys, after, endOf } from './keys.ts'
import type { EtcdDeps } from './parts.ts'
import { type SnapshotPointer, parsed } from './group-view.ts'

/**
 * Consumes the feed. Any error that it throws terminates the process, because an unreadable log
 * entry must not be skipped.
 */
export interface EtcdFeedReader {
  /**
   * Key of the final record in the most recently applied log entry, or '' if no entry has been
   * applied yet.
   */
  readonly position: string
  /** @throws StatusError when the state belongs to another cluster */
  check(cluster: EtcdEntry | undefined): void
  /** Whether entries after `position` were removed, so that the snapshot must be restored first. */
  needs(snapshot: EtcdEntry | undefined): boolean
  restore(snapshot: EtcdEntry, sealed: Uint8Array): Promise<void>
  /** Consumes the next log record. */
  take(record: EtcdEntry): void
  /** Replaces the manager group's keys with a listing that was read at a single revision. */
  list(group: readonly EtcdEntry[]): void
  /** Applies one change to the manager group's keys. */
  change(event: EtcdEvent): void
}

export interface FeedOptions extends EtcdDeps {
  readonly reader: EtcdFeedReader
  /** See ensureHistory(). */
  readonly ensureHistory: (snapshot: EtcdEntry | undefined, at: number) => Promise<void>
  readonly onFatal: (error: Error) => void
}

/** Number of records fetched per request. */
const PAGE = 100
/**
 * The watch is restarted if a write that is known to have happened is not delivered within this
 * time.
 */
const STALLED_MS = 2_000

/** An error thrown by the reader, as opposed to a connection error. */
class Unreadable extends Error {}

export class EtcdFeed {
  /** The error that is currently preventing the feed from receiving updates from etcd. */
  trouble: StatusError | undefined
  readonly #options: FeedOptions
  readonly #backoff: Backoff
  readonly #stopping = new AbortController()
  #waiting: { readonly revision: number; readonly resolve: () => void }[] = []
  #revision = 0
  #giveUp: (reason: StatusError) => void = () => undefined

  constructor(options: FeedOptions) {
    this.#options = options
    this.#backoff = new Backoff(options.random, { firstMs: 50, maxMs: 1_000 })
  }

  /**
   * Reads the current state and starts watching it. If etcd is unreachable, the feed retries in the
   * background.
   * @throws StatusError if the failure is not transient
   */
  async start(): Promise<void> {
    let next: number | undefined
    try {
      next = await this.#catchUp()
    } catch (error) {
      if (error instanceof Unreadable) throw error.cause
      if (!hasCode(error, 'Unavailable', 'OutOfRange')) throw error
      this.#failed(error)
    }
    detach(this.#options.log, 'etcd watch', this.#follow(next))
  }

  /**
   * Resolves once everything up to `revision` has been read.
   * @throws StatusError DeadlineExceeded
   */
  until(revision: number, limitMs: number): Promise<void> {
    if (this.#revision >= revision) return Promise.resolve()
    const { clock } = this.#options
    return new Promise((resolve, reject) => {
      const waiter = { revision, resolve: () => end(resolve) }
      const late = new StatusError(
        'DeadlineExceeded',
        `timed out waiting for this manager to catch up to etcd revision ${revision}`,
      )
      const cancels = [
        clock.after(STALLED_MS, () => this.#giveUp(late)),
        clock.after(limitMs, () => end(() => reject(late))),
      ]
      const end = (settle: () => void): void => {
        for (const cancel of cancels) cancel()
        this.#waiting = this.#waiting.filter(other => other !== waiter)
        settle()
      }
      this.#waiting.push(waiter)
    })
  }

  stop(): void {
    const reason = new StatusError('Cancelled', 'this manager is shutting down')
    this.#stopping.abort(reason)
    this.#giveUp(reason)
  }

  async #follow(first: number | undefined): Promise<void> {
    const { signal } = this.#stopping
    let next = first
    while (!signal.aborted) {
      try {
        next ??= await this.#catchUp()
        this.trouble = undefined
        await this.#watch(next)
      } catch (error) {
        if (signal.aborted) return
        if (error instanceof Unreadable) {
          this.#options.onFatal(error.cause as Error)
          return
        }
        this.#failed(error)
        await sleep(this.#options.clock, this.#backoff.nextMs(), signal).catch(() => undefined)
      }
      next = undefined
    }
  }

  #failed(error: unknown): void {
    // Log only the first of consecutive failures.
    if (this.trouble === undefined) {
      this.#options.log.warn('etcd: failed to watch the log, will retry', {
        error: messageOf(error),
      })
    }
    this.trouble = error as StatusError
  }

  /**
   * Reads everything up to the current revision.
   * @returns the revision to watch from
   */
  async #catchUp(): Promise<number> {
    const { client, keys, reader } = this.#options
    const { entry: cluster, revision: at } = await client.get(keys.cluster)
    read(() => reader.check(cluster))
    const [snapshot] = (await client.list(keys.snapshot, undefined, { at })).entries
    // Revisions decrease when etcd is restored.
    if (at < this.#revision) this.#revision = 0
    await this.#options.ensureHistory(snapshot, at).catch((cause: unknown) => {
      throw hasCode(cause, 'DataLoss') ? new Unreadable('unreadable', { cause }) : cause
    })
    if (snapshot && reader.needs(snapshot)) await this.#restore(snapshot, at)
    for await (const record of this.#all(after(reader.position || keys.log), endOf(keys.log), at))
      read(() => reader.take(record))
    const group: EtcdEntry[] = []
    for await (const entry of this.#all(keys.group, endOf(keys.group), at)) group.push(entry)
    read(() => reader.list(group))
    this.#backoff.reset()
    this.#reached(at)
    return at + 1
  }

  async #restore(snapshot: EtcdEntry, at: number): Promise<void> {
    const { chunks } = parsed(snapshot) as SnapshotPointer
    const pieces: Uint8Array[] = []
    for await (const { value } of this.#all(chunks, endOf(chunks), at, 1)) pieces.push(value)
    try {
      await this.#options.reader.restore(snapshot, Buffer.concat(pieces))
    } catch (cause) {
      throw new Unreadable('unreadable', { cause })
    }
  }

  async *#all(
    from: string,
    to: string,
    at: number,
    limit = PAGE,
  ): AsyncGenerator<EtcdEntry, void, undefined> {
    for (let next = from; ;) {
      const { entries, more } = await this.#options.client.list(next, to, { at, limit })
      yield* entries
      const last = entries.at(-1)
      if (!more || last === undefined) return
      next = after(last.key)
      // Yield to other work, because reading a long log takes a while.
      await sleep(this.#options.clock, 0)
    }
  }

  /** Applies watch events until the watch ends. */
  #watch(from: number): Promise<never> {
    const { client, keys, reader } = this.#options
    return new Promise((_, reject) => {
      const end = (error: Error): void => {
        cancel()
        reject(error)
      }
      const cancel = client.watch(keys.live, endOf(keys.live), from, {
        events: (events, revision) => {
          try {
            for (const event of events) {
              if (event.key === keys.snapshot && event.value && reader.needs(event as EtcdEntry))
                throw new StatusError('Unavailable', 'the log was replaced; reloading the state')
              read(() => applyEvent(reader, keys, event))
            }
          } catch (error) {
            return end(error as Error)
          }
          // A response without events reports etcd's current revision, which does not indicate how
          // far this watch has progressed.
          if (events.length > 0) this.#reached(Math.min(revision, events.at(-1)?.revision ?? 0))
        },
        ended: reject,
      })
      this.#giveUp = end
      if (this.#stopping.signal.aborted) end(this.#stopping.signal.reason as Error)
    })
  }

  #reached(revision: number): void {
    this.#revision = Math.max(this.#revision, revision)
    for (const waiter of this.#waiting) if (waiter.revision <= this.#revision) waiter.resolve()
  }
}

function applyEvent(reader: EtcdFeedReader, keys: EtcdKeys, event: EtcdEvent): void {
  if (!event.key.startsWith(keys.log)) reader.change(event)
  // Deletions can be ignored, because deleted records are covered by a snapshot.
  else if (event.value !== undefined) reader.take(event as EtcdEntry)
}

function read(work: () => void): void {
  try {
    work()
  } catch (cause) {
    throw new Unreadable('unreadable', { cause })
  }
}
