// A simulated cluster for console tests. It runs the leader's real control loops and control API on
// an in-memory store, with agents that start every task immediately. It includes a node that is
// down, a failing service, an unschedulable service and an update in progress.
import { PassThrough } from 'node:stream'
import { Registry } from 'prom-client'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { deployText } from '../../daemon/api/console/stack.ts'
import { created, ok } from '../../daemon/api/http/response.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { accessHandlers } from '../../manager/access/handlers.ts'
import { controlHandlers } from '../../manager/api/control.ts'
import type { AttemptHistory } from '../../manager/git/history/history.ts'
import { explain } from '../../manager/scheduler/explain.ts'
import { make } from '../../proto/codec.ts'
import {
  type LogsRequest,
  type Node,
  NodeRole,
  Reachability,
  type Task,
  TaskState,
  v1,
} from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import type { Caller, ResponseStream } from '../../proto/service.ts'
import { systemClock } from '../../runtime/clock.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { aDescription } from '../manager/fake-agent.ts'
import { World } from '../manager/world.ts'
import { documentContext, documents } from '../support/documents.ts'
import { MARKUP, OTHERS, SHOP, SITE, till } from './harbour-stacks.ts'
import {
  EMPTY_INTERNET,
  requestsResponse,
  RUNNING_PROXY,
  storeFailingCertificate,
  trafficResponse,
} from './route-responses.ts'
import { usageResponse } from './usage-response.ts'

const STEP_MS = 50
/** How much virtual time is simulated before the first page opens. */
const PAST_MS = 240_000
export const ANNA: Caller = { nodeId: 'h1', role: 'local', address: 'local' }
const NODES = ['h1', 'h2', 'h3', 'h4', 'h5', 'h6']

const IMAGES = [
  {
    Id: 'sha256:1'.padEnd(71, '0'),
    RepoTags: ['registry.example/shop/web:4.3'],
    Size: 187_000_000,
    Nodes: ['h1', 'h2'],
    Created: 1_790_000_000,
  },
]

const BACKUPS = [1, 7].map(hours => ({
  id: String(hours).padEnd(64, '0'),
  atMs: Date.now() - 3_600_000 * hours,
}))

const AUDIT = [
  {
    manager: 'h1',
    who: 'anna',
    from: '10.0.0.7',
    via: 'console',
    action: 'Control.updateService',
    object: 'h3d0yqkqv1c7g2m5n8p4r6t9w',
    name: 'shop_web',
    outcome: 'ok',
    changes: [
      { operation: 'update', kind: 'service', name: 'shop_web', fields: [`labels.a: + ${MARKUP}`] },
    ],
  },
  {
    manager: 'h2',
    who: 'bob',
    from: '10.0.0.8',
    via: 'docker',
    action: 'POST /containers/{id}/exec',
    object: MARKUP,
    outcome: 'PermissionDenied',
    message: 'requires the permission exec',
    command: ['sh', '-c', MARKUP],
    repeats: 12,
  },
].map((entry, at) => ({ ...entry, atMs: Date.now() - 60_000 * (2 - at) }))

export class Harbour {
  readonly world = new World()
  readonly site: ReturnType<typeof consoleSite>
  readonly calls: UserCalls
  readonly log = new MemoryLog()
  #running = true

