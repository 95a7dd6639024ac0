// Ends the connections to endpoints that this node cannot reach.
//
// A client that waits for a response sends nothing, so deleting its conntrack entry does not wake
// it, and a reset is accepted only with the right sequence number. The node therefore sends the
// client a SYN from the address and port that the client connected to. The client responds with an
// ACK, which the node's kernel answers with a valid reset (RFC 9293, section 3.5.1).
import { connect } from 'node:net'
import { sleep } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import { EndpointState } from '../../../proto/index.ts'
import { endpointOf } from '../../../services/net/endpoint-list.ts'
import type { UnreachableEndpoint } from '../../reachability/types.ts'
import type { Commands } from '../../tools/commands.ts'
import { marking } from '../nft/balance.ts'
import { flushConntrack, flushUnestablished, type TcpFlow } from '../nft/flows.ts'
import { runOrThrow } from '../nft/own-table.ts'
import { INTERNAL_MARK } from '../plan/mesh.ts'
import type { NetworkState } from '../types.ts'

const TABLE = 'ip skein_resets'
const REMOVAL = `add table ${TABLE}\ndelete table ${TABLE}\n`
/** Limits the number of open sockets. */
const BATCH_SIZE = 1_000
/** Further connections lose only their conntrack entries, and end when the client next sends. */
const MAX_RESETS = 10_000
/** Long enough for the kernel to repeat a lost SYN once. */
const RESET_MS = 1_200

/** Starts a TCP connection, and returns a function that abandons it. */
export type SendSyn = (address: string, port: number) => () => void

export const systemSendSyn: SendSyn = (host, port) => {
  const socket = connect({ host, port }).on('error', () => undefined)
  return () => socket.destroy()
}

/** Addresses of endpoints, by what must happen to their connections. */
export interface StrandedAddresses {
  /** Connections that are not established yet move to another endpoint with their next packet. */
  readonly avoided: ReadonlySet<string>
  /** All connections are reset. */
  readonly lost: ReadonlySet<string>
}

/** An endpoint that is removed while its node is unreachable is lost without further waiting. */
export function newlyStranded(
  before: NetworkState | undefined,
  after: NetworkState,
): StrandedAddresses {
  const keyOf = ({ networkId, taskId }: UnreachableEndpoint): string => `${networkId}/${taskId}`
  const known = new Map(before?.unreachable?.map(each => [keyOf(each), each]))
  const rowsOf = ({ networkId }: UnreachableEndpoint) =>
    after.networks.get(networkId)?.endpoints ?? []
  const now = after.unreachable ?? []
  const avoided = now.filter(each => each.isAvoided && !known.get(keyOf(each))?.isAvoided)
  const lost = [
    ...now.filter(each => each.reach === 'lost' && known.get(keyOf(each))?.reach !== 'lost'),
    ...[...known.values()].filter(
      it => it.reach !== 'silent' && !endpointOf(rowsOf(it), it.taskId),
    ),
  ]
  // A static address may already belong to the task's replacement.
  const isTakenOver = (old: UnreachableEndpoint): boolean =>
    rowsOf(old).some(
      ({ address, taskId, state }) =>
        address === old.address && taskId !== old.taskId && state === EndpointState.ENDPOINT_READY,
    )
  const addressesOf = (endpoints: readonly UnreachableEndpoint[]): ReadonlySet<string> =>
    new Set(endpoints.filter(each => !isTakenOver(each)).map(({ address }) => address))
  return { avoided: addressesOf(avoided), lost: addressesOf(lost) }
}

export interface StrandedConnectionsDeps extends LoopContext {
  readonly commands: Commands
  readonly sendSyn: SendSyn
}

/** Has its own loop, so that it never delays a change of the endpoint tables. */
export class StrandedConnections {
  readonly #deps: StrandedConnectionsDeps
  readonly #loop: Loop
  readonly #stopping = new AbortController()
  /** By address. `generation` identifies the first network state that avoids the address. */
  readonly #queue = new Map<string, { readonly isLost: boolean; readonly generation: number }>()
  #programmed = 0

  constructor(deps: StrandedConnectionsDeps) {
    this.#deps = deps
    this.#loop = new Loop({ ...deps, name: 'end stranded connections', pass: () => this.#pass() })
  }

  add({ avoided, lost }: StrandedAddresses, generation: number): void {
    for (const address of [...avoided, ...lost]) {
      const isLost = lost.has(address) || this.#queue.get(address)?.isLost === true
      this.#queue.set(address, { isLost, generation })
    }
  }

  /** Called when the kernel has a network state, so that clients cannot pick the same endpoint. */
  programmed(generation: number): void {
    this.#programmed = generation
    if (this.#queue.size > 0) this.#loop.trigger()
  }

  stop(): Promise<void> {
    this.#stopping.abort()
    return this.#loop.stop()
  }

  async #pass(): Promise<void> {
    const { commands, log } = this.#deps
    let flows: readonly TcpFlow[] = []
    for (const [address, { isLost, generation }] of this.#queue) {
      if (generation > this.#programmed || this.#stopping.signal.aborted) continue
      this.#queue.delete(address)
      try {
        if (isLost) flows = flows.concat(await flushConntrack(commands, address))
        else await flushUnestablished(commands, address)
      } catch (thrown) {
        const error = messageOf(thrown)
        log.warn('failed to end the connections to an unreachable task', { address, error })
      }
    }
    if (flows.length > 0) log.info('resetting connections to lost tasks', { count: flows.length })
    for (let left = flows.slice(0, MAX_RESETS); left.length > 0;) {
      // A client may use one port for several servers, but a batch has one server for each port.
      const byClient = new Map(left.map(flow => [`${flow.client} ${flow.clientPort}`, flow]))
      const batch = new Set([...byClient.values()].slice(0, BATCH_SIZE))
      await this.#reset([...batch])
      left = left.filter(flow => !batch.has(flow))
    }
  }

  async #reset(flows: readonly TcpFlow[]): Promise<void> {
    const { clock, commands, sendSyn } = this.#deps
    await runOrThrow(commands, ['nft', '-f', '-'], resetTable(flows))
    const attempts = flows.map(({ client, clientPort }) => sendSyn(client, clientPort))
    try {
      await sleep(clock, RESET_MS, this.#stopping.signal)
    } finally {
      for (const abandon of attempts) abandon()
      await runOrThrow(commands, ['nft', '-f', '-'], REMOVAL)
    }
  }
}

/** The mark gets a SYN past the ingress filter. The source NAT rule runs before Skein's others. */
function resetTable(flows: readonly TcpFlow[]): string {
  const servers = flows.map(
    it => `${it.client} . ${it.clientPort} : ${it.server} . ${it.serverPort}`,
  )
  const clients = flows.map(it => `${it.client} . ${it.clientPort}`)
  return `${REMOVAL}table ${TABLE} {
  map servers { type ipv4_addr . inet_service : ipv4_addr . inet_service; elements = { ${servers.join(', ')} } }
  chain output {
    type filter hook output priority mangle; policy accept;
    ct state new ip daddr . tcp dport { ${clients.join(', ')} } ${marking(INTERNAL_MARK)}
  }
  chain postrouting {
    type nat hook postrouting priority srcnat - 20; policy accept;
    fib saddr type local meta l4proto tcp snat ip addr . port to ip daddr . tcp dport map @servers
  }
}
`
}
