import type { Clock } from '../../runtime/clock.ts'
import { equal } from '../../runtime/equal.ts'
import { messageOf, StatusError, toStatusError } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { amend, type ReconciledState } from './amend.ts'
import { ContainerRoutes } from './container-routes.ts'
import { ContainerMtus } from './containers/mtu.ts'
import { DeferringEngine } from './deferring-engine.ts'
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
import { flagPorts } from './kernel/bridge-ports.ts'
import { convergeKernel } from './kernel/converge.ts'
import { heldDevices } from './kernel/held.ts'
import { hostAddresses, underlayMtu } from './kernel/host.ts'
import type { NetworkMetrics, SyncKind } from './metrics.ts'
import type { Firewall } from './nft/firewall.ts'
import { nftTables } from './nft/tables.ts'
import type { PassResult, ReadyNetwork } from './pass-result.ts'
import {
  type DataPlanePlan,
  isSkeinDevice,
  type NetworkPlan,
  planNetworks,
  withoutTunnel,
} from './plan/plan.ts'
import { occupiedSubnets } from './plan/subnets.ts'
import { holdPorts, type PortHolder } from './ports/hold.ts'
import type { CommandOutputCache } from './readings.ts'
import type { Repairs } from './repairs.ts'
import { NetworkSeals } from './sealed/seals.ts'
import type { NetworkState, RunningContainer } from './types.ts'
import { usablePlan, type UsablePlanDeps } from './usable-plan.ts'
import { WIREGUARD_DEVICE } from './wireguard/config.ts'
import { ensureTunnel } from './wireguard/setup.ts'
import { stepsInEffect } from './wireguard/steps.ts'
import type { Tunnel } from './wireguard/tunnel.ts'

/**
 * Interval between drift checks, which read the kernel state to detect changes made by other
 * programs.
 */
export const DRIFT_CHECK_MS = 5_000
/** A timer can fire slightly early, which must not postpone the check by a whole interval. */
const DRIFT_DUE_MS = DRIFT_CHECK_MS - 10
/**
 * Interval between full reconciliation passes, which run even if the kernel state appears
 * unchanged.
 */
const FULL_PASS_MS = 60_000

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

const NOTHING: PassResult = {
  ready: new Map(),
  refused: new Map(),
  failed: new Map(),
  problems: [],
  portProblems: [],
  programmed: true,
  encryptionSteps: {},
  hostAddresses: [],
  filterRevision: 0,
  retry: false,
}

/**
 * One reconcile pass over the node's networks: read the state, compare it with the plan, apply the
 * difference, and verify. Between full passes, changes that need no new devices are applied without
 * reading the state, so their cost does not grow with the size of the tables.
 */
export class NetworkPass {
  readonly #deps: PassDeps
  readonly #routes: ContainerRoutes
  readonly #mtus: ContainerMtus
  readonly #seals: NetworkSeals
  readonly #engine: DeferringEngine
  /** The engine's network names after the last pass, which are used while the engine is busy. */
  #engineNames: EnsuredNetworks['names'] = new Map()
  /**
   * Returns the most recently applied plan. If the new plan is identical, any mismatch with the
   * kernel state counts as drift.
   */
  #programmed: () => unknown = () => undefined
  #settled: ReconciledState | undefined
  #needsFullPass = false
  #filterRevision = 0
  /** Details of the last full reconciliation pass, including the engine's networks at that time. */
  #compared: Compared | undefined
  /**
   * Whether a container has just started and still needs its bridge port flags and additional
   * routes.
   */
  #hasStarted = false
  /**
   * Whether the last reconciliation pass left no Skein devices on this node, in which case nothing
   * can drift.
   */
  #isBare = false

  constructor(deps: PassDeps) {
    this.#engine = new DeferringEngine(deps.engine, deps.clock, () => deps.engineResponded?.())
    this.#deps = { ...deps, engine: this.#engine }
    this.#routes = new ContainerRoutes(this.#deps)
    this.#mtus = new ContainerMtus(this.#deps)
    this.#seals = new NetworkSeals(deps.commands)
  }

