// A UDP client that keeps its socket never opens a new connection, so it would stay wherever its
// first packet went. Deleting its conntrack entry makes the kernel balance the next packet.
import { EndpointState, type NetworkTable, PortProtocol } from '../../../proto/index.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import { meshMembers } from '../../../services/net/ingress.ts'
import type { Commands } from '../../tools/commands.ts'
import { flushBalancedUdp, flushUnbalancedUdp } from '../nft/flows.ts'
import type { PassResult } from '../pass-result.ts'
import { meshPorts } from '../plan/balance.ts'
import type { NetworkState } from '../types.ts'

const { ENDPOINT_DRAINING, ENDPOINT_READY, ENDPOINT_UNREPLACED } = EndpointState
/** Well within the drain wait. */
const DEBOUNCE_MS = 100

/** Has its own loop, so that it never delays a change of the endpoint tables. */
export class UdpFlows {
  readonly #commands: Commands
  readonly #loop: Loop
  #latest: { readonly state: NetworkState; readonly result: PassResult } | undefined
  /** The addresses of stopping tasks whose flows have moved. */
  #moved: ReadonlySet<string> = new Set()
  /** The published ports that lead to a task, as ADDRESS:PORT. */
  #served: ReadonlySet<string> = new Set()
  /** Ports that have begun to lead to a task, and whose earlier flows have not been deleted yet. */
  #opened: ReadonlySet<string> = new Set()

  constructor(deps: LoopContext & { readonly commands: Commands }) {
    this.#commands = deps.commands
    const pass = (): Promise<void> => this.#pass()
    this.#loop = new Loop({ ...deps, name: 'move UDP flows', debounceMs: DEBOUNCE_MS, pass })
  }

  /** Called when the kernel has a network state. */
  programmed(state: NetworkState, result: PassResult): void {
    if (state === this.#latest?.state && result === this.#latest.result) return
    // This is not left to the loop, which would miss a port that had no task for a moment.
    const isRewritten = result.filterRevision !== this.#latest?.result.filterRevision
    const isNew = (socket: string): boolean =>
      isRewritten || !this.#served.has(socket) || this.#opened.has(socket)
    const served = servedSockets(state, result.hostAddresses)
    this.#opened = new Set([...served].filter(isNew))
    this.#served = served
    this.#latest = { state, result }
    this.#loop.trigger()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  async #pass(): Promise<void> {
    if (!this.#latest) return
    const { state } = this.#latest
    const stopping = new Set([...state.networks.values()].flatMap(stoppingAddresses))
    for (const address of stopping)
      if (!this.#moved.has(address)) await flushBalancedUdp(this.#commands, address)
    this.#moved = stopping

    const opened = this.#opened
    if (opened.size > 0) await flushUnbalancedUdp(this.#commands, opened)
    if (opened === this.#opened) this.#opened = new Set()
  }
}

/**
 * A port without a task does not count. The kernel records a local sender's flow before the port
 * rejects it, so the sender would immediately recreate the entry.
 */
function servedSockets(
  { networks, nodeId }: NetworkState,
  hostAddresses: readonly string[],
): ReadonlySet<string> {
  const { services, endpoints } = meshMembers(networks, nodeId)
  const withUdp = services.filter(({ ports }) => ports.some(it => it.protocol === PortProtocol.UDP))
  if (withUdp.length === 0) return new Set()
  const sockets = meshPorts({ services: withUdp, endpoints }, nodeId, hostAddresses)
    .filter(({ protocol, backends }) => protocol === 'udp' && backends.length > 0)
    .flatMap(({ hostIp, published }) =>
      (hostIp ? [hostIp] : hostAddresses).map(address => `${address}:${published}`),
    )
  return new Set(sockets)
}

/** A stopping task keeps its flows while no other task can take them. */
function stoppingAddresses({ endpoints }: NetworkTable): readonly string[] {
  const stopping = endpoints.filter(
    ({ state }) => state === ENDPOINT_DRAINING || state === ENDPOINT_UNREPLACED,
  )
  if (stopping.length === 0) return []
  const served = new Set(
    endpoints.filter(({ state }) => state === ENDPOINT_READY).map(({ serviceId }) => serviceId),
  )
  return stopping.filter(({ serviceId }) => served.has(serviceId)).map(({ address }) => address)
}
