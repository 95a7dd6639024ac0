// The node's proxy, implemented with HAProxy (see docs/design/proxy.md).
import pLimit from 'p-limit'
import { make } from '../../../proto/codec.ts'
import {
  type ProxyAnswer,
  type ProxyCondition,
  type ProxyQuestion,
  type RouteCounters,
  v1,
} from '../../../proto/index.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { equal } from '../../../runtime/equal.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { Loop } from '../../../runtime/loop.ts'
import type { NodeProxy, ProxyState } from '../types.ts'
import { normalizeCertificates } from './certificates.ts'
import { conditionOf, failedCondition } from './condition.ts'
import { HaproxyInstance, type HaproxyProxyDeps, type HaproxyStatus } from './instance.ts'
import type { HaproxyLayout } from './layout.ts'
import { CHALLENGES_MAP } from './plan/names.ts'
import { planProxy } from './plan/plan.ts'
import type { HaproxyInstallation, HaproxyPlan } from './types.ts'

export type { HaproxyProxyDeps }

/** The interval at which a node that serves routes checks that HAProxy responds. */
export const CHECK_INTERVAL_MS = 2_000
/** If HAProxy is busy for longer than this, a question is answered with the previous counters. */
const COUNTERS_TIMEOUT_MS = 3_000
/** Regular samples of the counters separate a route's recent responses from earlier ones. */
const SAMPLE_INTERVAL_MS = 15_000
const MAX_WAITING_QUESTIONS = 8

type UsableInstallation = Extract<HaproxyInstallation, { kind: 'usable' }>

/** Starts by checking once for a proxy that a previous agent has left running. */
export class HaproxyProxy implements NodeProxy {
  readonly #deps: HaproxyProxyDeps
  readonly #loop: Loop
  /** Counters must be read in order, and not while a backend passes to another route. */
  readonly #mutex = pLimit(1)
  #state: ProxyState | undefined
  #steered: ProxyState['endpoints'] | undefined
  /** The latest usable installation. A running HAProxy is still managed if its binary is removed. */
  #usable: UsableInstallation | undefined
  #instance: HaproxyInstance | undefined
  #wanted:
    | (HaproxyLayout & { readonly state: ProxyState; readonly usable: UsableInstallation })
    | undefined
  #inForce: { readonly state: ProxyState; readonly plan: HaproxyPlan } | undefined
  /** False once it is known that there is no proxy to manage. */
  #mayExist = true
  #appliedRevision = 0
  #sampledMs: number | undefined
  #condition: ProxyCondition | null = null

  constructor(deps: HaproxyProxyDeps) {
    this.#deps = deps
    this.#loop = new Loop({ ...deps, name: 'proxy', pass: () => this.#mutex(() => this.#pass()) })
    this.#loop.trigger()
  }

