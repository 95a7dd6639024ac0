import pLimit from 'p-limit'
import { Notifier } from '../../runtime/listeners.ts'
import { nextEvent } from '../../runtime/deadline.ts'
import type {
  EncryptionStep,
  NetworkAnswer,
  NetworkQuestion,
  Task,
  TunnelCheck,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { Loop } from '../../runtime/loop.ts'
import type { Random } from '../../runtime/random.ts'
import { SharedCalls } from '../../runtime/shared-calls.ts'
import { relayedPorts } from './plan/balance.ts'
import { AliasKeeper } from './containers/alias-keeper.ts'
import {
  existInEngine,
  resolveAttachments,
  type ResolvedAttachment,
  taskNetworking,
  waitReason,
} from './attachments.ts'
import { handleNetworkRequest } from './doctor/doctor.ts'
import { checkTunnel, withCheckedPeers } from './doctor/tunnel.ts'
import type { EngineNetwork } from './engine-network.ts'
import type { HostFirewall } from './host-firewall/host-firewall.ts'
import type { PassDeps } from './full-pass.ts'
import { DRIFT_CHECK_MS, NetworkPass } from './pass.ts'
import type { PassResult } from './pass-result.ts'
import { LinkWatch } from './doctor/link-watch.ts'
import { newlyStranded, type SendSyn, StrandedConnections } from './paths/stranded.ts'
import { UdpFlows } from './paths/udp-flows.ts'
import { Repairs } from './repairs.ts'
import { movedAddresses } from '../tables/changes.ts'
import {
  type NetworkState,
  type NodeNetworks,
  type RunningContainer,
  type TaskNetworking,
  NO_NETWORKING,
} from './types.ts'
import { meshMembers } from '../../services/net/ingress.ts'
import { LastingProblems, type NetworkProblem } from './lasting-problems.ts'

const DEBOUNCE_MS = 10
const RETRY_MS = 1_000
/**
 * Interval at which to check for links that need probing. LinkWatch decides which links are due.
 */
const LINKS_MS = 60_000
/** Lets the containers of a new network start before its links are probed. */
const LINKS_DEBOUNCE_MS = 1_500
const STARTED_TIMEOUT_MS = 5_000
/** How long the tunnel stays after a check, for slower peers and the encryption that follows. */
const TUNNEL_CHECK_MS = 30_000

export interface OverlayNetworksDeps extends Omit<PassDeps, 'repairs'> {
  readonly random: Random
  readonly hostFirewall: HostFirewall
  readonly sendSyn: SendSyn
  /** Called when the problems in `applied()`, or `encryptionSteps()`, have changed. */
  readonly problemsChanged?: () => void
}

/**
 * Manages the node's overlay networks. Keeps the kernel, the engine and the DNS server in sync with
 * the endpoint tables. Stopping it leaves the kernel state in place, so traffic keeps flowing
 * without the agent.
 */
export class OverlayNetworks implements NodeNetworks {
  readonly #deps: OverlayNetworksDeps
  readonly #pass: NetworkPass
  readonly #repairs: Repairs
  readonly #loop: Loop
  readonly #links: LinkWatch
  readonly #linkLoop: Loop
  readonly #stranded: StrandedConnections
  readonly #udpFlows: UdpFlows
  readonly #aliases: AliasKeeper
  /** Separate from the reconciliation loop, so that a slow firewall never delays an update. */
  readonly #firewallLoop: Loop
  #state: NetworkState | undefined
  /**
   * Incremented on every table update. Table revisions cannot serve this purpose, because they are
   * reset with each session.
   */
  #generation = 0
  #done: { readonly generation: number; readonly result: PassResult } | undefined
  #appliedRevision = 0
  #failure: string | undefined
  /** Errors from deleting conntrack entries of removed endpoints. */
  #conntrackErrors: readonly string[] = []
  #loggedProblems = ''
  readonly #lasting = new LastingProblems()
  #lastingProblems: readonly NetworkProblem[] = []
  #tunnelCheck: { readonly check: TunnelCheck; readonly untilMs: number } | undefined
  #stopped = false
  /** Serializes changes to the host's firewall, so that no rule is added twice. */
  readonly #amendQueue = pLimit(1)
  /** Serializes diagnostic checks, because each check adds firewall rules. */
  readonly #checkQueue = pLimit(1)
  readonly #passes = new Notifier()
  readonly #listings = new SharedCalls<readonly EngineNetwork[]>()

  constructor(deps: OverlayNetworksDeps) {
    this.#deps = deps
    this.#repairs = new Repairs(deps.clock)
    this.#pass = new NetworkPass({
      ...deps,
      repairs: this.#repairs,
      engineResponded: () => this.#loop.trigger(),
    })
    this.#loop = new Loop({
      ...deps,
      name: 'network',
      debounceMs: DEBOUNCE_MS,
      tickMs: DRIFT_CHECK_MS,
      pass: () => this.#runPass(),
    })
    this.#stranded = new StrandedConnections(deps)
    this.#udpFlows = new UdpFlows(deps)
    this.#aliases = new AliasKeeper(deps)
    this.#links = new LinkWatch(deps)
    this.#linkLoop = new Loop({
      ...deps,
      name: 'network link probes',
      debounceMs: LINKS_DEBOUNCE_MS,
      everyMs: LINKS_MS,
      pass: () => this.#probeLinks(),
    })
    this.#firewallLoop = new Loop({
      ...deps,
      name: 'host firewall',
      tickMs: DRIFT_CHECK_MS,
      pass: () => this.#amendHostFirewall(),
    })
  }

  update(state: NetworkState): void {
    const { dns, firewall, holder } = this.#deps
    const { removed, added } = movedAddresses(this.#state?.networks ?? new Map(), state.networks)
    const stranded = newlyStranded(this.#state, state)
    const ended = [...removed].filter(address => !stranded.lost.has(address))
    this.#generation += 1
    firewall.gone(ended, this.#generation)
    holder.gone(removed)
    holder.serve(relayedPorts(meshMembers(state.networks, state.nodeId), state.nodeId))
    for (const address of added) firewall.returned(address)
    const hasNewNetwork = state.networks.size > (this.#state?.networks.size ?? 0)
    if (hasNewNetwork) this.#firewallLoop.trigger()
    if (this.#state) dns.cached.tablesChanged(this.#state, state)
    this.#state = state
    this.#stranded.add(stranded, this.#generation)
    this.#aliases.update(state)
    // Update DNS immediately, so that a draining task is removed from DNS answers without waiting
    // for the kernel update.
    dns.setTables(
      state.nodeId,
      [...state.networks.values()].filter(table => !table.ingress),
    )
    // A node receives a network with its first task, which is waiting for it.
    this.#loop.trigger(hasNewNetwork ? 0 : DEBOUNCE_MS)
  }

  async prepare(task: Task, timeoutMs: number): Promise<TaskNetworking> {
    const { clock } = this.#deps
    const wanted = task.networks.filter(({ address }) => address !== '')
    if (wanted.length === 0) return NO_NETWORKING
    const untilMs = clock.monotonic() + timeoutMs
    const generation = this.#generation
    for (;;) {
      if (this.#stopped) throw new StatusError('Cancelled', 'the agent is stopping')
      const done = this.#done
      const ready =
        done && done.generation >= generation ? resolveAttachments(wanted, done.result) : undefined
      if (ready !== undefined && (await this.#engineHas(ready)))
        return taskNetworking(task, ready, this.#state, await this.#deps.dns.host())
      const leftMs = untilMs - clock.monotonic()
      if (leftMs <= 0) throw this.#unready(task, timeoutMs)
      if (ready !== undefined) this.#requestFullPass()
      await this.#nextPass(leftMs)
    }
  }

  async started(task: Task): Promise<void> {
    const hasMore = task.networks.some(({ networkId }) => {
      const plan = this.#done?.result.ready.get(networkId)?.plan
      return plan?.balanced === true || (plan?.added.length ?? 0) > 0
    })
    if (!hasMore || this.#stopped) return
    this.#pass.started(task.id)
    this.#loop.trigger()
    await this.#nextPass(STARTED_TIMEOUT_MS)
  }

  observed(taskId: string, container: RunningContainer | undefined): void {
    this.#aliases.observed(taskId, container)
    if (this.#pass.observed(taskId, container)) this.#loop.trigger()
  }

  async settled(timeoutMs: number): Promise<void> {
    const isDone = (): boolean =>
      this.#state === undefined || this.#done?.generation === this.#generation
    if (!isDone() && !this.#stopped) await this.#nextPass(timeoutMs)
  }

  applied(): { readonly revision: number; readonly problems: readonly string[] } {
    const problems = [
      ...(this.#done?.result.problems ?? []),
      ...this.#conntrackErrors,
      ...this.#aliases.problems(),
      ...this.#links.problems(),
      ...this.#deps.hostFirewall.problems(),
    ]
    return {
      revision: Math.min(this.#appliedRevision, this.#deps.dns.cached.revisionLimit),
      problems: this.#failure === undefined ? problems : [this.#failure, ...problems],
    }
  }

  lastingProblems(): readonly NetworkProblem[] {
    return this.#lastingProblems
  }

  encryptionSteps(): Readonly<Record<string, EncryptionStep>> {
    return this.#done?.result.encryptionSteps ?? {}
  }

  async answer(question: NetworkQuestion): Promise<NetworkAnswer> {
    const state = this.#state
    if (state === undefined)
      throw new StatusError(
        'Unavailable',
        `node ${this.#deps.nodeName} has not received its networks from a manager yet`,
      )
    if (question.kind === 'tunnel') return this.#checkTunnel(state, question.tunnel)
    const ask = (): Promise<NetworkAnswer> => {
      const view = { state, result: this.#done?.result, problems: this.applied().problems }
      return handleNetworkRequest({ ...this.#deps, repairs: this.#repairs }, view, question)
    }
    if (question.kind !== 'check') return ask()
    return this.#checkQueue(async () => {
      // Do not report rules as missing that the firewall loop is about to add. If this fails, the
      // check reports the cause.
      await this.#amendHostFirewall().catch(() => undefined)
      return ask()
    })
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all([this.#loop.stop(), this.#linkLoop.stop(), this.#firewallLoop.stop()])
    await Promise.all([this.#stranded.stop(), this.#udpFlows.stop(), this.#aliases.stop()])
    await this.#deps.dns.stop()
    await this.#deps.holder.stop()
    this.#passes.notify()
  }

  /**
   * Requests a full reconciliation pass, which rereads the engine and kernel state. This is needed,
   * for example, after a user removes a network.
   */
  #requestFullPass(): void {
    this.#pass.forceFullPass()
    this.#loop.trigger()
  }

  async #checkTunnel(state: NetworkState, check: TunnelCheck): Promise<NetworkAnswer> {
    this.#tunnelCheck = { check, untilMs: this.#deps.clock.monotonic() + TUNNEL_CHECK_MS }
    this.#requestFullPass()
    const problem = (): string | undefined => this.#failure ?? this.#done?.result.tunnelProblem
    return { kind: 'report', report: await checkTunnel(this.#deps, state, check, problem) }
  }

  async #runPass(): Promise<void> {
    const state = this.#state
    const generation = this.#generation
    if (state === undefined) return
    if (this.#tunnelCheck && this.#deps.clock.monotonic() >= this.#tunnelCheck.untilMs)
      this.#tunnelCheck = undefined
    const check = this.#tunnelCheck?.check
    try {
      const result = await this.#pass.run(check ? withCheckedPeers(state, check) : state)
      const hasStepped = !equal(result.encryptionSteps, this.encryptionSteps())
      const reported = this.#done?.result.portProblems ?? []
      this.#failure = undefined
      if (this.#done?.generation !== generation) this.#linkLoop.trigger()
      this.#done = { generation, result }
      if (hasStepped) this.#deps.problemsChanged?.()
      // A deploy reads the node's problems as soon as the revision has been acknowledged.
      if (!equal(result.portProblems, reported)) this.#logProblems()
      if (result.programmed) this.#appliedRevision = state.revision
      if (result.retry) this.#loop.triggerIn(RETRY_MS)
      // Notify waiters before deleting conntrack entries, because removed endpoints have already
      // stopped receiving new connections.
      this.#passes.notify()
      this.#stranded.programmed(generation)
      if (result.programmed) this.#udpFlows.programmed(state, result)
      this.#conntrackErrors = await this.#deps.firewall.cut(generation)
    } catch (error) {
      this.#failure = `network: ${messageOf(error)}`
      throw error
    } finally {
      this.#logProblems()
      this.#passes.notify()
    }
  }

  async #amendHostFirewall(): Promise<void> {
    const tables = [...(this.#state?.networks.values() ?? [])]
    if (tables.length === 0) return
    const withIpv6 = tables.some(({ ipv6Subnet }) => ipv6Subnet !== '')
    await this.#amendQueue(() => this.#deps.hostFirewall.ensure(withIpv6))
    this.#logProblems()
  }

  async #probeLinks(): Promise<void> {
    const networks = [...(this.#done?.result.ready.values() ?? [])].map(({ plan }) => plan)
    if (this.#state !== undefined) await this.#links.look(this.#state, networks)
    this.#logProblems()
  }

  /** Logs and reports the current problems if they have changed. */
  #logProblems(): void {
    const { problems } = this.applied()
    // Broken links are reported as unreachable peers.
    const ofLinks = this.#links.problems()
    const nowMs = this.#deps.clock.monotonic()
    const lasting = this.#lasting.select(
      problems.filter(problem => !ofLinks.includes(problem)),
      this.#done?.result.portProblems ?? [],
      nowMs,
    )
    this.#loop.triggerIn(this.#lasting.dueInMs(nowMs))
    if (!equal(lasting, this.#lastingProblems)) {
      this.#lastingProblems = lasting
      this.#deps.problemsChanged?.()
    }
    const logged = JSON.stringify(problems)
    if (logged === this.#loggedProblems) return
    this.#loggedProblems = logged
    this.#deps.problemsChanged?.()
    if (problems.length > 0) this.#deps.log.warn('network: problems found', { problems })
    else this.#deps.log.info('network: all problems resolved')
  }

  /**
   * Checks that the networks still exist in the engine. A user may have removed or pruned them,
   * which must not cause the container to fail.
   */
  async #engineHas(ready: readonly ResolvedAttachment[]): Promise<boolean> {
    try {
      const present = await this.#listings.run('networks', () => this.#deps.engine.list())
      return existInEngine(ready, present)
    } catch {
      // The next reconciliation pass lists the networks again and reports the error.
      return false
    }
  }

  #unready(task: Task, timeoutMs: number): StatusError {
    const ids = task.networks.flatMap(({ networkId, address }) => (address === '' ? [] : networkId))
    for (const id of ids) {
      const failed = this.#done?.result.failed.get(id)
      if (failed !== undefined) return failed
    }
    const reason = this.#failure ?? waitReason(ids, this.#state, this.#deps.nodeName)
    return new StatusError(
      'DeadlineExceeded',
      `networks of task ${task.id} were not ready within ${timeoutMs} ms: ${reason}`,
    )
  }

  /**
   * Resolves when the next reconciliation pass finishes or after `timeoutMs`, whichever comes
   * first.
   */
  #nextPass(timeoutMs: number): Promise<void> {
    return nextEvent(this.#deps.clock, timeoutMs, this.#passes.listen)
  }
}
