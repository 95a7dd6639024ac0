import type { Clock } from '../../runtime/clock.ts'
import { equal } from '../../runtime/equal.ts'
import { messageOf, StatusError, toStatusError } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import type { ContainerRoutes } from './container-routes.ts'
import type { ContainerMtus } from './containers/mtu.ts'
import type { DeferringEngine } from './deferring-engine.ts'
import type { DnsServer } from './dns/server.ts'
import {
  type EngineNetwork,
  type EnsuredNetworks,
  ensureEngineNetworks,
  isOversized,
  type NetworkEngine,
  removeStaleEngineNetworks,
} from './engine-network.ts'
import { type Devices, readDevices } from './kernel/apply.ts'
import { convergeKernel } from './kernel/converge.ts'
import { heldDevices } from './kernel/held.ts'
import { hostAddresses, underlayMtu } from './kernel/host.ts'
import type { NetworkMetrics, SyncKind } from './metrics.ts'
import type { Firewall, FirewallResult } from './nft/firewall.ts'
import { nftTables } from './nft/tables.ts'
import type { PassResult, ReadyNetwork } from './pass-result.ts'
import { type DataPlanePlan, isSkeinDevice, type NetworkPlan, withoutTunnel } from './plan/plan.ts'
import { occupiedSubnets } from './plan/subnets.ts'
import { holdPorts, type PortHolder } from './ports/hold.ts'
import type { CommandOutputCache } from './readings.ts'
import type { Repairs } from './repairs.ts'
import { NetworkSeals } from './sealed/seals.ts'
import type { NetworkState } from './types.ts'
import { usablePlan, type UsablePlanDeps } from './usable-plan.ts'
import { WIREGUARD_DEVICE } from './wireguard/config.ts'
import { ensureTunnel } from './wireguard/setup.ts'
import { stepsInEffect } from './wireguard/steps.ts'
import type { Tunnel } from './wireguard/tunnel.ts'

export interface PassDeps extends UsablePlanDeps {
  readonly clock: Clock
  readonly log: Log
  /** Command runner with an output cache. The firewall and the tunnel must share this instance. */
  readonly commands: CommandOutputCache
  readonly engine: NetworkEngine
  /** Stays the same while the engine's networks do. Undefined if that is unknown. */
  readonly engineStamp: () => number | undefined
  readonly firewall: Firewall
  readonly holder: PortHolder
  readonly dns: DnsServer
  readonly metrics: NetworkMetrics
  readonly repairs: Repairs
  readonly tunnel: Tunnel
  /** Called when an engine call that a pass did not wait for has returned. */
  readonly engineResponded?: () => void
}

export interface FullPassDeps extends PassDeps {
  readonly engine: DeferringEngine
  readonly routes: ContainerRoutes
  readonly mtus: ContainerMtus
}

export interface FullPassOutcome {
  readonly result: PassResult
  /** Identifies the plan that the kernel has now. Undefined if a change failed. */
  readonly applied: unknown
  /** Whether the node has no Skein devices left, in which case nothing can drift. */
  readonly isBare: boolean
  /** Set if the node's networks have no problems, so that later changes can be incremental. */
  readonly settled:
    | { readonly underlayMtu: number; readonly engineNetworks: readonly EngineNetwork[] }
    | undefined
}

/**
 * Reads the state of the kernel and the engine, compares it with the plan, applies the difference,
 * and verifies the result.
 */
export class FullPass {
  readonly #deps: FullPassDeps
  readonly #seals: NetworkSeals
  /** The engine's network names after the last pass, which are used while the engine is busy. */
  #engineNames: EnsuredNetworks['names'] = new Map()
  #filterRevision = 0

  constructor(deps: FullPassDeps) {
    this.#deps = deps
    this.#seals = new NetworkSeals(deps.commands)
  }

