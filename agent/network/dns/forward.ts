import type { Registry } from 'prom-client'
import { BoundedMap } from '../../../runtime/collections.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { Random } from '../../../runtime/random.ts'
import { ResourcePool } from '../../../runtime/resources.ts'
import { MAX_SERVERS, parseResolvConf, type ResolvConf } from './resolv-conf.ts'
import type { DnsSockets, Transport } from './sockets.ts'

const SERVER_TIMEOUT_MS = 2_000
const RESOLV_CONF = '/etc/resolv.conf'
const RESOLV_CONF_AGE_MS = 5_000
const HEADER_BYTES = 12
/** Maximum number of server lists for which the preferred server is cached. */
const MAX_LISTS = 1_000
/** Response codes that cause a retry on the next server: SERVFAIL and REFUSED. */
const RETRY_CODES = new Set([2, 5])

export interface ForwarderDeps {
  readonly clock: Clock
  readonly random: Random
  readonly fs: Fs
  readonly sockets: DnsSockets
  readonly registry: Registry
  /** Addresses of this node's DNS servers. Queries must never be forwarded to them. */
  readonly own: () => ReadonlySet<string>
}

/** Forwards queries for names outside the cluster to upstream DNS servers, trying each in turn. */
export class Forwarder {
  readonly #deps: ForwarderDeps
  readonly #pending: ResourcePool
  /** For each list of upstream DNS servers, the server that responded most recently. */
  readonly #preferred = new BoundedMap<string, string>(MAX_LISTS)
  #host: Promise<ResolvConf> = Promise.resolve(parseResolvConf(''))
  #readMs = -Infinity

  constructor(deps: ForwarderDeps) {
    this.#deps = deps
    this.#pending = new ResourcePool(deps.registry, 'dns_forwards')
  }

  /**
   * Returns the upstream response with the original query ID, or undefined if no server responded.
   * Never rejects.
   * @param given DNS servers to use instead of the host's
   */
  async forward(
    query: Uint8Array,
    transport: Transport,
    given: readonly string[] = [],
  ): Promise<Uint8Array | undefined> {
    const release = this.#pending.tryAcquire()
    if (!release) return undefined
    try {
      const wanted = given.length > 0 ? given : (await this.host()).servers
      const own = this.#deps.own()
      const servers = wanted.filter(server => !own.has(server)).slice(0, MAX_SERVERS)
      const list = servers.join()
      // Start with the server that responded most recently, so that an unreachable server causes
      // only one timeout.
      const first = Math.max(0, servers.indexOf(this.#preferred.get(list) ?? ''))
      let failure: Uint8Array | undefined
      for (let i = 0; i < servers.length; i++) {
        const server = servers[(first + i) % servers.length] ?? ''
        const reply = await this.#query(server, query, transport)
        if (reply === undefined) continue
        if (RETRY_CODES.has(responseCode(reply))) {
          failure ??= reply
          continue
        }
        this.#preferred.set(list, server)
        return reply
      }
      return failure
    } finally {
      release()
    }
  }

  async #query(
    server: string,
    query: Uint8Array,
    transport: Transport,
  ): Promise<Uint8Array | undefined> {
    const { random, sockets } = this.#deps
    // Use a new random query ID, because an attacker may know the client's ID.
    const sent = withId(query, random.bytes(2))
    try {
      const reply = await sockets.exchange(transport, server, sent, SERVER_TIMEOUT_MS)
      return isReplyTo(reply, sent) ? withId(reply, query.subarray(0, 2)) : undefined
    } catch {
      // The server timed out or is unreachable. The caller tries the next server.
      return undefined
    }
  }

  /** Returns the host's resolv.conf. Concurrent callers share a single read. */
  host(): Promise<ResolvConf> {
    const { clock } = this.#deps
    if (clock.monotonic() - this.#readMs >= RESOLV_CONF_AGE_MS) {
      this.#readMs = clock.monotonic()
      this.#host = this.#read(this.#host)
    }
    return this.#host
  }

  async #read(before: Promise<ResolvConf>): Promise<ResolvConf> {
    try {
      return parseResolvConf(decodeUtf8(await this.#deps.fs.read(RESOLV_CONF)))
    } catch {
      // The file may be unreadable, for example while it is being replaced. Keep using the previous
      // contents.
      return before
    }
  }
}

/** Returns the response code (RCODE in RFC 1035); 0 is NOERROR. */
export const responseCode = (reply: Uint8Array): number => (reply[3] ?? 0) & 15

function withId(message: Uint8Array, id: Uint8Array): Uint8Array {
  const copy = Uint8Array.from(message)
  copy.set(id.subarray(0, 2), 0)
  return copy
}

/**
 * Whether a message is the response to the query. It must have the same ID, the response flag, and
 * a byte-identical question section (servers preserve case).
 */
function isReplyTo(reply: Uint8Array, query: Uint8Array): boolean {
  if (reply.length < HEADER_BYTES || ((reply[2] ?? 0) & 0x80) === 0) return false
  if (reply[0] !== query[0] || reply[1] !== query[1]) return false
  const end = questionEnd(query)
  // A server that could not parse the query may omit the question section from its response.
  const questions = ((reply[4] ?? 0) << 8) | (reply[5] ?? 0)
  if (questions === 0) return true
  return query.subarray(HEADER_BYTES, end).every((byte, i) => byte === reply[HEADER_BYTES + i])
}

function questionEnd(query: Uint8Array): number {
  let at = HEADER_BYTES
  while (at < query.length && query[at] !== 0) at += (query[at] ?? 0) + 1
  return Math.min(query.length, at + 5)
}
