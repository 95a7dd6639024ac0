// Goal: an update does not replace a version that listens by one that does not, and services that
// never listen do not wait.
// Method: reconcile a service step by step, with the statuses that an agent would report.
import t from 'tap'
import { endpointAt } from '../../../../manager/nodes/dispatcher/network-table.ts'
import type { ReadTx } from '../../../../manager/state/store/types.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { make } from '../../../../proto/codec.ts'
import {
  EndpointState,
  PortProtocol,
  type ServiceSpecInit,
  type Task,
  TaskState,
  type TaskStatusInit,
  UpdateFailureAction,
  UpdateOrder,
  v1,
  MountType,
} from '../../../../proto/index.ts'
import { isPaused } from '../../../../services/release/update.ts'
import { aSpec } from '../../api/fixture.ts'
import { apply, NODES, situationOf } from './deciding.ts'
import { needsSidecarOf } from '../../../../manager/workloads/orchestrator/port-wait.ts'

const published = (...targets: number[]) => ({
  endpoint: { ports: targets.map(target => ({ target })) },
})
const ROUTED = { routes: [{ host: 'x.test', port: 80 }] }
const NOT_LISTENING = { state: TaskState.STARTING, reason: 'not-listening' }

class Site {
  service = make(v1.Service, {})
  tasks: Task[] = []

  /** Returns what the newest task waits for. */
  deploy(image: string, more: ServiceSpecInit): Task['portWait'] | undefined {
    const spec = aSpec('web', { ...more, task: { container: { ...more.task?.container, image } } })
    const specVersion = (this.service.meta?.specVersion ?? 0) + 1
    this.service = make(v1.Service, { id: 'web', meta: { specVersion }, spec })
    this.#reconcile()
    return this.tasks.at(-1)?.portWait
  }

  report(status: TaskStatusInit): void {
    this.tasks.push({ ...this.tasks.pop()!, nodeId: 'n1', status: make(v1.TaskStatus, status) })
    this.#reconcile()
  }

  #reconcile(): void {
    const plan = reconcile(situationOf(this.service, this.tasks, NODES))
    this.service = plan.service ?? this.service
    this.tasks = apply(this.tasks, plan)
  }
}

function listening(spec: ServiceSpecInit, ...ports: number[]): Site {
  const site = new Site()
  site.deploy('web:1', spec)
  site.report({ state: TaskState.RUNNING, runningAtMs: 1, container: { listeners: { ports } } })
  return site
}

t.test(
  'a task waits for its routes, and for the ports on which the service has listened',
  async t => {
    const both = published(80, 81)
    const wait = { ports: [80], limitMs: 120_000, required: true, retargeted: [] }
    t.equal(listening(both).deploy('web:2', both), null)
    t.same(new Site().deploy('web:1', ROUTED), { ...wait, limitMs: 30_000, required: false })
    t.same(listening(both, 80).deploy('web:2', both), wait)
    t.same(listening(both, 80).deploy('web:2', published(81, 82)), { ...wait, ports: [82] })
    t.same(listening(both, 80).deploy('web:1', { ...both, replicated: { replicas: 2 } }), {
      ...wait,
      required: false,
    })
  },
)

t.test('a published port that no task has tried is awaited briefly, and only once', async t => {
  const brief = { ports: [80], limitMs: 10_000, required: false, retargeted: [], anyPort: true }
  t.same(new Site().deploy('web:1', published(80, 81)), { ...brief, ports: [80, 81] })
  t.same(listening(published(81), 80).deploy('web:1', published(80)), brief, 'a corrected port')
  t.same(listening({}).deploy('web:2', published(80)), brief, 'an added port')
  t.equal(listening(published(80)).deploy('web:2', published(80)), null)
  const udp = { endpoint: { ports: [{ target: 53, protocol: PortProtocol.UDP }] } }
  t.equal(new Site().deploy('web:1', udp), null)
})

t.test('a changed port gets the usual time, even if the container is unchanged', async t => {
  const wait = listening(published(80), 80).deploy('web:1', published(88))
  t.has(wait, { ports: [88], limitMs: 120_000, required: true })
})

t.test('a version that does not listen pauses the update, unless failures are ignored', async t => {
  const site = listening(ROUTED, 80)
  const update = { order: UpdateOrder.START_FIRST, maxFailureRatio: 1 }
  const desired = (): boolean[] => site.tasks.map(task => task.desiredState === TaskState.RUNNING)
  site.deploy('web:2', { ...ROUTED, update })
  site.report(NOT_LISTENING)
  t.ok(isPaused(site.service))
  t.same(desired(), [true, true])
  const failureAction = UpdateFailureAction.FAILURE_CONTINUE
  t.has(site.deploy('web:2', { ...ROUTED, update: { ...update, failureAction } }), {
    required: false,
  })
  t.same(desired(), [true, false, true])
})

