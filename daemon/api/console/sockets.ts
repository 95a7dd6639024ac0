import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { WebSocketServer, type WebSocket } from 'ws'
import type { Clock } from '../../../runtime/clock.ts'
import type { ResourcePool } from '../../../runtime/resources.ts'

const MAX_MESSAGE_BYTES = 1024 * 1024
/** A client that does not respond to a ping within this time is disconnected. */
const PING_MS = 15_000
/** WebSocket close code. */
const TRY_AGAIN_LATER = 1013

/** Accepts WebSocket connections from the console. */
export class ConsoleSocketServer {
  readonly #server = new WebSocketServer({
    noServer: true,
    maxPayload: MAX_MESSAGE_BYTES,
    perMessageDeflate: false,
  })
  readonly #clock: Clock
  readonly #pool: ResourcePool

  constructor(clock: Clock, pool: ResourcePool) {
    this.#pool = pool
    this.#clock = clock
  }

  /**
   * @param serve called with the open connection and a signal that is aborted when the connection
   * closes
   */
  accept(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    serve: (client: ConsoleSocket) => Promise<void>,
  ): void {
    this.#server.handleUpgrade(request, socket, head, connection => {
      const closed = new AbortController()
      connection.on('close', () => closed.abort())
      connection.on('error', () => closed.abort())
      const release = this.#pool.tryAcquire()
      if (!release) return connection.close(TRY_AGAIN_LATER)
      this.#watch(connection, closed.signal)
      const client = new ConsoleSocket(connection, closed.signal, this.#clock)
      serve(client)
        .finally(release)
        .then(
          () => connection.close(),
          () => connection.terminate(),
        )
    })
  }

  #watch(connection: WebSocket, signal: AbortSignal): void {
    let isAlive = true
    connection.on('pong', () => (isAlive = true))
    const ping = (): void => {
      if (!isAlive) return connection.terminate()
      isAlive = false
      connection.ping()
      cancel = this.#clock.after(PING_MS, ping)
    }
    let cancel = this.#clock.after(PING_MS, ping)
    signal.addEventListener('abort', () => cancel(), { once: true })
  }
}

export class ConsoleSocket {
  readonly connection: WebSocket
  readonly signal: AbortSignal
  readonly clock: Clock

  constructor(connection: WebSocket, signal: AbortSignal, clock: Clock) {
    this.clock = clock
    this.connection = connection
    this.signal = signal
  }

  /**
   * Resolves once the message has been written to the socket, so that a slow client applies
   * backpressure.
   */
  send(message: Uint8Array | object): Promise<void> {
    const data = message instanceof Uint8Array ? message : JSON.stringify(message)
    return new Promise((resolve, reject) => {
      this.connection.send(data, error => (error ? reject(error) : resolve()))
    })
  }
}
