// Resolves names from the saved tables while the agent is away.
// @see docs/design/network.md#standby
import { EndpointState, type NetworkTable } from '../../../proto/index.ts'
import type { Random } from '../../../runtime/random.ts'
import { effectiveEndpoints } from '../../reachability/effective.ts'
import type { ReachSnapshot } from '../../reachability/types.ts'
import { answer, clientEndpoint, type DnsQuestion, nameTables, type NameTables } from './answer.ts'
import { encodeAnswer, parseQuery } from './message.ts'
import { type DnsServer, MAX_STREAM_BYTES } from './server.ts'
import { shuffled } from './shuffle.ts'
import type { DnsHandler } from './sockets.ts'

const PEERS_ASKED = 3
/** Well below the second after which a client gives up on this server. */
const PEER_MS = 400

export class SavedNames {
  /** The addresses to listen on. */
  readonly gateways: readonly string[]
  readonly #server: DnsServer
  readonly #random: Random
  readonly #tables: readonly NetworkTable[]
  /** The names as they would be if every remote task that the kernel knows were READY. */
  readonly #possible: NameTables

  constructor(server: DnsServer, random: Random, nodeId: string, saved: Iterable<NetworkTable>) {
    // Nothing probes other nodes now, so the managers' last opinion counts.
    const reach: ReachSnapshot = {
      isAllReachable: false,
      of: (_, row) =>
        row.nodeId !== nodeId && row.state === EndpointState.ENDPOINT_UNCONFIRMED
          ? 'unreachable'
          : 'reachable',
    }
    this.#server = server
    this.#random = random
    this.#tables = [...saved]
      .filter(table => !table.ingress)
      .map(table => ({ ...table, endpoints: effectiveEndpoints(table, reach) }))
    server.setTables(nodeId, this.#tables)
    this.#possible = nameTables(
      nodeId,
      this.#tables.map(table => withRemoteReady(table, nodeId)),
    )
    this.gateways = this.#tables
      .flatMap(table => table.gateways.filter(gateway => gateway.nodeId === nodeId))
      .map(({ address }) => address)
  }

  readonly handle: DnsHandler = async (message, source, transport) => {
    const query = parseQuery(message)
    if (query === undefined) return undefined
    const limitBytes = transport === 'tcp' ? MAX_STREAM_BYTES : query.datagramBytes
    const isLocal =
      this.gateways.includes(source) ||
      clientEndpoint(source, this.#possible)?.nodeId === this.#possible.nodeId
    // musl asks all of its servers at once, so an old answer could overtake a running agent's.
    // Node.js and nginx would treat a refusal as final, instead of asking their other server.
    if (!isLocal) return undefined
    try {
      const addresses = await this.#confirmed(query.question, source)
      if (addresses) return encodeAnswer(query, { kind: 'addresses', addresses }, limitBytes)
    } catch {
      // The question cannot be encoded in a response.
      return undefined
    }
    return this.#server.handle(message, source, transport)
  }

  /**
   * Asks other nodes which of a name's known addresses are ready now. Their answer is not passed
   * on, because they do not know the client's stack, and this kernel cannot reach newer tasks.
   * @returns undefined if the saved answer stands
   */
  async #confirmed(question: DnsQuestion, source: string): Promise<string[] | undefined> {
    if (question.type !== 'A') return undefined
    const possible = answer(question, source, this.#possible, this.#random)
    if (possible.kind !== 'addresses') return undefined
    const { addresses } = possible
    if (addresses.length === 1 && this.#server.answerFor(question, source).kind === 'addresses')
      return undefined
    const network = this.#possible.networks.find(each => each.covers(addresses[0] ?? ''))
    const peers = this.#tables
      .flatMap(table => (table.networkId === network?.id ? table.gateways : []))
      .filter(({ nodeId }) => nodeId !== this.#possible.nodeId)
    const replies = shuffled(peers, this.#random)
      .slice(0, PEERS_ASKED)
      .map(async peer => {
        const reply = await this.#server.ask(peer.address, question, PEER_MS)
        const ready = addresses.filter(address => reply.addresses.includes(address))
        if (ready.length === 0) throw new Error('the node confirmed no address')
        return ready
      })
    return Promise.any(replies).catch(() => undefined)
  }
}

function withRemoteReady(table: NetworkTable, nodeId: string): NetworkTable {
  const endpoints = table.endpoints.map(row =>
    row.nodeId === nodeId ? row : { ...row, state: EndpointState.ENDPOINT_READY },
  )
  return { ...table, endpoints }
}