t.test('a waiting task is in DNS, but gets no requests from outside', async t => {
  const tx = { get: () => NODES[0] } as unknown as ReadTx
  const entryOn = (ingress: boolean, reason: string, crashCount = 0) => {
    const status = { state: TaskState.STARTING, reason }
    const task = make(v1.Task, {
      nodeId: 'n1',
      desiredState: TaskState.RUNNING,
      status,
      crashCount,
    })
    return endpointAt(tx, make(v1.Network, { spec: { ingress } }), '10.0.0.2', [task])?.entry
  }
  const state = EndpointState.ENDPOINT_STARTING
  t.has(entryOn(false, 'awaiting-port'), { state: EndpointState.ENDPOINT_READY, weight: 0 })
  t.has(entryOn(true, 'awaiting-port'), { state, weight: 1 })
  t.has(entryOn(true, 'not-listening'), { state, weight: 0 })
  t.has(entryOn(true, '', 2), { state, weight: 0 })
})

/** Starts a replica for each list of sockets, and returns the first updated task's wait. */
function waitAfter(
  replicas: string[][],
  more: Pick<ServiceSpecInit, 'endpoint' | 'update' | 'task'> = {},
  isPrompt = true,
) {
  const site = new Site()
  const spec = { ...more, replicated: { replicas: replicas.length } }
  site.deploy('web:1', spec)
  site.tasks = site.tasks.map((task, at) => {
    const container = { sockets: { names: replicas[at] ?? [], isPrompt } }
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING, runningAtMs: 1, container })
    return { ...task, nodeId: 'n1', status }
  })
  return site.deploy('web:2', spec)
}

t.test('undeclared ports are awaited for 30 s, and fail nothing', async t => {
  const names = ['9100/tcp']
  const inherited = { names, failsAtLoopback: false, failsIfClosed: false }
  const brief = { ports: [], limitMs: 30_000, required: false, retargeted: [], inherited }
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  t.same(waitAfter([names]), brief, 'a sole replica')
  t.same(waitAfter([names, names]), brief, 'several replicas')
  t.same(waitAfter([names], { task: { container: { mounts } } }), brief, 'with a volume')
  t.same(waitAfter([names], { update: { monitorMs: 300_000 } }), brief, 'with a long monitor')
  t.equal(waitAfter([[], []]), null, 'workers')
})

t.test('a UDP port is required while it is published, unless it is in a large range', async t => {
  const udp = (...targets: number[]) => ({
    endpoint: { ports: targets.map(target => ({ target, protocol: PortProtocol.UDP })) },
  })
  const names = ['5/udp']
  t.same(waitAfter([names], udp(5, 6))?.inherited, {
    names,
    failsAtLoopback: true,
    failsIfClosed: true,
  })
  t.has(waitAfter([names], udp(5), false)?.inherited, { failsIfClosed: false }, 'it opened late')
  t.equal(waitAfter([names], udp(6))?.inherited, undefined)
  t.equal(waitAfter([names], udp(1, 2, 3, 4, 5, 6, 7, 8, 9))?.inherited, undefined)
})

t.test('a published port that worked must work with its new target', async t => {
  const site = (target: number) => ({
    ...ROUTED,
    endpoint: { ports: [{ published: 8080, target }] },
  })
  t.has(listening(site(80), 80).deploy('web:1', site(88)), { ports: [80, 88], retargeted: [88] })
  t.same(listening(site(81), 80).deploy('web:1', site(88))?.ports, [80], 'it never worked')
})

t.test('a task that loses its last route or published port still waits to listen', async t => {
  const inherited = { names: ['80/tcp'], failsAtLoopback: false, failsIfClosed: false }
  for (const before of [ROUTED, published(80)]) {
    const wait = listening(before, 80, 9100).deploy('web:2', {})
    t.same(wait, { ports: [], limitMs: 30_000, required: false, retargeted: [], inherited })
    t.equal(listening(before).deploy('web:2', {}), null, 'unless it never listened')
  }
})

t.test('only a declared port lets a sidecar change the order of an update', async t => {
  const old = make(v1.Task, { id: 'old' })
  const sidecar = make(v1.Task, { desiredState: TaskState.RUNNING, joinedTaskId: old.id })
  const status = { state: TaskState.STARTING, reason: 'awaiting-port', error: 'nothing listens' }
  t.ok(needsSidecarOf(make(v1.Task, { status, routePorts: [80] }), old, [sidecar]))
  t.notOk(needsSidecarOf(make(v1.Task, { status }), old, [sidecar]))
})
