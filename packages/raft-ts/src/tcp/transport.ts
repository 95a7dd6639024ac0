import { connect as connectPlain, createServer, type Server, type Socket } from 'node:net'
import { connect as connectSecurely, createServer as createSecureServer } from 'node:tls'
import { encodeMessageParts } from '../codec/message.ts'
import { RaftError, raftError } from '../errors.ts'
import type { RaftNode } from '../node.ts'
import type { RaftClock, RaftLogger } from '../options.ts'
import type { Member, Message } from '../types.ts'
import { splitAddress } from './address.ts'
import { FrameReader, framed, PING } from './frames.ts'
import { hello, memberIn } from './hello.ts'
import { MAX_WAITING_BYTES, Peer, write } from './peer.ts'
import { systemClock } from './system-clock.ts'

/** Time limit for receiving the first frame on an incoming connection. */
const HELLO_MS = 3_000

/**
 * PEM-encoded certificates and key. Two members accept each other if `ca` signed both of their
 * certificates.
 */
export interface TlsOptions {
  readonly key: string | Buffer
  readonly cert: string | Buffer
  readonly ca: string | Buffer
  /**
   * The host name that appears in every member's certificate. Defaults to the host part of each
   * member's address.
   */
  readonly servername?: string
}

/** Options for `TcpTransport`. */
export interface TcpTransportOptions {
  /** The local member's ID, as in `RaftNodeOptions`. */
  readonly id: number
  /**
   * `host:port` to listen on; port 0 selects a free port. Other members connect to the address in
   * the membership.
   */
  readonly listen: string
  /** The cluster ID, as in `RaftNodeOptions`. */
  readonly clusterId?: string
  /**
   * TLS settings. Without TLS, anyone who can connect to the port can read all data and send
   * messages, so omit this only on a private network.
   */
  readonly tls?: TlsOptions
  readonly log?: RaftLogger
  /** @default systemClock */
  readonly clock?: RaftClock
}

/**
 * Maintains a connection to each member. To use it, pass `send` to `RaftNode.open`, call
 * `setMembers` with the current members from each `onChange` callback, and call `attach` with the
 * node.
 */
export class TcpTransport {
  readonly #options: TcpTransportOptions
  readonly #clock: RaftClock
  readonly #server: Server
  readonly #peers = new Map<number, Peer>()
  /** Incoming connections, keyed by member ID. */
  readonly #inbound = new Map<number, Socket>()
  readonly #sockets = new Set<Socket>()
  #node: RaftNode | undefined

  private constructor(options: TcpTransportOptions) {
    const { tls } = options
    this.#options = options
    this.#clock = options.clock ?? systemClock
    const accept = (socket: Socket): void => this.#accept(socket)
    this.#server = tls
      ? createSecureServer({ ...tls, requestCert: true, rejectUnauthorized: true }, accept)
      : createServer(accept)
  }

  /** @throws RaftError `Refused` if the transport cannot listen on the address */
  static async listen(options: TcpTransportOptions): Promise<TcpTransport> {
    const address = splitAddress(options.listen)
    try {
      const transport = new TcpTransport(options)
      const server = transport.#server
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject)
        server.listen(address, resolve)
      })
      server.on('error', error =>
        options.log?.warn('the listener failed', { error: String(error) }),
      )
      return transport
    } catch (error) {
      throw raftError('Refused', `member ${options.id} cannot listen on ${options.listen}`, error)
    }
  }

  /** The port that the transport is listening on. */
  get port(): number {
    const address = this.#server.address()
    return address !== null && typeof address === 'object' ? address.port : 0
  }

  /** Passes received messages to the node from now on. */
  attach(node: RaftNode): void {
    this.#node = node
    this.setMembers(node.status().members)
  }

  /**
   * Sends messages without waiting. If there is no outgoing connection to the recipient, as when a
   * new member responds to its leader, the recipient's incoming connection is used.
   */
  readonly send = (messages: readonly Message[]): void => {
    for (const message of messages) {
      const parts = encodeMessageParts(message, this.#options.clusterId)
      if (this.#peers.get(message.to)?.send(parts) === true) continue
      const socket = this.#inbound.get(message.to)
      if (socket !== undefined && socket.writableLength <= MAX_WAITING_BYTES)
        write(socket, framed(parts))
    }
  }

  /** Connects to each of the given members, and disconnects from all others. */
  readonly setMembers = (members: readonly Member[]): void => {
    const wanted = new Map(members.map(({ id, address }) => [id, address]))
    wanted.delete(this.#options.id)
    for (const [id, peer] of this.#peers) {
      if (wanted.get(id) === peer.address) continue
      peer.close()
      this.#peers.delete(id)
    }
    for (const [id, address] of wanted) if (!this.#peers.has(id)) this.#open(id, address)
  }

  /** Closes all connections. Call this after the node has stopped. */
  async close(): Promise<void> {
    this.setMembers([])
    this.#node = undefined
    const closed = new Promise<void>(resolve => {
      this.#server.close(() => resolve())
    })
    for (const socket of this.#sockets) socket.destroy()
    await closed
  }

  #open(id: number, address: string): void {
    const { log, tls } = this.#options
    let target: ReturnType<typeof splitAddress>
    try {
      target = splitAddress(address)
    } catch (error) {
      log?.error('cannot connect to member: invalid address', { member: id, error: String(error) })
      return
    }
    const connect = (): Socket =>
      tls ? connectSecurely({ ...target, ...tls }) : connectPlain(target)
    const peer = new Peer(address, {
      clock: this.#clock,
      connect,
      hello: hello(this.#options.id),
      receive: message => this.#node?.receive(message),
      failing: error => log?.warn('member is unreachable', { member: id, address, error }),
      lost: refused => {
        this.#node?.reportUnreachable(id, { isGone: refused && !this.#inbound.has(id) })
      },
    })
    this.#peers.set(id, peer)
  }

  #accept(socket: Socket): void {
    const reader = new FrameReader()
    let from: number | undefined
    this.#sockets.add(socket)
    socket.setNoDelay(true)
    const cancel = this.#clock.after(HELLO_MS, () => {
      if (from === undefined) socket.destroy()
    })
    socket.on('data', (piece: Buffer) => {
      try {
        for (const frame of reader.push(piece)) {
          if (from === undefined) from = this.#greeted(memberIn(frame), socket)
          else if (frame.length === 0) write(socket, PING)
          else this.#node?.receive(frame)
        }
      } catch (error) {
        this.#options.log?.warn('closed an incoming connection after an error', {
          member: from,
          error: String(error),
        })
        socket.destroy()
      }
    })
    // Ignore socket errors. A `close` event always follows, and its handler cleans up.
    socket.on('error', () => undefined)
    socket.once('close', () => {
      cancel()
      this.#sockets.delete(socket)
      if (from === undefined || this.#inbound.get(from) !== socket) return
      this.#inbound.delete(from)
      this.#node?.reportUnreachable(from)
    })
  }

  /**
   * Registers a member's incoming connection. Any earlier connection is closed, because a member
   * reconnects only after losing its previous connection.
   */
  #greeted(id: number, socket: Socket): number {
    if (id === this.#options.id)
      throw new RaftError(
        'Refused',
        `the connecting peer claims to be member ${id}, which is this member's own ID`,
      )
    const former = this.#inbound.get(id)
    this.#inbound.set(id, socket)
    former?.destroy()
    return id
  }
}
