// Simulates a node's HTTP proxy. Like the real one, it keeps serving while the daemon is down.
// It also keeps its state through a power loss, as if it had restarted from its saved files.
import type { NodeProxy, ProxyState } from '../../agent/proxy/types.ts'
import { make } from '../../proto/codec.ts'
import {
  EndpointState,
  type ProxyAnswer,
  type ProxyCondition,
  type ProxyQuestion,
  type RouteCountersInit,
  type RouteEntry,
  v1,
} from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { serverPort } from '../../services/routes/servers.ts'

const APPLY_MS = 15

/** The proxy process of one host. */
export class SimProxy {
  /** The state that is in force, or undefined if the proxy is not running. */
  state: ProxyState | undefined
  /** How long a change takes. */
  applyMs = APPLY_MS
  /** Whether the current daemon has a route table, without which it cannot change the proxy. */
  isManaged = false
  /** The responses since the daemon started, by route and task. */
  readonly responses = new Map<string, { status_2xx: number; status_5xx: number }>()
  readonly #sends: (addresses: readonly string[]) => void

  /** @param sends called with the addresses that may receive requests from now on */
  constructor(sends: (addresses: readonly string[]) => void) {
    this.#sends = sends
  }

  apply(state: ProxyState): void {
    this.state = state.table.frame.serves ? state : undefined
    this.#sends(this.servers())
  }

  /** Returns the addresses that receive the requests of one route, or of any route. */
  servers(routeId?: string): readonly string[] {
    const routes = [...(this.state?.table.routes.values() ?? [])]
    return routes
      .filter(({ id }) => routeId === undefined || id === routeId)
      .flatMap(entry => this.#serversOf(entry))
      .map(({ address }) => address)
  }

  count(routeId: string, taskId: string, isError: boolean): void {
    const key = `${routeId} ${taskId}`
    const counts = this.responses.get(key) ?? { status_2xx: 0, status_5xx: 0 }
    counts[isError ? 'status_5xx' : 'status_2xx'] += 1
    this.responses.set(key, counts)
  }

  /** Returns the counters of the given workloads' routes, or of all routes. */
  counters(ownerIds: readonly string[]): readonly RouteCountersInit[] {
    return [...(this.state?.table.routes.values() ?? [])]
      .filter(({ ownerId }) => ownerIds.length === 0 || ownerIds.includes(ownerId))
      .map(entry => ({
        routeId: entry.id,
        tasks: this.#serversOf(entry).map(({ taskId }) => ({
          taskId,
          counters: { ...this.responses.get(`${entry.id} ${taskId}`) },
        })),
      }))
  }

  #serversOf({ ownerId, peerIds, route }: RouteEntry): ProxyState['endpoints'] {
    if (!route || route.closed !== '') return []
    return (this.state?.endpoints ?? [])
      .filter(({ serviceId }) => serviceId === ownerId || peerIds.includes(serviceId))
      .filter(row => row.state === EndpointState.ENDPOINT_READY && serverPort(route, row))
  }
}

interface SimProxyDriverDeps {
  readonly clock: Clock
  readonly proxy: SimProxy
  /** The host's address. */
  address(): string
  changed(): void
}

/** The part of one daemon process that manages the proxy. */
export class SimProxyDriver implements NodeProxy {
  readonly #deps: SimProxyDriverDeps
  #wanted: ProxyState | undefined
  #applied = 0
  #cancel: (() => void) | undefined

  constructor(deps: SimProxyDriverDeps) {
    this.#deps = deps
    deps.proxy.isManaged = false
    deps.proxy.responses.clear()
  }

  update(state: ProxyState): void {
    this.#wanted = state
    this.#deps.proxy.isManaged = true
    if (state.table.frame.serves || this.#deps.proxy.state) this.#applyNext()
    else if (!this.#cancel) this.#applied = state.revision
  }

  #applyNext(): void {
    const { clock, proxy } = this.#deps
    const state = this.#wanted
    if (this.#cancel || !state || state.revision === this.#applied) return
    this.#cancel = clock.after(proxy.applyMs, () => {
      this.#cancel = undefined
      proxy.apply(state)
      this.#applied = state.revision
      this.#deps.changed()
      this.#applyNext()
    })
  }

  appliedRevision(): number {
    return this.#applied
  }

  condition(): ProxyCondition | null {
    if (!this.#wanted?.table.frame.serves) return null
    const running = this.#deps.proxy.state !== undefined
    return make(v1.ProxyCondition, { running, version: '3.0', addresses: [this.#deps.address()] })
  }

  async answer({ counters, ownerIds, failingOnly }: ProxyQuestion): Promise<ProxyAnswer> {
    const { proxy } = this.#deps
    const { routes, certificates, frame } = proxy.state?.table ?? {}
    return make(v1.ProxyAnswer, {
      routeIds: [...(routes?.keys() ?? [])],
      certificateFingerprints: [...(certificates?.values() ?? [])].map(each => each.fingerprint),
      challengeTokens: frame?.challenges.map(({ token }) => token) ?? [],
      counters: counters && !failingOnly ? proxy.counters(ownerIds) : [],
    })
  }

  async stop(): Promise<void> {
    this.#cancel?.()
  }
}
