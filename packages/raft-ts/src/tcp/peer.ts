import type { Socket } from 'node:net'
import type { RaftClock } from '../options.ts'
import { FrameReader, framed, PING } from './frames.ts'

/**
 * Maximum total size of the messages queued for one member. Additional messages are dropped, which
 * is safe because Raft retransmits.
 */
export const MAX_WAITING_BYTES = 64 * 1024 * 1024
const FIRST_RETRY_MS = 10
const MAX_RETRY_MS = 1_000
/** Interval between pings, which detect a host that failed silently. */
const PING_EVERY_MS = 1_000
const SILENCE_MS = 3_000

export interface PeerDeps {
  readonly clock: RaftClock
  /** Opens a connection. The socket emits `close` on failure. */
  readonly connect: () => Socket
  /** The first frame sent on a connection, which identifies this member. */
  readonly hello: Uint8Array
  /**
   * Handles a message sent back over this outgoing connection by a peer that does not have this
   * member's address yet. An exception closes the connection.
   */
  readonly receive: (message: Uint8Array) => void
  /**
   * Called when the connection breaks or cannot be established. `refused` is true if nothing is
   * listening at the address.
   */
  readonly lost: (refused: boolean) => void
  /** Called on the first connection failure after startup or after a successful connection. */
  readonly failing: (error: string) => void
}

/** The connection to one member. It is opened immediately and reopened after each failure. */
export class Peer {
  readonly address: string
  readonly #deps: PeerDeps
  #socket: Socket | undefined
  #isOpen = false
  #isFailing = false
  #retryMs = FIRST_RETRY_MS
  #heardMs = 0
  #cancelTimer: () => void = () => undefined
  #closed = false

  constructor(address: string, deps: PeerDeps) {
    this.address = address
    this.#deps = deps
    this.#connect()
  }

  /**
   * @returns false if the message was dropped because there is no connection or the send queue is
   * full
   */
  send(message: readonly Uint8Array[]): boolean {
    const socket = this.#socket
    if (socket === undefined || !this.#isOpen || socket.writableLength > MAX_WAITING_BYTES)
      return false
    write(socket, framed(message))
    return true
  }

  close(): void {
    this.#closed = true
    this.#cancelTimer()
    this.#socket?.destroy()
  }

  #connect(): void {
    const socket = this.#deps.connect()
    let failure: NodeJS.ErrnoException | undefined
    this.#socket = socket
    this.#heardMs = this.#deps.clock.monotonic()
    socket.setNoDelay(true)
    // A TLS connection is ready after both ends have verified the certificates.
    socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => this.#opened(socket))
    const reader = new FrameReader()
    socket.on('data', (piece: Buffer) => {
      this.#heardMs = this.#deps.clock.monotonic()
      try {
        for (const message of reader.push(piece))
          if (message.length > 0) this.#deps.receive(message)
      } catch (error) {
        socket.destroy(error as Error)
      }
    })
    socket.on('error', error => {
      failure = error
    })
    socket.once('close', () => this.#broken(failure))
    this.#ping(socket)
  }

  #opened(socket: Socket): void {
    write(socket, framed([this.#deps.hello]))
    this.#isOpen = true
    this.#isFailing = false
    this.#retryMs = FIRST_RETRY_MS
  }

  #ping(socket: Socket): void {
    const { clock } = this.#deps
    this.#cancelTimer = clock.after(PING_EVERY_MS, () => {
      if (clock.monotonic() - this.#heardMs > SILENCE_MS) {
        socket.destroy()
        return
      }
      if (this.#isOpen) write(socket, PING)
      this.#ping(socket)
    })
  }

  #broken(failure: NodeJS.ErrnoException | undefined): void {
    this.#cancelTimer()
    this.#isOpen = false
    if (this.#closed) return
    this.#cancelTimer = this.#deps.clock.after(this.#retryMs, () => this.#connect())
    this.#retryMs = Math.min(2 * this.#retryMs, MAX_RETRY_MS)
    if (!this.#isFailing) this.#deps.failing(failure?.message ?? 'the connection was closed')
    this.#isFailing = true
    this.#deps.lost(failure?.code === 'ECONNREFUSED')
  }
}

/** Writes the parts of one frame together. */
export function write(socket: Socket, parts: readonly Uint8Array[]): void {
  socket.cork()
  for (const part of parts) socket.write(part)
  socket.uncork()
}