  private constructor(gitHistory?: AttemptHistory) {
    const { store, random, clock } = this.world
    clock.wrongMs = Date.now() - clock.now() - PAST_MS
    const control = controlHandlers({
      registry: new Registry(),
      store,
      clock,
      random,
      log: this.log,
      nodeId: () => 'h1',
      openStream: async (nodeId, request) => {
        if (request.kind === 'proxy') return trafficResponse(request)
        if (request.kind === 'accessLog') return requestsResponse(request)
        const tasks = store.view(tx => tx.list('task'))
        return usageResponse(nodeId, request, tasks)
      },
      gitHistory,
      internet: EMPTY_INTERNET,
      alerts: { send: async () => 'HTTP 200 ok', consoleAddress: '' },
      explain: (tx, task) => explain(task, tx, clock.now()),
    }) as unknown as Record<string, (...args: readonly unknown[]) => never>
    const answers: typeof control = {
      ...control,
      getManagerStatus: () => this.#managers() as never,
      listVolumeBackups: () => make(v1.ListVolumeBackupsResponse, { backups: BACKUPS }) as never,
    }
    const access = accessHandlers({
      registry: new Registry(),
      store,
      clock,
      random,
    }) as unknown as typeof control
    this.calls = {
      precheck: () => undefined,
      unary: async (service, method, request, caller) => {
        if (method === 'listAudit') return make(v1.ListAuditResponse, { entries: AUDIT })
        return (service === 'Access' ? access : answers)[method]?.(request, caller)
      },
      stream: (service, method, request, outlet, caller) => {
        if (service === 'Logs') this.#logs(request as LogsRequest, outlet)
        else control[method]?.(request, outlet, caller)
      },
      docker: async call => {
        if (call.path === '/images/json') return ok(IMAGES as never)
        if (call.path.endsWith('/images/unused')) return ok({ images: [], warnings: [] })
        if (call.path.endsWith('/exec')) return created({ Id: 'e1' })
        if (call.path.endsWith('/json') && call.path.startsWith('/exec')) return ok({ ExitCode: 0 })
        if (!call.path.endsWith('/start')) return ok({})
        const echo = new PassThrough()
        echo.write('root@web:/# ')
        return { status: 101, stream: echo, input: echo }
      },
    }
    this.site = consoleSite({
      documents,
      registry: new Registry(),
      calls: this.calls,
      clock: systemClock,
      log: this.log,
    })
  }

  /** Creates a cluster in which nothing has been deployed yet. */
  static async bare(nodes: readonly string[] = ['h1']): Promise<Harbour> {
    const harbour = new Harbour()
    await harbour.world.start(nodes)
    return harbour
  }

  static async start(gitHistory?: AttemptHistory): Promise<Harbour> {
    const harbour = new Harbour(gitHistory)
    const { world } = harbour
    await world.start(NODES)
    // The certificates are stored below, so that one of them can have an error.
    await world.parts.loops.find(({ name }) => name === 'certificates')?.stop()
    await world.store.update(tx => {
      const [cluster] = tx.list('cluster')
      if (cluster)
        tx.update('cluster', {
          ...cluster,
          spec: make(v1.ClusterSpec, { annotations: { name: 'harbour' }, taskHistoryLimit: 5 }),
        })
      for (const [at, node] of tx.list('node').entries()) tx.update('node', asMember(node, at))
      const ingress = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
      tx.create('network', make(v1.Network, { id: 'ingress', spec: ingress }))
      const spec = { annotations: { name: 'token' }, data: Buffer.from('secret') }
      tx.create('secret', make(v1.Secret, { id: 'secret-token', spec }))
    })
    for (const agent of world.agents.values())
      agent.outcome = ({ serviceName, desiredState }) =>
        serviceName === 'shop_worker'
          ? TaskState.FAILED
          : desiredState === TaskState.COMPLETE
            ? TaskState.COMPLETE
            : TaskState.RUNNING
    world.store.watch(({ changes }) => {
      for (const { kind, after } of changes)
        if (kind === 'task' && after) void harbour.#addContainer(after as Task)
    })
    for (const text of [SHOP, OTHERS, till(1)]) await harbour.deploy(text)
    await world.run(60_000)
    await world.store.update(tx => {
      const [volume] = tx.byName('volume', 'shop_data')
      const backup = make(v1.VolumeBackup, {
        repository: '/backups',
        succeededAtMs: BACKUPS[0]?.atMs ?? 0,
      })
      if (volume) tx.update('volume', { ...volume, backup })
    })
    await harbour.deploy(SITE)
    await world.run(1_000)
    world.agent('h6').cut()
    world.agent('h6').silent = true
    await world.run(180_000)
    for (const text of [SHOP.replace('web:4.2', 'web:4.3'), till(2)]) await harbour.deploy(text)
    await world.run(1_000)
    await world.store.update(tx => storeFailingCertificate(tx, MARKUP))
    void harbour.#live()
    return harbour
  }

  deploy(text: string): Promise<unknown> {
    return deployText(documentContext(this.calls, ANNA), { text, dryRun: false })
  }

