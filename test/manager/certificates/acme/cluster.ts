// A store with three serving nodes and the ACME loop. The nodes' proxies and the runs of the DNS
// hook are simulated from the store. The clock and the outside world are the caller's.
import { Registry } from 'prom-client'
import { acmeCertificates } from '../../../../manager/certificates/acme/loop.ts'
import type { InternetClient } from '../../../../manager/certificates/internet.ts'
import { type LeaderLoop, loopDeps } from '../../../../manager/controller/loop.ts'
import type { OpenStream } from '../../../../manager/nodes/dispatcher/streams.ts'
import { createMemoryStore } from '../../../../manager/state/store/memory-proposer.ts'
import type { Store } from '../../../../manager/state/store/types.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import {
  type Service,
  type SiteCertificate,
  type StreamFrame,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { MemoryLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aDescription } from '../../fake-agent.ts'
import { aNode, aService, aTask } from '../../world.ts'

export const NODES = ['n1', 'n2', 'n3']
/** The address of every node's proxy. */
export const CLUSTER_ADDRESS = '192.0.2.1'

export type SettingsInit = InitOf<typeof v1.AcmeSettings>
export type HookEnvironment = Readonly<Record<string, string>>

export class AcmeCluster {
  readonly log = new MemoryLog()
  readonly random = seededRandom(5)
  readonly store: Store
  /** Nodes that do not respond to queries, and nodes whose proxy has no challenges yet. */
  readonly unresponsive = new Set<string>()
  readonly lagging = new Set<string>()
  /** What nodes without a running proxy report about it. */
  readonly stopped = new Map<string, { version: string; problem: string } | null>()
  /** The environment of each run of the DNS hook. */
  readonly hookRuns: HookEnvironment[] = []
  /** Stands for the hook's program. If it throws, the job fails with the message as its output. */
  hook: (environment: HookEnvironment) => Promise<void> = () => Promise.resolve()
  readonly #clock: Clock
  readonly #internet: InternetClient
  #loop: LeaderLoop | undefined

  constructor(clock: Clock, internet: InternetClient) {
    this.#clock = clock
    this.#internet = internet
    this.store = createMemoryStore({ clock, random: this.random, log: this.log })
    this.store.watch(({ changes }) => {
      for (const { kind, after } of changes)
        if (kind === 'service' && after?.rollout?.hookOf) void this.#runHook(after)
    })
  }

  async start(acme: SettingsInit, names: readonly string[]): Promise<void> {
    await this.store.update(tx => {
      const cluster = { id: 'cluster', spec: { proxy: { acme } }, logFormat: LOG_FORMAT }
      tx.create('cluster', make(v1.Cluster, cluster))
      const proxyOf = (id: string) =>
        this.stopped.has(id)
          ? (this.stopped.get(id) ?? null)
          : { running: true, addresses: [CLUSTER_ADDRESS] }
      for (const id of NODES)
        tx.create('node', aNode(id, { description: { ...aDescription(id), proxy: proxyOf(id) } }))
      tx.create('service', aService('web', { routes: names.map(host => ({ host, path: '/' })) }))
      tx.create('service', aService('dns', { replicated: { replicas: 0 } }))
    })
    this.changeLeader()
  }

  /** Replaces the loop with one that has only the store to go by. */
  changeLeader(): void {
    void this.#loop?.stop()
    const deps = loopDeps({
      store: this.store,
      clock: this.#clock,
      random: this.random,
      log: this.log,
      registry: new Registry(),
      isReachable: () => Promise.resolve(true),
    })
    this.#loop = acmeCertificates({ ...deps, internet: this.#internet, openStream: this.#open })
    this.#loop.start()
  }

  async stop(): Promise<void> {
    await this.#loop?.stop()
  }

  certificate(name: string): SiteCertificate {
    return this.store.view(tx => tx.get('certificate', name)) ?? make(v1.SiteCertificate, {})
  }

  /** Returns what a node's proxy responds to a challenge with. */
  response(token: string, nodeId = 'n1'): string | undefined {
    return this.#challenges(nodeId).find(each => each.token === token)?.keyAuthorization
  }

  /** Changes some of the settings, or disables ACME. */
  configure(change: SettingsInit | null): Promise<void> {
    return this.store.update(tx => {
      const cluster = tx.cluster()
      const acme = change && { ...cluster.spec?.proxy?.acme, ...change }
      tx.update('cluster', { ...cluster, spec: make(v1.ClusterSpec, { proxy: { acme } }) })
    })
  }

  route(names: readonly string[]): Promise<void> {
    const service = aService('web', { routes: names.map(host => ({ host, path: '/' })) })
    return this.store.update(tx => tx.update('service', service, { spec: true }))
  }

  /** Does what `skein certificate renew` does. */
  renew(name: string): Promise<void> {
    const change = { renewAtMs: this.#clock.now(), nextAttemptMs: 0 }
    return this.store.update(tx =>
      tx.update('certificate', { ...this.certificate(name), ...change }),
    )
  }

  #challenges(nodeId: string): readonly { token: string; keyAuthorization: string }[] {
    const certificates = this.lagging.has(nodeId)
      ? []
      : this.store.view(tx => tx.list('certificate'))
    return certificates.flatMap(({ order }) => order?.httpChallenge ?? [])
  }

  readonly #open: OpenStream = nodeId => {
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const challengeTokens = this.#challenges(nodeId).map(({ token }) => token)
    if (!this.unresponsive.has(nodeId))
      theirs.send(make(v1.StreamFrame, { proxy: { challengeTokens }, end: true }))
    return Promise.resolve(ours)
  }

  async #runHook(job: Service): Promise<void> {
    const entries = job.spec?.task?.container?.env.map(entry => entry.split('=')) ?? []
    const environment = Object.fromEntries(entries) as HookEnvironment
    this.hookRuns.push(environment)
    const task = aTask(job, { jobIteration: job.jobStatus?.iteration ?? 0 })
    await Promise.resolve()
    await this.store.update(tx => tx.create('task', task))
    const outcome = await this.hook(environment).then(
      () => ({ state: TaskState.COMPLETE }),
      (error: Error) => ({
        state: TaskState.FAILED,
        container: { exitCode: 1, lastLogLines: error.message.split('\n') },
      }),
    )
    await this.store.update(tx =>
      tx.update('task', { ...task, status: make(v1.TaskStatus, outcome) }),
    )
  }
}