  /** @throws StatusError when the kernel cannot be read at all */
  async run(state: NetworkState): Promise<PassResult> {
    const { clock, commands } = this.#deps
    if (this.#isBare && state.networks.size === 0 && !state.checksTunnel) return NOTHING
    this.#engine.begin()
    // Apply changes before the periodic kernel check, so that the check does not delay them.
    const settled = this.#settled && (await amend(this.#deps, this.#settled, state))
    this.#settled = undefined
    if (settled !== undefined) {
      const { underlayMtu: linkMtu, own, result, lastFullPassMs: lookedMs } = settled
      this.#programmed = () => programmedOf(planNetworks(state, linkMtu, own))
      const isDue = this.#needsFullPass || clock.monotonic() - lookedMs >= DRIFT_DUE_MS
      if (!isDue && (await this.#join(settled))) {
        this.#settled = settled
        return result
      }
      if (isDue && !this.#needsFullPass && (await this.#isUnchanged(state))) {
        this.#settled = { ...settled, lastFullPassMs: clock.monotonic() }
        return result
      }
    }
    this.#needsFullPass = false
    this.#hasStarted = false
    commands.begin()
    try {
      return await this.#compare(state)
    } finally {
      commands.end()
    }
  }

  async #compare(state: NetworkState): Promise<PassResult> {
    const { clock, commands, dns, engine, firewall, holder, metrics, nodeName } = this.#deps
    this.#compared = undefined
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
    const isDrift = equal(wanted, this.#programmed())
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
    // If one fails, the other must not overlap the next pass.
    await Promise.allSettled([filtering, ensuring, sealing])
    const [filter, ensured, seals] = await Promise.all([filtering, ensuring, sealing])
    this.#filterRevision += filter.changed.length
    if (isDrift) {
      metrics.repaired('engine', ensured.made)
      metrics.repaired('firewall', filter.changed.length + seals.changed.length)
      this.#deps.repairs.note(seals.changed)
      for (const { id } of networks) this.#deps.repairs.note(filter.changed.map(() => id))
    }

    if (listed.problem === undefined)
      this.#mtus.select(programmed.filter(network => isOversized(present, network)))
    const mtuProblems = await this.#mtus.ensure(state)
    const routes = await this.#routes.ensure(state, programmed)
    metrics.repaired('fdb', routes.repaired.length)
    this.#deps.repairs.note(routes.repaired)
    const names = await this.#timed('dns', async () => {
      const failed = await dns.listenOn(
        programmed
          .filter(network => network.ingress === undefined)
          .flatMap(occupiedSubnets)
          .map(({ gateway }) => gateway),
        programmed.length > 0,
      )
      return { failed, ok: failed.length === 0 }
    })

    await this.#deps.ingressRecord.save(programmed)
    const failed = new Map([
      ...seals.failed,
      ...kernel.failed,
      ...ensured.failures,
      ...disconnected,
    ])
    const { isBusy } = this.#engine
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
    this.#programmed = () => (kernel.ok ? wanted : undefined)
    const isClean = kernel.ok && filter.ok && names.ok && !isBusy && problems.length === 0
    const hasOwn = [...kernel.state.links.keys()].some(
      name => isSkeinDevice(name) || name === WIREGUARD_DEVICE,
    )
    this.#isBare = isClean && state.networks.size === 0 && !hasOwn
    const ready = new Map<string, ReadyNetwork>()
    for (const network of programmed) {
      const engineNetworks = this.#engineNames.get(network.id)
      const isUsable = !disconnected.has(network.id) && !seals.failed.has(network.id)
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
    if (problems.length === 0 && !result.retry && networks.length > 0 && held.size === 0) {
      this.#settled = {
        state,
        underlayMtu: underlayMtu(devices, state.address),
        own: hostAddresses(devices),
        result,
        lastFullPassMs: clock.monotonic(),
      }
      this.#compared = { state, atMs: clock.monotonic(), listed: namesOf(present) }
    }
    return result
  }

  /**
   * Whether the kernel, firewall and engine state are unchanged since the last full reconciliation
   * pass, and no task has started since.
   */
  async #isUnchanged(state: NetworkState): Promise<boolean> {
    const { clock, commands, engine } = this.#deps
    const last = this.#compared
    if (last?.state !== state || this.#hasStarted) return false
    if (clock.monotonic() - last.atMs >= FULL_PASS_MS) return false
    const stamp = this.#deps.engineStamp()
    if (stamp !== undefined && stamp === last.stamp) return commands.areSame()
    const [isSame, listed] = await Promise.all([
      commands.areSame(),
      engine.list().then(namesOf, () => undefined),
    ])
    if (listed === last.listed) last.stamp = stamp
    return isSame && listed === last.listed
  }

  /** Forces the next reconciliation pass to reread the kernel and engine state. */
  forceFullPass(): void {
    this.#needsFullPass = true
  }

  /**
   * Tells the next reconciliation pass to set up the bridge ports and routes for a task whose
   * container has just started.
   */
  started(taskId: string): void {
    this.#hasStarted = true
    this.#routes.started(taskId)
    this.#mtus.started(taskId)
  }

  /** Returns whether the container needs a pass, because the engine gave it too large an MTU. */
  observed(taskId: string, container: RunningContainer | undefined): boolean {
    const isDue = this.#mtus.observed(taskId, container)
    this.#hasStarted ||= isDue
    return isDue
  }

  /**
   * Sets up the bridge ports and routes of newly started containers on a node that is otherwise up
   * to date.
   * @returns false if a full pass is needed
   */
  async #join({ state, result }: ReconciledState): Promise<boolean> {
    if (!this.#hasStarted) return true
    this.#hasStarted = false
    const networks = [...result.ready.values()].map(({ plan }) => plan)
    if ((await this.#mtus.ensure(state)).size > 0) return false
    const { problems } = await this.#routes.ensure(state, networks)
    return problems.length === 0 && (await flagPorts(this.#deps.commands, networks))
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

function programmedOf(
  { networks, tunnel }: DataPlanePlan,
  held: ReadonlySet<string> = new Set(),
): unknown {
  return [networks, tunnel, held]
}

interface Compared {
  readonly state: NetworkState
  /** Monotonic time at which the kernel state was compared with the plan. */
  readonly atMs: number
  readonly listed: string
  /** The engine's stamp from before `listed` was last confirmed. */
  stamp?: number | undefined
}

/**
 * Returns a fingerprint of the networks. The networks are sorted, because the engine lists them in
 * arbitrary order.
 */
function namesOf(networks: readonly EngineNetwork[]): string {
  return networks
    .map(network => JSON.stringify(network))
    .sort()
    .join()
}
