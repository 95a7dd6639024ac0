import type { NetworkTable } from '../../../proto/index.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { detach } from '../../../runtime/detach.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { LoopContext } from '../../../runtime/loop.ts'
import {
  answer,
  clientEndpoint,
  nameTables,
  type DnsAnswer,
  type NameTables,
  type DnsQuestion,
} from './answer.ts'
import { encodeQuestion, parseReply, type DnsReply } from './ask.ts'
import { CachedAddresses } from './cached-addresses.ts'
import { type Forwarder, responseCode } from './forward.ts'
import { encodeAnswer, parseQuery } from './message.ts'
import { configuredServers, type ResolvConf } from './resolv-conf.ts'
import type { DnsHandler, DnsSockets, Listener, Transport } from './sockets.ts'

export const MAX_STREAM_BYTES = 65_535
/**
 * Timeout for upstream lookups of single-label names. Clients retry a query after one second, so
 * they should receive NXDOMAIN before then.
 */
const PLAIN_NAME_MS = 700

export type DnsResult = 'internal' | 'forwarded' | 'nxdomain' | 'servfail' | 'refused'

export interface DnsMetrics {
  query(type: string, result: DnsResult, durationMs: number): void
  malformed(): void
}

/** Another process, which serves DNS while this server is stopped. No method fails. */
export interface DnsStandby {
  /** Ends a standby that is serving, and returns the problems from `listen`. */
  takeOver(
    addresses: readonly string[],
    handler: DnsHandler,
    listen: () => Promise<readonly string[]>,
  ): Promise<readonly string[]>
  /** Makes sure that a standby starts when this process exits. */
  arm(nodeId: string): void
  dismiss(): void
  /** Starts the armed standby, and waits for a limited time until it is listening. */
  handOver(): Promise<void>
}

export interface DnsServerDeps extends LoopContext {
  readonly sockets: DnsSockets
  readonly forwarder: Forwarder
  readonly metrics: DnsMetrics
  readonly standby?: DnsStandby | undefined
  /** Port to listen on. Defaults to 53. */
  readonly port?: number
}

/** The agent's DNS server. It listens on every gateway address of this node. */
export class DnsServer {
  readonly cached: CachedAddresses
  readonly #deps: DnsServerDeps
  readonly #listeners = new Map<string, Listener>()
  #tables: NameTables = nameTables('', [])
  #stopped = false

  constructor(deps: DnsServerDeps) {
    this.#deps = deps
    this.cached = new CachedAddresses(deps.clock)
  }

