import { Loop } from '../../../runtime/loop.ts'
import { type Node, NodeState } from '../../../proto/index.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import { checkFence, Fences, isUnattended, withFence } from './fencing.ts'
import {
  reconnectsEndMs,
  type NodeContact,
  HEARTBEATS_MISSED,
  evictionPausedUntil,
  type HealthConfig,
  evaluateHealth,
  probeAddress,
  registrationEndMs,
  servingSinceMs,
  type LostNode,
  type NodeHealthVerdict,
  hadMissedHeartbeats,
} from './node-health.ts'
import {
  CloneReports,
  remarksAfterLoss,
  remarksOf,
  reviseRemarks,
  withMessage,
} from './node-remarks.ts'
import { Stalls } from './stalls.ts'

export interface HealthOptions {
  readonly config: () => HealthConfig
  /** Returns the dispatcher's record of the node's session. */
  readonly contact: (nodeId: string) => NodeContact | undefined
  readonly sessionId: (nodeId: string) => string | undefined
  /**
   * Called when a connected node is marked DOWN for missing heartbeats. The callback must close its
   * session.
   */
  readonly onHeartbeatTimeout: (nodeId: string) => void
}

/**
 * A period during which task eviction is paused and unreachable nodes are given the status in
 * `verdict` instead of DOWN.
 */
interface EvictionPause {
  readonly untilMs: number
  readonly verdict: NodeHealthVerdict
}

interface HealthResult {
  readonly node: Node
  /** When to evaluate the node's health again (monotonic ms). */
  readonly dueMs: number
  /** The node's new health state. Set only if the state changed. */
  readonly verdict?: NodeHealthVerdict
  /** The session that the verdict is about, if the node had one. */
  readonly sessionId?: string | undefined
}

/** Updates each node's stored state based on the dispatcher's record of that node's session. */
export class HealthLoop {
  readonly #deps: LoopDeps
  readonly #options: HealthOptions
  readonly #loop: Loop
  readonly #writer: LoopWriter
  readonly #sinceMs: number
  #arrivedMs = -Infinity
  /**
   * Join times of the nodes that joined during this term and have not opened a session yet, by node
   * ID.
   */
  readonly #joinedMs = new Map<string, number>()
  #pausedUntilMs = -Infinity
  #pauseMessage = ''
  readonly #stalls: Stalls
  /**
   * Records whether the host responded to a probe, for each node that did not register with this
   * leader in time or whose relaying manager failed.
   */
  readonly #answers = new Map<string, boolean>()
  readonly #fences = new Fences()
  readonly #clones: CloneReports

  constructor(deps: LoopDeps, options: HealthOptions) {
    this.#deps = deps
    this.#options = options
    this.#sinceMs = deps.clock.monotonic()
    this.#clones = new CloneReports(this.#sinceMs)
    this.#writer = deps.writer('node-health', 'dispatcher')
    const { clock, random, log } = deps
    this.#stalls = new Stalls(clock, () => options.config().heartbeatMs / 2)
    this.#loop = new Loop({ name: 'node-health', clock, random, log, pass: () => this.#pass() })
  }

  /** Requests an immediate check of all nodes, for example after a session has closed. */
  trigger(): void {
    this.#loop.trigger()
  }

  /**
   * Called when a node has just been added or has sent a message. Schedules a health check for the
   * earliest time at which that node could time out. An earlier check would be wasteful, because
   * every check examines all nodes.
   */
  expect(): void {
    const delayMs = HEARTBEATS_MISSED * this.#options.config().heartbeatMs
    this.#loop.triggerIn(delayMs)
  }

  /**
   * Gives a new node as much time to open its first session as existing nodes have to register with
   * a new leader.
   */
  joined(nodeId: string): void {
    this.#joinedMs.set(nodeId, this.#deps.clock.monotonic())
    // The second node shortens the heartbeat period.
    this.#stalls.sample()
    this.expect()
  }

  /** Discards the health state of a node that was removed from the cluster. */
  removed(nodeId: string): void {
    this.#joinedMs.delete(nodeId)
    this.#answers.delete(nodeId)
    this.#fences.forget(nodeId)
    this.#clones.forget(nodeId)
    this.trigger()
  }

  async stop(): Promise<void> {
    this.#stalls.stop()
    await this.#loop.stop()
  }

  /** Records that a node has opened a session. */
  arrived(nodeId: string, address: string): void {
    this.#clones.tookOver(nodeId, address)
    this.#answers.delete(nodeId)
    this.#arrivedMs = this.#deps.clock.monotonic()
    this.expect()
  }