  async stop(): Promise<void> {
    this.#running = false
    this.site.close()
    let isStopped = false
    const stopping = this.world.stop().finally(() => (isStopped = true))
    // A control loop may be waiting in virtual time for a node that never responds.
    while (!isStopped) await this.world.run(1_000)
    await stopping
  }

  /** Advances virtual time in step with real time. */
  async #live(): Promise<void> {
    let lastMs = performance.now()
    while (this.#running) {
      await new Promise(resolve => setTimeout(resolve, STEP_MS))
      const nowMs = performance.now()
      await this.world.run(nowMs - lastMs)
      lastMs = nowMs
    }
  }

  #managers(): unknown {
    const managers = [1, 2, 3].map(raftId => ({
      raftId,
      address: `10.0.0.${raftId}:2377`,
      nodeId: `h${raftId}`,
      hostname: `h${raftId}`,
      facts: {
        role: raftId === 1 ? 'leader' : 'follower',
        appliedIndex: 48_213,
        logBytes: 9e6,
        diskFreeBytes: 5e10,
        fsyncP99Us: 1_900,
      },
    }))
    return make(v1.GetManagerStatusResponse, { managers })
  }

  /** Adds container details to a task's status, because the simulated agents do not report any. */
  async #addContainer({ id, status }: Task): Promise<void> {
    if (!status || status.container) return
    const hasFailed = status.state === TaskState.FAILED
    if (!hasFailed && status.state !== TaskState.RUNNING) return
    const container = make(v1.ContainerStatus, {
      containerId: id.padEnd(64, '0'),
      ...(hasFailed && {
        exitCode: 1,
        lastLogLines: ['connecting to db', `relation "jobs" does not exist ${MARKUP}`],
      }),
    })
    await this.world.store.update(tx => {
      const task = tx.get('task', id)
      if (task?.status && !task.status.container)
        tx.update('task', { ...task, status: { ...task.status, container } })
    })
  }

  /** A stack's log starts with long lines of a removed task. */
  #logs({ stacks }: LogsRequest, outlet: ResponseStream<unknown>): void {
    const history = Array.from({ length: 500 * stacks.length }, (_, at) =>
      make(v1.LogEntry, {
        taskId: 'removed',
        taskName: `${stacks[0]}_old.1`,
        timeMs: Date.now() - 1_000 + at,
        data: Buffer.from(`${'a long line '.repeat(60)}${at}`),
      }),
    )
    outlet.send({ entries: history, warning: '' })
    const tasks = this.world.store.view(tx => tx.list('task')).slice(0, 8)
    let number = 0
    const timer = setInterval(() => {
      const task = tasks[number % tasks.length]
      const line =
        number % 5 === 4
          ? JSON.stringify({ level: 'warn', msg: `slow ${MARKUP}`, request: { path: '/cart' } })
          : `${number} GET /cart \u001b[32m200\u001b[0m ${MARKUP}`
      const data = Buffer.from(line)
      const entry = {
        taskId: task?.id ?? '',
        nodeId: 'h1',
        timeMs: Date.now(),
        timeSubNs: 0,
        stderr: number % 7 === 0,
        data,
      }
      outlet.send({
        filtered: true,
        entries: [entry],
        warning: number === 3 ? 'shop_web.5: node h6 is down, its lines are missing' : '',
      })
      number++
    }, 100)
    outlet.onEnd(() => clearInterval(timer))
  }
}

export function asMember(node: Node, at: number): Node {
  const isManager = at < 3
  const labels = { zone: ['north', 'south'][at % 2] ?? '' }
  return {
    ...node,
    spec: make(v1.NodeSpec, {
      annotations: { labels },
      role: isManager ? NodeRole.MANAGER : NodeRole.WORKER,
    }),
    description: make(v1.NodeDescription, {
      ...aDescription(node.id),
      proxy: RUNNING_PROXY,
      // The other nodes run the previous release, which records no requests.
      ...(at === 4 && { logFormat: LOG_FORMAT }),
    }),
    role: isManager ? NodeRole.MANAGER : NodeRole.WORKER,
    manager: isManager
      ? make(v1.ManagerStatus, {
          raftId: at + 1,
          address: `127.0.0.${at + 1}:2377`,
          leader: at === 0,
          reachability: Reachability.REACHABLE,
        })
      : null,
  }
}