  /** The addresses on which the server listens. */
  addresses(): ReadonlySet<string> {
    return new Set(this.#listeners.keys())
  }

  /** Replaces the tables used to resolve names. `nodeId` is the ID of this node. */
  setTables(nodeId: string, tables: Iterable<NetworkTable>): void {
    this.#tables = nameTables(nodeId, tables, this.#tables)
  }

  /** Returns the host's resolv.conf. */
  host(): Promise<ResolvConf> {
    return this.#deps.forwarder.host()
  }

  /** Computes the answer that a client at `source` would receive. */
  answerFor(question: DnsQuestion, source: string): DnsAnswer {
    return answer(question, source, this.#tables, this.#deps.random)
  }

  /** Queries another DNS server over UDP. @throws StatusError */
  async ask(server: string, question: DnsQuestion, timeoutMs: number): Promise<DnsReply> {
    const { random, sockets } = this.#deps
    const [high = 0, low = 0] = random.bytes(2)
    const query = encodeQuestion(question, (high << 8) | low)
    return parseReply(await sockets.exchange('udp', server, query, timeoutMs))
  }

  /**
   * Listens on exactly these addresses. Calls must not overlap.
   * @param hasNetworks whether the standby is needed even without an address
   * @returns an error message for each address that could not be bound
   */
  async listenOn(addresses: readonly string[], hasNetworks = false): Promise<readonly string[]> {
    const { standby } = this.#deps
    const listen = (): Promise<readonly string[]> => this.#listenOn(addresses)
    if (!standby || this.#stopped) return listen()
    const problems = await standby.takeOver(addresses, this.handle.bind(this), listen)
    if (hasNetworks || this.#listeners.size > 0) standby.arm(this.#tables.nodeId)
    else standby.dismiss()
    return problems
  }

  async #listenOn(addresses: readonly string[]): Promise<readonly string[]> {
    const problems: string[] = []
    for (const address of this.#listeners.keys())
      if (!addresses.includes(address)) await this.#close(address)
    for (const address of addresses) {
      if (this.#listeners.has(address) || this.#stopped) continue
      try {
        this.#listeners.set(address, await this.#listen(address))
      } catch (error) {
        problems.push(messageOf(error))
      }
    }
    return problems
  }

  async stop(): Promise<void> {
    const { standby } = this.#deps
    this.#stopped = true
    if (this.#listeners.size > 0) standby?.arm(this.#tables.nodeId)
    await standby?.handOver()
    for (const address of this.#listeners.keys()) await this.#close(address)
  }

  #listen(address: string): Promise<Listener> {
    const { sockets, log, port = 53 } = this.#deps
    const onDead = (): void => {
      log.warn('dns: socket failed, rebinding', { address })
      detach(log, 'closing a DNS socket', this.#close(address))
    }
    return sockets.listen(address, port, this.handle.bind(this), onDead)
  }

  async #close(address: string): Promise<void> {
    const listener = this.#listeners.get(address)
    this.#listeners.delete(address)
    await listener?.close()
  }

  /**
   * Forwards a query to the upstream servers. Returns undefined if the query must not be forwarded
   * or no server responds in time.
   */
  async #forward(
    found: DnsAnswer,
    question: DnsQuestion,
    request: {
      readonly message: Uint8Array
      readonly source: string
      readonly transport: Transport
    },
  ): Promise<Uint8Array | undefined> {
    if (!shouldForward(found, question)) return undefined
    const { clock, forwarder } = this.#deps
    const { message, source, transport } = request
    const given = upstreamsOf(source, this.#tables)
    if (given === undefined) return undefined
    const reply = forwarder.forward(message, transport, given)
    if (found.kind === 'forward') return reply
    const known = await withTimeout(clock, PLAIN_NAME_MS, 'resolvers', reply).catch(() => undefined)
    // Drop negative responses. Clients cache negative responses from the root servers for a long
    // time, and a service with this name may be created at any moment.
    return known !== undefined && responseCode(known) === 0 ? known : undefined
  }

  /** @see DnsHandler */
  async handle(
    message: Uint8Array,
    source: string,
    transport: Transport,
  ): Promise<Uint8Array | undefined> {
    const { clock, log, metrics } = this.#deps
    const startedMs = clock.monotonic()
    const query = parseQuery(message)
    if (query === undefined) {
      metrics.malformed()
      return undefined
    }
    try {
      const found: DnsAnswer = query.internet
        ? answer(query.question, source, this.#tables, this.#deps.random)
        : { kind: 'refused' }
      if (found.kind === 'addresses') this.cached.served(found.addresses)
      const forwarded = await this.#forward(found, query.question, { message, source, transport })
      const result = forwarded === undefined ? resultOf(found) : 'forwarded'
      metrics.query(query.question.type, result, clock.monotonic() - startedMs)
      return (
        forwarded ??
        encodeAnswer(query, found, transport === 'tcp' ? MAX_STREAM_BYTES : query.datagramBytes)
      )
    } catch (error) {
      // The question cannot be encoded in the response, for example because the name is not valid
      // UTF-8.
      log.debug('dns: failed to respond to query', { source, error: messageOf(error) })
      metrics.malformed()
      return undefined
    }
  }
}

/**
 * Returns the servers that resolve a client's names outside the cluster: an empty list for the
 * host's servers, or undefined if the client may use none.
 */
function upstreamsOf(source: string, tables: NameTables): readonly string[] | undefined {
  const { networks } = tables
  // The address decides, because a container may send queries before its endpoint is listed.
  if (networks.some(network => network.isSealed && network.covers(source))) return undefined
  const { taskId = '', nameservers = [], internal } = clientEndpoint(source, tables) ?? {}
  const configured = configuredServers(nameservers, source)
  if (!internal && configured.length === 0) return []
  // The host must not reach a server on behalf of a task that could not reach it.
  const reachable = configured.filter(server => {
    const network = networks.find(each => each.covers(server))
    return network ? network.hasTask(taskId) : !internal
  })
  return reachable.length > 0 ? reachable : undefined
}

/**
 * Whether a query may be forwarded upstream. Single-label names such as `printer` may exist outside
 * the cluster. Reverse lookups of addresses on a cluster network are never forwarded.
 */
const shouldForward = ({ kind }: DnsAnswer, { type }: DnsQuestion): boolean =>
  kind === 'forward' || (kind === 'nxdomain' && type !== 'PTR')

function resultOf({ kind }: DnsAnswer): DnsResult {
  if (kind === 'nxdomain' || kind === 'refused') return kind
  return kind === 'servfail' || kind === 'forward' ? 'servfail' : 'internal'
}