  /**
   * @param applied what programmedOf() returned for the plan that was last applied. If the new plan
   * is identical, any mismatch with the kernel state counts as drift.
   * @throws StatusError when the kernel cannot be read at all
   */
  async run(state: NetworkState, applied: unknown): Promise<FullPassOutcome> {
    const { commands, engine, firewall, holder, metrics, mtus, nodeName } = this.#deps
    const devices = await readDevices(commands)
    const usable = await usablePlan(this.#deps, state, devices)
    const { plan, kept } = await holdPorts(holder, nodeName, usable, state.hostPorts)
    const { networks, refused: rejected } = plan
    const problems = [
      ...plan.warnings,
      ...kept.map(({ message }) => message),
      ...[...rejected.values()].map(messageOf),
    ]

    const listed = await this.#listEngine(networks, devices)
    const present = listed.networks
    const onNode = new Set(state.networks.keys())
    this.#deps.repairs.keepOnly(onNode)
    const gone = await removeStaleEngineNetworks(engine, present, onNode, networks)
    const held = heldDevices(
      state,
      plan,
      devices,
      listed.problem === undefined ? gone.heldVnis : undefined,
    )

    const wanted = programmedOf(plan, held)
    const isDrift = equal(wanted, applied)
    const tunnel = await ensureTunnel(this.#deps, state, plan, devices, isDrift)
    const { disconnected, isCalling } = tunnel

    // Running tasks keep their DNS server and local traffic while the tunnel cannot be created.
    const lacksTunnel = disconnected.size > 0 && devices.links.get(WIREGUARD_DEVICE)?.up !== true
    const possible = lacksTunnel ? withoutTunnel(plan).networks : networks
    const kernel = await this.#timed('fdb', () =>
      convergeKernel(this.#deps, possible, devices, held, isDrift),
    )
    metrics.observeKernel(networks, kernel.state)
    const sealing = this.#seals.apply(networks)
    const filtering = this.#timed('firewall', async () => {
      const done = await firewall.apply(nftTables(plan, held.size > 0))
      return { ...done, ok: done.problems.length === 0 }
    })
    const programmed = networks.filter(network => !kernel.failed.has(network.id))
    const ensuring = this.#timed('engine', async () => {
      const left = present.filter(network => !gone.removed.has(network.id))
      const done = await ensureEngineNetworks(
        engine,
        left,
        // Create the engine's ingress network only when the node has a container on it; other nodes
        // just forward its traffic.
        listed.problem === undefined ? programmed.filter(n => n.ingress?.occupied !== false) : [],
      )
      return { ...done, ok: done.failures.size === 0 && listed.problem === undefined }
    })
    const listening = filtering.then(() => this.#timed('dns', () => this.#serveDns(programmed)))
    // If one fails, the others must not overlap the next pass.
    const steps = [filtering, ensuring, sealing, listening] as const
    await Promise.allSettled(steps)
    const [filter, ensured, seals, names] = await Promise.all(steps)
    this.#filterRevision += filter.changed.length
    if (isDrift) {
      metrics.repaired('engine', ensured.made)
      metrics.repaired('firewall', filter.changed.length + seals.changed.length)
      this.#deps.repairs.note(seals.changed)
      for (const { id } of networks) this.#deps.repairs.note(filter.changed.map(() => id))
    }

    if (listed.problem === undefined)
      mtus.select(programmed.filter(network => isOversized(present, network)))
    const mtuProblems = await mtus.ensure(state)
    const routes = await this.#deps.routes.ensure(state, programmed)
    metrics.repaired('fdb', routes.repaired.length)
    this.#deps.repairs.note(routes.repaired)

    await this.#deps.ingressRecord.save(programmed)
    const failed = new Map([
      ...seals.failed,
      ...kernel.failed,
      ...ensured.failures,
      ...disconnected,
    ])
    const { isBusy } = engine
    if (!isBusy || listed.problem === undefined) this.#engineNames = ensured.names
    if (!isBusy && listed.problem !== undefined) problems.push(listed.problem)
    for (const [id, error] of failed)
      if (!isBusy || error !== ensured.failures.get(id)) problems.push(messageOf(error))
    if (!isBusy) problems.push(...routes.problems, ...mtuProblems.values())
    for (const network of programmed)
      if (listed.problem !== undefined)
        failed.set(
          network.id,
          new StatusError('Unavailable', `network ${network.name}: ${listed.problem}`),
        )
    problems.push(...kernel.problems, ...filter.problems, ...seals.problems, ...names.failed)
    const isClean = kernel.ok && filter.ok && names.ok && !isBusy && problems.length === 0
    const hasOwn = [...kernel.state.links.keys()].some(
      name => isSkeinDevice(name) || name === WIREGUARD_DEVICE,
    )
    const ready = new Map<string, ReadyNetwork>()
    for (const network of programmed) {
      const engineNetworks = this.#engineNames.get(network.id)
      const unfiltered = missingRules(network, filter)
      if (unfiltered) failed.getOrInsert(network.id, unfiltered)
      const isUsable = !unfiltered && !disconnected.has(network.id) && !seals.failed.has(network.id)
      if (engineNetworks !== undefined && isUsable)
        ready.set(network.id, { plan: network, engineNetworks })
    }
    const result = {
      ready,
      refused: rejected,
      failed,
      problems,
      portProblems: kept,
      programmed: kernel.ok && filter.ok && disconnected.size === 0,
      tunnelProblem: tunnel.problem,
      encryptionSteps: stepsInEffect(
        state,
        kernel.state,
        id =>
          rejected.has(id) ||
          (filter.ok &&
            !isCalling &&
            !failed.has(id) &&
            !mtuProblems.has(id) &&
            programmed.some(each => each.id === id)),
      ),
      hostAddresses: hostAddresses(devices),
      filterRevision: this.#filterRevision,
      retry:
        !(kernel.ok && filter.ok && ensured.ok && names.ok) ||
        disconnected.size > 0 ||
        mtuProblems.size > 0 ||
        isCalling ||
        isBusy ||
        gone.heldVnis.size > 0,
    }
    const isSettled =
      problems.length === 0 && !result.retry && networks.length > 0 && held.size === 0
    return {
      result,
      applied: kernel.ok ? wanted : undefined,
      isBare: isClean && state.networks.size === 0 && !hasOwn,
      settled: isSettled
        ? { underlayMtu: underlayMtu(devices, state.address), engineNetworks: present }
        : undefined,
    }
  }

  async #serveDns(
    networks: readonly NetworkPlan[],
  ): Promise<{ readonly failed: readonly string[]; readonly ok: boolean }> {
    const gateways = networks
      .filter(network => network.ingress === undefined)
      .flatMap(occupiedSubnets)
      .map(({ gateway }) => gateway)
    const failed = await this.#deps.dns.listenOn(gateways, networks.length > 0)
    return { failed, ok: failed.length === 0 }
  }

  /**
   * Lists the engine's networks. A node without overlays skips the call, so that it does not depend
   * on the engine.
   */
  async #listEngine(
    networks: readonly NetworkPlan[],
    devices: Devices,
  ): Promise<{ readonly networks: readonly EngineNetwork[]; readonly problem?: string }> {
    if (networks.length === 0 && ![...devices.links.keys()].some(isSkeinDevice))
      return { networks: [] }
    try {
      return { networks: await this.#deps.engine.list() }
    } catch (error) {
      return { networks: [], problem: `Docker Engine is not responding: ${messageOf(error)}` }
    }
  }

  async #timed<T extends { readonly ok: boolean }>(
    kind: SyncKind,
    work: () => Promise<T>,
  ): Promise<T> {
    const { clock, metrics } = this.#deps
    const startedMs = clock.monotonic()
    try {
      const result = await work()
      metrics.synced(kind, clock.monotonic() - startedMs, result.ok)
      return result
    } catch (error) {
      metrics.synced(kind, clock.monotonic() - startedMs, false)
      throw toStatusError(error)
    }
  }
}

/** The `ip` table isolates all networks, and the `bridge` table the tasks on the ingress network. */
function missingRules(
  { name, ingress }: NetworkPlan,
  { unloaded }: FirewallResult,
): StatusError | undefined {
  const cause = unloaded.ip ?? (ingress && unloaded.bridge)
  if (cause === undefined) return undefined
  return new StatusError(
    'Unavailable',
    `network ${name}: failed to load its firewall rules: ${cause}`,
  )
}

/** Returns the parts of a plan that determine the state of the kernel. */
export function programmedOf(
  { networks, tunnel }: DataPlanePlan,
  held: ReadonlySet<string> = new Set(),
): unknown {
  return [networks, tunnel, held]
}
