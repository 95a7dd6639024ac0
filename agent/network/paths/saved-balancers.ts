// Steers virtual IPs, published ports and routes to reachable tasks while the agent is away.
// @see docs/design/network.md#standby
import type { EndpointEntry } from '../../../proto/index.ts'
import { Loop } from '../../../runtime/loop.ts'
import { ingressTables, meshMembers } from '../../../services/net/ingress.ts'
import { EffectiveTables } from '../../reachability/effective.ts'
import { ReachabilityMonitor } from '../../reachability/monitor.ts'
import type { PathProber } from '../../reachability/types.ts'
import type { AgentEndpointTables } from '../../tables/tables.ts'
import { portChooser, vipChooser } from '../nft/balance.ts'
import { parseListing } from '../nft/listing.ts'
import { runOrThrow } from '../nft/own-table.ts'
import { TABLE } from '../nft/tables.ts'
import { meshPorts, virtualServices } from '../plan/balance.ts'
import type { NetworkState } from '../types.ts'
import { newlyStranded, StrandedConnections, type StrandedConnectionsDeps } from './stranded.ts'

export interface SavedBalancersDeps extends StrandedConnectionsDeps {
  readonly nodeId: string
  readonly tables: AgentEndpointTables
  readonly prober: PathProber
  hostAddresses(): readonly string[]
  steerProxy(endpoints: readonly EndpointEntry[]): Promise<void>
}

/** Changes nothing until a probe changes a verdict, so an ordinary restart is not affected. */
export class SavedBalancers {
  readonly #deps: SavedBalancersDeps
  readonly #monitor: ReachabilityMonitor
  readonly #stranded: StrandedConnections
  #applied: NetworkState | undefined

  constructor(deps: SavedBalancersDeps) {
    const loop = new Loop({ ...deps, name: 'steer balancers', pass: () => this.#pass() })
    this.#deps = deps
    this.#stranded = new StrandedConnections(deps)
    this.#monitor = new ReachabilityMonitor({
      ...deps,
      routes: () => [],
      changed: () => loop.trigger(),
      report() {},
    })
  }

  start(): void {
    this.#monitor.setTables(this.#deps.tables)
  }

  async #pass(): Promise<void> {
    const { nodeId, tables } = this.#deps
    const effective = new EffectiveTables().of(tables.networks, this.#monitor.snapshot)
    const state = { ...tables, ...effective, nodeId, address: '', revision: 0 }
    await this.#program(state)
    this.#stranded.add(newlyStranded(this.#applied, state), 0)
    this.#stranded.programmed(0)
    this.#applied = state
    await this.#deps.steerProxy(ingressTables(state.networks).flatMap(each => each.endpoints))
  }

  /** Rewrites only chains that exist, because the agent may have rejected a port or a network. */
  async #program({ networks, nodeId }: NetworkState): Promise<void> {
    const { commands } = this.#deps
    const virtual = [...networks.values()].flatMap(table => virtualServices(table, nodeId))
    const ports = meshPorts(meshMembers(networks, nodeId), nodeId, this.#deps.hostAddresses())
    const listing = parseListing(
      await runOrThrow(commands, ['nft', '-s', '-f', '-'], `list table ip ${TABLE}\n`),
    )
    const lines = [
      ...virtual.filter(({ backends }) => backends.length > 0).map(vipChooser),
      ...ports.filter(({ backends }) => backends.length > 0).map(portChooser),
    ]
      .filter(({ name, choice }) => listing.get(`chain ${name}`)?.includes(choice) === false)
      .flatMap(({ name, rules }) => [
        `flush chain ip ${TABLE} ${name}\n`,
        ...rules.map(rule => `add rule ip ${TABLE} ${name} ${rule}\n`),
      ])
    if (lines.length > 0) await runOrThrow(commands, ['nft', '-f', '-'], lines.join(''))
  }
}
