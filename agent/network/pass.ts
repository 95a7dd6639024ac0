import { hasTicked } from '../../runtime/tick.ts'
import { amend, type ReconciledState } from './amend.ts'
import { ContainerRoutes } from './container-routes.ts'
import { ContainerMtus } from './containers/mtu.ts'
import { DeferringEngine } from './deferring-engine.ts'
import type { EngineNetwork } from './engine-network.ts'
import { FullPass, type PassDeps, programmedOf } from './full-pass.ts'
import { flagPorts } from './kernel/bridge-ports.ts'
import type { PassResult } from './pass-result.ts'
import { planNetworks } from './plan/plan.ts'
import type { NetworkState, RunningContainer } from './types.ts'

/**
 * Interval between drift checks, which read the kernel state to detect changes made by other
 * programs.
 */
export const DRIFT_CHECK_MS = 5_000
/**
 * Interval between full reconciliation passes, which run even if the kernel state appears
 * unchanged.
 */
const FULL_PASS_MS = 60_000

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
 * Runs the cheapest kind of reconcile pass that brings the node's networks up to date. Between full
 * passes, changes that need no new devices are applied without reading the state, so their cost
 * does not grow with the size of the tables.
 */
export class NetworkPass {
  readonly #deps: PassDeps
  readonly #routes: ContainerRoutes
  readonly #mtus: ContainerMtus
  readonly #full: FullPass
  readonly #engine: DeferringEngine
  /**
   * Returns the most recently applied plan. If the new plan is identical, any mismatch with the
   * kernel state counts as drift.
   */
  #programmed: () => unknown = () => undefined
  #settled: ReconciledState | undefined
  #needsFullPass = false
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
    const containers = { routes: this.#routes, mtus: this.#mtus }
    this.#full = new FullPass({ ...deps, ...containers, engine: this.#engine })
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
      const isDue = this.#needsFullPass || hasTicked(clock, DRIFT_CHECK_MS, lookedMs)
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
    this.#compared = undefined
    const { result, applied, isBare, settled } = await this.#full.run(state, this.#programmed())
    this.#programmed = () => applied
    this.#isBare = isBare
    if (settled === undefined) return result
    const { underlayMtu, engineNetworks } = settled
    const atMs = this.#deps.clock.monotonic()
    this.#settled = { state, underlayMtu, own: result.hostAddresses, result, lastFullPassMs: atMs }
    this.#compared = { state, atMs, listed: namesOf(engineNetworks) }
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
    if (hasTicked(clock, FULL_PASS_MS, last.atMs)) return false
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
