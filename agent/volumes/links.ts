// Mutual TLS connections between the agents of two nodes, for volume transfers and backups. They
// are opened separately for each operation.
import { X509Certificate } from 'node:crypto'
import { type TLSSocket, connect, createServer } from 'node:tls'
import { verifyNodeCertificate } from '../../proto/certificate.ts'
import { joinAddress, splitAddress } from '../../runtime/address.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import type { LoopContext } from '../../runtime/loop.ts'
import { newId } from '../../runtime/random.ts'
import type { Identity } from '../identity/identity.ts'

/** Time allowed for the other node to authenticate and send its connection token. */
const HANDSHAKE_MS = 10_000
const HANDSHAKE_MAX_BYTES = 256
const KEEPALIVE_MS = 15_000

export interface VolumeLinkDeps extends LoopContext {
  /** The host:port address to listen on while at least one other node has permission to connect. */
  readonly listen: string
  /** The address at which other nodes can reach this host. */
  readonly address: string
  identity(): Identity
}

export interface OpenOffer {
  readonly address: string
  readonly token: string
  /** Rejects new connections and closes existing ones. */
  close(): void
}

interface Offer {
  readonly toNodeId: string
  readonly serve: (connection: TLSSocket) => void
  readonly connections: Set<TLSSocket>
}

export class VolumeLinks {
  readonly #deps: VolumeLinkDeps
  readonly #offers = new Map<string, Offer>()
  #listening: Promise<{ readonly port: number; close(): void }> | undefined

  constructor(deps: VolumeLinkDeps) {
    this.#deps = deps
  }

  get nodeId(): string {
    return this.#deps.identity().nodeId
  }

  /**
   * Creates an offer: a token that allows one node to connect until the offer is closed. The server
   * listens only while at least one offer is open.
   * @throws StatusError FailedPrecondition if the port is unavailable
   */
  async offer(toNodeId: string, serve: Offer['serve']): Promise<OpenOffer> {
    const token = newId(this.#deps.random) + newId(this.#deps.random)
    const offer: Offer = { toNodeId, serve, connections: new Set() }
    this.#offers.set(token, offer)
    const close = (): void => {
      if (!this.#offers.delete(token)) return
      for (const connection of offer.connections) connection.destroy()
      if (this.#offers.size > 0) return
      this.#listening?.then(listener => listener.close()).catch(() => undefined)
      this.#listening = undefined
    }
    try {
      this.#listening ??= this.#listen()
      const { port } = await this.#listening
      return { address: joinAddress(this.#deps.address, port), token, close }
    } catch (cause) {
      close()
      const message = `cannot listen on ${this.#deps.listen} for volume transfers: ${messageOf(cause)}`
      throw new StatusError('FailedPrecondition', message, { cause })
    }
  }

  /**
   * Connects to another node that has offered to accept a connection.
   * @throws StatusError Unavailable if the node is unreachable, PermissionDenied if the peer is not
   * the expected node
   */
  connect(
    offer: { readonly address: string; readonly token: string },
    nodeId: string,
  ): Promise<TLSSocket> {
    const { host, port } = splitAddress(offer.address)
    const socket = connect({ host, port, ...this.#material(), rejectUnauthorized: false })
    const ready = new Promise<TLSSocket>((resolve, reject) => {
      socket.once('error', cause => {
        const message = `cannot connect to ${offer.address} for a volume transfer: ${messageOf(cause)}`
        reject(new StatusError('Unavailable', message, { cause }))
      })
      socket.once('secureConnect', () => {
        const problem = this.#verifyPeer(socket, nodeId)
        if (problem !== '')
          return reject(new StatusError('PermissionDenied', `${offer.address}: ${problem}`))
        socket.setKeepAlive(true, KEEPALIVE_MS)
        socket.write(`${offer.token}\n`)
        resolve(socket)
      })
    })
    return withTimeout(
      this.#deps.clock,
      HANDSHAKE_MS,
      `connecting to ${offer.address}`,
      ready,
    ).catch((error: unknown) => {
      socket.destroy()
      throw error
    })
  }

  #listen(): Promise<{ readonly port: number; close(): void }> {
    const { host, port } = splitAddress(this.#deps.listen)
    const server = createServer(
      { ...this.#material(), requestCert: true, rejectUnauthorized: false, noDelay: true },
      socket => this.#handshake(socket),
    )
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      server.listen(port, host, () => {
        server.on('error', error =>
          this.#deps.log.warn('volume transfer listener failed', { error: error.message }),
        )
        const address = server.address()
        const bound = typeof address === 'object' && address ? address.port : port
        resolve({ port: bound, close: () => server.close() })
      })
    })
  }

  /**
   * Reads the token from a new connection and hands the connection to the offer with that token,
   * provided that the peer is the node for which the token was issued.
   */
  #handshake(socket: TLSSocket): void {
    socket.on('error', () => socket.destroy())
    const cancel = this.#deps.clock.after(HANDSHAKE_MS, () => socket.destroy())
    socket.once('close', cancel)
    let read = Buffer.alloc(0)
    const onReadable = (): void => {
      for (
        let piece = socket.read() as Buffer | null;
        piece;
        piece = socket.read() as Buffer | null
      )
        read = Buffer.concat([read, piece])
      const end = read.indexOf('\n')
      if (end < 0) {
        if (read.length > HANDSHAKE_MAX_BYTES) socket.destroy()
        return
      }
      socket.off('readable', onReadable)
      cancel()
      const offer = this.#offers.get(read.subarray(0, end).toString('latin1'))
      const problem = offer
        ? this.#verifyPeer(socket, offer.toNodeId)
        : 'the token does not match any pending transfer'
      if (!offer || problem !== '') {
        this.#deps.log.warn('rejected volume transfer connection', { reason: problem })
        return void socket.destroy()
      }
      if (end + 1 < read.length) socket.unshift(read.subarray(end + 1))
      socket.setKeepAlive(true, KEEPALIVE_MS)
      offer.connections.add(socket)
      socket.once('close', () => offer.connections.delete(socket))
      offer.serve(socket)
    }
    socket.on('readable', onReadable)
  }

  /**
   * Verifies that the peer is the given node of this cluster. Returns the reason if it is not,
   * otherwise an empty string.
   */
  #verifyPeer(socket: TLSSocket, nodeId: string): string {
    const { clusterId, rootPems } = this.#deps.identity()
    const peer = socket.getPeerX509Certificate()
    if (!peer) return 'the peer did not present a certificate'
    const roots = rootPems.map(pem => new X509Certificate(pem))
    const verdict = verifyNodeCertificate(peer, roots, clusterId, this.#deps.clock.now())
    if (!verdict.ok) return verdict.reason
    return verdict.identity.nodeId === nodeId
      ? ''
      : `the peer is a different node (${verdict.identity.nodeId})`
  }

  #material(): { key: string; cert: string; ca: string[]; minVersion: 'TLSv1.3' } {
    const { keyPem, certificatePem, rootPems } = this.#deps.identity()
    return { key: keyPem, cert: certificatePem, ca: [...rootPems], minVersion: 'TLSv1.3' }
  }
}
