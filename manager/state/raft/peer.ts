import type { Message } from 'raft-ts'
import { Backoff } from '../../../runtime/backoff.ts'
import { StatusError, messageOf, toStatusError } from '../../../runtime/errors.ts'
import type { LoopContext } from '../../../runtime/loop.ts'
import { type RaftEnvelope, packEnvelope, type RaftStream } from './envelope.ts'
import { Outbox } from './outbox.ts'

/**
 * Maximum number of unsent envelopes on a stream. Additional messages wait in the outbox, where
 * they can still be dropped.
 */
export const MAX_BACKLOG = 16
const FULL_RETRY_MS = 5
/** A stream that accepts no data for this long is considered dead. */
const STALL_MS = 3_000
const FIRST_RETRY_MS = 50
const MAX_RETRY_MS = 1_000
/**
 * A stream that stays open this long is considered healthy. If a healthy stream breaks, the peer is
 * redialed almost immediately, so that a refused connection reveals whether the peer's process has
 * exited.
 */
const GOOD_AFTER_MS = 2_000
const GOOD_RETRY_MS = 10
/**
 * Minimum interval between dial attempts to a peer that is known to be up because it is sending
 * messages.
 */
const MIN_DIAL_GAP_MS = 50

/** Dependencies for connecting to other members. */
export interface RaftLinkDeps extends LoopContext {
  readonly clusterId: string
  /**
   * Opens a stream to the Raft service at host:port. A connection failure closes the stream with an
   * error.
   */
  readonly dial: (address: string) => RaftStream
}

export interface PeerDeps extends RaftLinkDeps {
  /**
   * Handles an envelope received on the outbound stream. If it throws, the stream is closed with
   * that error.
   */
  readonly receive: (envelope: RaftEnvelope) => void
  /**
   * Called when the stream breaks or cannot be opened. `refused` is true if the connection was
   * refused.
   */
  readonly lost: (refused: boolean) => void
  readonly sent: (bytes: number) => void
  readonly dropped: (messages: number) => void
}

/**
 * A persistent stream to one member. It is opened immediately, reopened when it breaks, and fed
 * from a bounded outbox.
 */
export class Peer {
  readonly address: string
  readonly #deps: PeerDeps
  readonly #outbox = new Outbox()
  readonly #backoff: Backoff
  #stream: RaftStream | undefined
  #dialedAtMs = 0
  #cancelDial: (() => void) | undefined
  #cancelFlush: (() => void) | undefined
  #blockedSinceMs: number | undefined
  #reported = 0
  #closed = false

  constructor(address: string, deps: PeerDeps) {
    this.address = address
    this.#deps = deps
    this.#backoff = new Backoff(deps.random, { firstMs: FIRST_RETRY_MS, maxMs: MAX_RETRY_MS })
  }

  get connected(): boolean {
    return this.#stream !== undefined
  }

  /**
   * Dials the peer. Sends an empty envelope first, so that the peer validates the cluster ID right
   * away.
   */
  open(): void {
    const { clock, dial } = this.#deps
    this.#cancelDial = undefined
    if (this.#closed || this.#stream) return
    this.#dialedAtMs = clock.monotonic()
    let stream: RaftStream
    try {
      stream = dial(this.address)
    } catch (error) {
      this.#broken(toStatusError(error))
      return
    }
    this.#stream = stream
    stream.onMessage(envelope => this.#received(stream, envelope))
    stream.onEnd(error => {
      if (this.#stream === stream) this.#broken(error)
    })
    if (this.#stream !== stream) return
    if (this.#outbox.length === 0) stream.send({ clusterId: this.#deps.clusterId, messages: [] })
    this.flush()
  }

  /** Queues a message for the next flush(). */
  put(message: Message): void {
    this.#outbox.put(message)
  }

  flush(): void {
    const stream = this.#stream
    if (stream === undefined) return
    while (this.#outbox.length > 0 && stream.backlog < MAX_BACKLOG) {
      const { envelope, bytes } = packEnvelope(this.#deps.clusterId, this.#outbox)
      stream.send(envelope)
      this.#deps.sent(bytes)
      this.#blockedSinceMs = undefined
    }
    this.#reportDropped()
    if (this.#outbox.length > 0) this.#waitForRoom(stream)
  }

  /** Resets the backoff after a message is received from the peer. */
  heard(): void {
    this.#backoff.reset()
    if (this.#cancelDial === undefined) return
    if (this.#deps.clock.monotonic() - this.#dialedAtMs < MIN_DIAL_GAP_MS) return
    this.#cancelDial()
    this.open()
  }

  close(): void {
    this.#closed = true
    this.#cancelDial?.()
    this.#cancelFlush?.()
    const stream = this.#stream
    this.#stream = undefined
    stream?.end()
  }

  #received(stream: RaftStream, envelope: RaftEnvelope): void {
    if (this.#stream !== stream) return
    try {
      this.#deps.receive(envelope)
    } catch (error) {
      const status = toStatusError(error)
      this.#broken(status)
      stream.end(status)
    }
  }

  #waitForRoom(stream: RaftStream): void {
    const { clock } = this.#deps
    this.#blockedSinceMs ??= clock.monotonic()
    if (clock.monotonic() - this.#blockedSinceMs > STALL_MS) {
      const error = new StatusError(
        'Unavailable',
        `${this.address} has not accepted any raft messages for ${STALL_MS} ms`,
      )
      this.#broken(error)
      stream.end(error)
      return
    }
    this.#cancelFlush ??= clock.after(FULL_RETRY_MS, () => {
      this.#cancelFlush = undefined
      this.flush()
    })
  }

  #broken(error: StatusError | undefined): void {
    const { clock, log, lost } = this.#deps
    this.#stream = undefined
    this.#blockedSinceMs = undefined
    this.#outbox.clear()
    this.#reportDropped()
    if (this.#closed) return
    const wasGood = clock.monotonic() - this.#dialedAtMs > GOOD_AFTER_MS
    if (wasGood) this.#backoff.reset()
    const delayMs = wasGood ? GOOD_RETRY_MS : this.#backoff.nextMs()
    log.debug('raft connection lost', {
      address: this.address,
      error: messageOf(error ?? 'ended'),
      retryMs: delayMs,
    })
    this.#cancelDial = clock.after(delayMs, () => this.open())
    lost(isRefused(error))
  }

  #reportDropped(): void {
    const { dropped } = this.#outbox
    if (dropped > this.#reported) this.#deps.dropped(dropped - this.#reported)
    this.#reported = dropped
  }
}

/** Whether the error is a refused connection. */
function isRefused(error: StatusError | undefined): boolean {
  const cause = error?.cause as NodeJS.ErrnoException | undefined
  return cause?.code === 'ECONNREFUSED'
}
