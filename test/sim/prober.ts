// Simulates what a host's kernel tells its agent about the data path. Clients are assumed to use
// every endpoint all the time, as in promises/requests.ts.
import type { NetworkState } from '../../agent/network/types.ts'
import type {
  PathProber,
  ProbeOutcome,
  ProbeTarget,
  RecentTraffic,
} from '../../agent/reachability/types.ts'
import { EndpointState } from '../../proto/index.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import type { Host } from './host.ts'
import type { Network } from './network.ts'

const PACKET_MS = 200

export interface SimProberDeps {
  readonly clock: Clock
  readonly network: Network
  readonly hostId: string
  hosts(): readonly Host[]
  state(): NetworkState | undefined
}

export class SimProber implements PathProber {
  readonly #deps: SimProberDeps

  constructor(deps: SimProberDeps) {
    this.#deps = deps
  }

  /** Omits the traffic that is answered, which would only cause more successful probes. */
  async traffic(): Promise<RecentTraffic> {
    const state = this.#deps.state()
    const peers = [...(state?.peers.values() ?? [])]
    const unanswered = new Set(peers.filter(it => !this.#reached(it.nodeId)).map(it => it.address))
    const retried = new Set<string>()
    for (const { endpoints } of state?.networks.values() ?? [])
      for (const { state, nodeId, address } of endpoints)
        if (state === EndpointState.ENDPOINT_READY && !this.#runs(nodeId, address))
          retried.add(address)
    return { sent: unanswered, unanswered, retried }
  }

  async probe({ address }: ProbeTarget, seconds: number): Promise<ProbeOutcome> {
    for (let sentMs = 0; sentMs < seconds * 1_000; sentMs += PACKET_MS) {
      if (this.#answers(address)) return 'answered'
      await sleep(this.#deps.clock, PACKET_MS)
    }
    return 'lost'
  }

  async release(): Promise<void> {}

  #answers(address: string): boolean {
    for (const { gateways, endpoints } of this.#deps.state()?.networks.values() ?? []) {
      if (gateways.some(it => it.address === address && this.#reached(it.nodeId))) return true
      if (endpoints.some(it => it.address === address && this.#runs(it.nodeId, address)))
        return true
    }
    return false
  }

  #runs(nodeId: string, address: string): boolean {
    const engine = this.#reached(nodeId)?.engine
    for (const { taskId, phase } of engine?.containers.values() ?? []) {
      const networks = phase === 'running' ? engine?.preparedTasks.get(taskId)?.networks : []
      if (networks?.some(each => each.address === address)) return true
    }
    return false
  }

  /** Returns the host if packets pass in both directions and its kernel has the overlay networks. */
  #reached(nodeId: string): Host | undefined {
    const { network, hostId } = this.#deps
    if (!network.passes(hostId, nodeId) || !network.passes(nodeId, hostId)) return undefined
    return this.#deps.hosts().find(({ id, balancer }) => id === nodeId && balancer.isProgrammed)
  }
}