  update(state: ProxyState): void {
    this.#state = state
    if (state.table.frame.serves) this.#mayExist = true
    if (this.#mayExist) this.#loop.trigger()
    else this.#publish(state.revision, null)
  }

  steer(endpoints: ProxyState['endpoints']): void {
    this.#steered = endpoints
    this.#loop.trigger()
  }

  appliedRevision(): number {
    return this.#appliedRevision
  }

  condition(): ProxyCondition | null {
    return this.#condition
  }

  async answer(question: ProxyQuestion): Promise<ProxyAnswer> {
    const counters = question.counters ? await this.#counters(question) : []
    if (!this.#inForce) return make(v1.ProxyAnswer, {})
    const { plan, state } = this.#inForce
    return {
      routeIds: [...plan.backends.values()]
        .map(backend => backend.routeId)
        .filter(id => state.table.routes.has(id)),
      certificateFingerprints: [...plan.certificates.values()].map(it => it.fingerprint),
      challengeTokens: [...(plan.maps.get(CHALLENGES_MAP)?.entries.keys() ?? [])],
      counters,
    }
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
    await this.#instance?.recorder.stop()
  }

  async #pass(): Promise<void> {
    if (!this.#mayExist) return
    const state = this.#state
    if (state && !state.table.frame.serves) await this.#shutDown(state)
    else await this.#serve(state)
  }

  async #shutDown(state: ProxyState): Promise<void> {
    await this.#deps.process.stop()
    await this.#instance?.recorder.stop()
    this.#instance = this.#wanted = this.#inForce = undefined
    this.#mayExist = this.#state !== state
    this.#publish(state.revision, null)
  }

  async #serve(state: ProxyState | undefined): Promise<void> {
    const installation = await this.#inspect()
    const usable = this.#usable
    if (usable) this.#instance ??= await HaproxyInstance.open(this.#deps, usable.host)
    if (!state && !this.#instance?.hasFiles) {
      // If HAProxy is unusable, a proxy from before its removal may still need to be stopped.
      this.#mayExist = this.#state !== undefined || !usable
      return
    }
    const status = await this.#converge(state).catch((error: unknown) => {
      this.#publish(undefined, failedCondition(installation, messageOf(error)))
      throw error
    })
    this.#inForce = state && status?.kind === 'applied' ? { state, plan: status.plan } : undefined
    // A proxy that does not respond may still be forwarding requests to tasks that are stopping.
    const isSettled =
      status?.kind === 'applied' ? !status.isReloadPending : status?.kind !== 'unresponsive'
    const condition = await this.#withPasswordChecker(conditionOf(installation, status), state)
    this.#publish(isSettled ? state?.revision : undefined, condition)
    this.#loop.triggerIn(CHECK_INTERVAL_MS)
    if (status?.kind === 'unmanaged' && this.#steered) await this.#instance?.steer(this.#steered)
    await this.#sampleCounters()
  }

  async #sampleCounters(): Promise<void> {
    const { clock, log } = this.#deps
    const nowMs = clock.monotonic()
    if (!this.#inForce) return
    const isDue = nowMs - (this.#sampledMs ??= nowMs) >= SAMPLE_INTERVAL_MS
    if (isDue) this.#sampledMs = nowMs
    // Only frequent samples distinguish lasting errors from a burst.
    const used = [...this.#inForce.plan.backends].filter(
      ([name, { servers }]) => servers.size > 0 && (isDue || this.#instance?.ledger.hasSurge(name)),
    )
    if (!isDue && used.length === 0) return
    await this.#instance
      ?.recordCounters(used.map(([name]) => name))
      .catch((error: unknown) =>
        log.debug('failed to sample proxy counters', { error: messageOf(error) }),
      )
  }

  async #withPasswordChecker(
    condition: ProxyCondition,
    state: ProxyState | undefined,
  ): Promise<ProxyCondition> {
    if (!condition.running) return condition
    const hashes = [...(state?.table.routes.values() ?? [])]
      .flatMap(({ route }) => route?.basicAuth?.users ?? [])
      .map(user => user.slice(user.indexOf(':') + 1))
    const defect = await this.#deps.process.keepPasswordChecker(hashes)
    return condition.problem === '' ? { ...condition, ...defect } : condition
  }

  async #converge(state: ProxyState | undefined): Promise<HaproxyStatus | undefined> {
    return this.#instance?.converge(state && this.#usable && this.#plan(state, this.#usable))
  }

  async #inspect(): Promise<HaproxyInstallation> {
    const installation = await this.#deps.process.inspect().catch(
      (error: unknown): HaproxyInstallation => ({
        kind: 'unusable',
        version: '',
        problem: `failed to prepare HAProxy: ${messageOf(error)}`,
        next: 'run skein doctor on the node',
      }),
    )
    if (installation.kind === 'usable' && !equal(installation, this.#usable))
      this.#usable = installation
    return installation
  }

  #plan(state: ProxyState, usable: UsableInstallation): HaproxyLayout {
    if (this.#wanted?.state === state && this.#wanted.usable === usable) return this.#wanted
    const plan = planProxy(state, usable.host, this.#instance?.currentPlan)
    const { httpPort, httpsPort } = state.table.frame
    this.#wanted = {
      state,
      usable,
      plan: { ...plan, certificates: normalizeCertificates(plan.certificates) },
      binaryStamp: usable.binaryStamp,
      ports: [httpPort, httpsPort],
    }
    return this.#wanted
  }

  async #counters(question: ProxyQuestion): Promise<readonly RouteCounters[]> {
    const { ownerIds, failingOnly, acrossReloads } = question
    const { clock, log } = this.#deps
    const instance = this.#instance
    if (!instance || !this.#inForce) return []
    const owners = new Set(ownerIds)
    const routeIds = [...this.#inForce.state.table.routes.values()]
      .filter(route => owners.size === 0 || owners.has(route.ownerId))
      .map(route => route.id)
    if (!failingOnly && this.#mutex.pendingCount < MAX_WAITING_QUESTIONS) {
      const recorded = this.#mutex(() =>
        instance.recordCounters(routeIds.flatMap(id => instance.ledger.backendOf(id) ?? [])),
      )
      await withTimeout(clock, COUNTERS_TIMEOUT_MS, 'reading the counters', recorded).catch(
        (error: unknown) => log.debug('using earlier proxy counters', { error: messageOf(error) }),
      )
    }
    const oldRows = acrossReloads ? await instance.readOldWorkers() : []
    return routeIds
      .flatMap(id => instance.ledger.countersOf(id, oldRows) ?? [])
      .filter(
        route =>
          !failingOnly || route.surge || [route, ...route.tasks].some(each => each.failureStreak),
      )
  }

  #publish(revision = this.#appliedRevision, condition: ProxyCondition | null): void {
    if (revision === this.#appliedRevision && equal(condition, this.#condition)) return
    if (condition?.problem && condition.problem !== this.#condition?.problem)
      this.#deps.log.warn('the proxy has a problem', { problem: condition.problem })
    this.#appliedRevision = revision
    this.#condition = condition
    this.#deps.changed()
  }
}
