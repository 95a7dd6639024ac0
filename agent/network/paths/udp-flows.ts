// A UDP client that keeps its socket never opens a new connection, so it would stay wherever its
// first packet went. Deleting its conntrack entry makes the kernel balance the next packet.
import { EndpointState, type NetworkTable } from '../../../proto/index.ts'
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
  /** Identifies the ports and rules for which earlier flows have been deleted. */
  #opened = ''

  constructor(deps: LoopContext & { readonly commands: Commands }) {
    this.#commands = deps.commands
    const pass = (): Promise<void> => this.#pass()
    this.#loop = new Loop({ ...deps, name: 'move UDP flows', debounceMs: DEBOUNCE_MS, pass })
  }

  /** Called when the kernel has a network state. */
  programmed(state: NetworkState, result: PassResult): void {
    if (state === this.#latest?.state && result === this.#latest.result) return
    this.#latest = { state, result }
    this.#loop.trigger()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  async #pass(): Promise<void> {
    if (!this.#latest) return
    const { state, result } = this.#latest
    const stopping = new Set([...state.networks.values()].flatMap(stoppingAddresses))
    for (const address of stopping)
      if (!this.#moved.has(address)) await flushBalancedUdp(this.#commands, address)
    this.#moved = stopping

    const { hostAddresses, filterRevision } = result
    const mesh = { ...meshMembers(state.networks, state.nodeId), endpoints: [] }
    const sockets = meshPorts(mesh, state.nodeId, hostAddresses)
      .filter(({ protocol }) => protocol === 'udp')
      .flatMap(({ hostIp, published }) =>
        (hostIp ? [hostIp] : hostAddresses).map(address => `${address}:${published}`),
      )
    const opened = [filterRevision, ...sockets].join()
    if (sockets.length > 0 && opened !== this.#opened)
      await flushUnbalancedUdp(this.#commands, new Set(sockets))
    this.#opened = opened
  }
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