  /** Records that the host at `address` (host:port) is running with a copy of the node's identity. */
  cloneSeen(nodeId: string, address: string): void {
    this.#clones.record(nodeId, address, this.#deps.clock.monotonic())
    this.trigger()
  }

  /** Whether nodes are still reconnecting to this new leader. */
  areReconnecting(): boolean {
    return this.#deps.clock.monotonic() < reconnectsEndMs(this.#sinceMs, this.#arrivedMs)
  }

  /** Returns the earliest time at which the node could have registered with this leader. */
  #since({ id }: Node): number {
    if (this.#options.contact(id)) this.#joinedMs.delete(id)
    return this.#stalls.postpone(this.#joinedMs.get(id) ?? this.#servingSinceMs())
  }

  #servingSinceMs(): number {
    return servingSinceMs(this.#sinceMs, this.#arrivedMs, this.#options.config())
  }

  /** Returns the node's contact, without the time during which this process was stalled. */
  #adjustedContact(nodeId: string): NodeContact | undefined {
    const contact = this.#options.contact(nodeId)
    if (!contact) return undefined
    const heardMs = this.#stalls.postpone(contact.heardMs)
    const lostMs = contact.lostMs === undefined ? undefined : this.#stalls.postpone(contact.lostMs)
    return { ...contact, heardMs, lostMs }
  }

  async #pass(): Promise<void> {
    const { store, clock, registry, log } = this.#deps
    const [fences] = await Promise.all([this.#dueFences(), this.#probeHosts()])
    this.#writer.release()
    const ids = store.view(tx => tx.list('node').map(({ id }) => id))
    let dueMs = Infinity
    for await (const done of this.#writer.write(ids, this.#judging(fences)))
      for (const { value } of done) {
        if (value === undefined) continue
        const { node, verdict, sessionId } = value
        dueMs = Math.min(dueMs, value.dueMs)
        if (verdict === undefined) continue
        const name = nodeName(node)
        log.info('node state changed', { node: name, message: verdict.message })
        if (verdict.state !== NodeState.DOWN) continue
        incrementCounter(registry, 'skein_dispatcher_nodes_down_total', {
          reason: verdict.reason ?? 'disconnected',
        })
        // A node may have reconnected during the write. Its registration makes it READY again.
        if (sessionId && sessionId === this.#options.sessionId(node.id))
          this.#options.onHeartbeatTimeout(node.id)
      }
    dueMs = Math.min(dueMs, this.#writer.dueMs)
    if (dueMs < Infinity) this.#loop.triggerIn(Math.max(1, dueMs - clock.monotonic()))
  }

  /** Returns whether each node whose leases have expired is fenced, by node ID. */
  async #dueFences(): Promise<ReadonlyMap<string, boolean>> {
    const { store, clock } = this.#deps
    const nowMs = clock.monotonic()
    const results = store
      .view(tx => tx.list('node'))
      .filter(node => (this.#fences.dueMs(node, nowMs) ?? Infinity) <= nowMs)
      .map(async node => [node.id, await checkFence(this.#deps, node)] as const)
    return new Map(await Promise.all(results))
  }

  /**
   * Before declaring a node lost because it has not registered with this leader or because its
   * relaying manager failed, probes the node's host once.
   */
  async #probeHosts(): Promise<void> {
    const { store, clock, isReachable: answers, log } = this.#deps
    const config = this.#options.config()
    const nowMs = clock.monotonic()
    const isLate = nowMs >= registrationEndMs(this.#servingSinceMs(), config, false)
    const isUnobserved = (node: Node): boolean => {
      const contact = this.#options.contact(node.id)
      if (contact) return contact.isRelayLost === true
      return isLate && nowMs >= registrationEndMs(this.#since(node), config, false)
    }
    const absent = store
      .view(tx => tx.list('node'))
      .filter(
        node =>
          node.status?.state !== NodeState.DOWN &&
          !this.#answers.has(node.id) &&
          isUnobserved(node),
      )
    await Promise.all(
      absent.map(async node => {
        const address = probeAddress(node)
        const isReachable = address !== undefined && (await answers(address))
        const contact = this.#options.contact(node.id)
        if (contact?.connected) return
        this.#answers.set(node.id, isReachable)
        if (isReachable && !contact)
          log.info(
            'node has not registered with the new leader, but its host is reachable; extending the grace period',
            {
              node: nodeName(node),
            },
          )
      }),
    )
  }

  /**
   * Returns a batch operation in which each item evaluates the health of one node. An item's result
   * is undefined if the node has been removed.
   */
  #judging(fences: ReadonlyMap<string, boolean>): WriteWork<string, HealthResult | undefined> {
    const { clock } = this.#deps
    const config = this.#options.config()
    let nowMs = clock.monotonic()
    let paused: EvictionPause | undefined
    return {
      subject: id => ({ kind: 'node', id }),
      begin: tx => {
        nowMs = clock.monotonic()
        paused = this.#pause(tx.list('node'), nowMs, config)
      },
      change: (tx, id) => {
        const stored = tx.get('node', id)
        if (!stored) return undefined
        const contact = this.#options.contact(id)
        const clone = this.#clones.current(stored, nowMs)
        const { node, dueMs: remarksMs } = reviseRemarks(tx, stored, contact, clone, nowMs)
        if (node !== stored) tx.update('node', node)
        const hostResponds = this.#answers.get(id) ?? false
        const adjusted = this.#adjustedContact(id)
        const result = evaluateHealth(
          node,
          adjusted,
          nowMs,
          this.#since(node),
          config,
          hostResponds,
        )
        const fencedMs = this.#fences.dueMs(node, nowMs) ?? Infinity
        const isFenced = fencedMs <= nowMs ? fences.get(id) : undefined
        if (isFenced !== undefined) tx.update('node', withFence(node, isFenced))
        const dueMs = Math.min(
          result.dueMs ?? Infinity,
          remarksMs,
          paused?.untilMs ?? Infinity,
          isFenced === undefined ? fencedMs : Infinity,
        )
        const verdict =
          result.verdict?.state === NodeState.DOWN && paused ? paused.verdict : result.verdict
        const same =
          verdict?.state === node.status?.state &&
          (verdict !== paused?.verdict || verdict?.message === node.status?.message)
        if (!verdict || same) return { node, dueMs }
        const isLost = verdict.state === NodeState.DOWN && verdict.reason !== 'good_bye'
        const relayedBy = contact?.connected ? node.status?.relayedBy : undefined
        const staleSinceMs = node.status?.staleSinceMs
        const status = {
          ...(staleSinceMs !== undefined && { staleSinceMs }),
          ...remarksOf(node.status, { relayedBy }),
          ...(isLost && remarksAfterLoss(node.status, clock.now())),
          state: verdict.state,
          message: verdict.message,
          address: node.status?.address ?? '',
          sinceMs: clock.now(),
          observedAtMs: clock.now(),
          unattended: isUnattended(node, contact, config, hostResponds),
          fenced: false,
        }
        const after = withMessage(tx, { ...node, status })
        tx.update('node', after)
        return {
          node,
          dueMs: Math.min(dueMs, this.#fences.dueMs(after, nowMs) ?? Infinity),
          verdict,
          sessionId: this.#options.sessionId(id),
        }
      },
    }
  }

  /**
   * Returns a pause in task eviction if too many nodes became unreachable at the same time, or
   * undefined otherwise.
   */
  #pause(nodes: readonly Node[], nowMs: number, config: HealthConfig): EvictionPause | undefined {
    const up = nodes.filter(node => node.status?.state !== NodeState.DOWN)
    const vanished = up.flatMap(node => this.#vanished(node, nowMs, config) ?? [])
    const untilMs = evictionPausedUntil(vanished, up.length, nowMs)
    if (untilMs === undefined) return undefined
    const seconds = Math.ceil((untilMs - nowMs) / 1_000)
    if (nowMs >= this.#pausedUntilMs) {
      this.#deps.log.warn('eviction paused: many nodes were lost at the same time', {
        vanished: vanished.length,
        nodes: up.length,
        seconds,
      })
      // Set the message only once per eviction pause. Keeping its counts up to date would cause
      // repeated writes to every affected node.
      this.#pauseMessage = `eviction paused: ${vanished.length} of ${up.length} nodes were lost at the same time`
    }
    this.#pausedUntilMs = untilMs
    return { untilMs, verdict: { state: NodeState.SUSPECT, message: this.#pauseMessage } }
  }

  #vanished(node: Node, nowMs: number, config: HealthConfig): LostNode | undefined {
    const contact = this.#adjustedContact(node.id)
    if (contact?.goodBye || contact?.isRegistering) return undefined
    if (contact?.connected) {
      return hadMissedHeartbeats(contact, nowMs, config)
        ? { nodeId: node.id, atMs: contact.heardMs }
        : undefined
    }
    if (contact?.lostMs !== undefined) return { nodeId: node.id, atMs: contact.lostMs }
    const hostResponds = this.#answers.get(node.id) ?? false
    const windowEndMs = registrationEndMs(this.#since(node), config, hostResponds)
    return nowMs >= windowEndMs ? { nodeId: node.id, atMs: windowEndMs } : undefined
  }
}
