// Goal: verify that the simulation's checkers accept valid behaviour and reject similar invalid
// behaviour.
// Method: pass hand-written changes to the checkers, without a cluster.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import {
  type Node,
  NodeAvailability,
  NodeState,
  RestartCondition,
  type Task,
  TaskState,
  UpdateState,
  v1,
} from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { aNode, aService } from '../manager/world.ts'
import { brokenPromise, type TaskChange } from './promises/availability.ts'
import { Fallbacks } from './promises/fallback.ts'
import { stopReason } from './promises/stop-reasons.ts'
import type { World } from './cluster.ts'
import { endEarly } from './early-ends.ts'
import { SimEngine } from './engine.ts'
import type { Host } from './host.ts'
import type { Invariants } from './invariants.ts'
import { SecondRuns } from './second-runs.ts'
import { Volumes, mountsOf } from './volumes.ts'

t.test(
  'allows two slots to be replaced concurrently only if the containers they join have exited',
  async t => {
    const base = aService('web', { replicated: { replicas: 2 }, update: { parallelism: 1 } })
    const service = { ...base, meta: make(v1.Meta, { specVersion: 2 }) }
    const running = (id: string, more: Partial<Task>): Task => ({
      ...make(v1.Task, { id, nodeId: 'n1', status: { state: TaskState.RUNNING } }),
      desiredState: TaskState.RUNNING,
      ...more,
    })
    const changes = [1, 2].flatMap((slot): TaskChange[] => {
      const own = { serviceId: service.id, slot }
      const old = running(`old${slot}`, { ...own, specVersion: 1, joinedTaskId: 'joined' })
      const next = make(v1.Task, { ...own, id: `new${slot}`, specVersion: 2 })
      return [
        { kind: 'task', before: old, after: { ...old, desiredState: TaskState.SHUTDOWN } },
        { kind: 'task', before: undefined, after: next },
      ]
    })
    const judge = (desiredState: TaskState): string | undefined => {
      const tasks = [running('joined', { desiredState }), ...changes.flatMap(c => c.after ?? [])]
      return brokenPromise(changes, {
        services: new Map([[service.id, service]]),
        nodes: new Map([['n1', aNode('n1')]]),
        tasks: new Map(tasks.map(task => [task.id, task])),
        works: () => true,
        leastReplicas: () => 2,
      })
    }
    t.equal(judge(TaskState.SHUTDOWN), undefined)
    t.equal(judge(TaskState.RUNNING), 'service web: 2 slots are updated at once, not 1')
  },
)

t.test(
  'does not count the restart of a failed replacement task as an additional updated slot',
  async t => {
    const base = aService('web', { replicated: { replicas: 2 }, update: { parallelism: 1 } })
    const service = { ...base, meta: make(v1.Meta, { specVersion: 3 }) }
    const task = (id: string, slot: number, specVersion: number, state: TaskState): Task =>
      make(v1.Task, {
        id,
        slot,
        specVersion,
        spec: { container: { image: specVersion === 1 ? 'web:1' : 'web:2' } },
        serviceId: service.id,
        nodeId: 'n1',
        desiredState: TaskState.RUNNING,
        status: { state },
      })
    const old = [1, 2].map(slot => task(`old${slot}`, slot, 1, TaskState.RUNNING))
    const added = [1, 2].map(slot => task(`new${slot}`, slot, 3, TaskState.NEW))
    const judge = (failedVersion: number): string | undefined => {
      const tasks = [...old, task('failed', 1, failedVersion, TaskState.FAILED), ...added]
      return brokenPromise(
        added.map(after => ({ kind: 'task', before: undefined, after })),
        {
          services: new Map([[service.id, service]]),
          nodes: new Map([['n1', aNode('n1')]]),
          tasks: new Map(tasks.map(each => [each.id, each])),
          works: () => true,
          leastReplicas: () => 2,
        },
      )
    }
    t.equal(judge(3), undefined)
    t.equal(judge(2), undefined, 'the service was scaled between the two attempts')
    t.equal(judge(1), 'service web: 2 slots are updated at once, not 1')
  },
)

t.test(
  'lets a drain stop a task that is never restarted, unless a successor has a node',
  async t => {
    const service = aService('web', { replicated: { replicas: 1 } })
    const judge = (
      condition: RestartCondition,
      availability: NodeAvailability,
      next: TaskState,
    ) => {
      const own = { serviceId: service.id, slot: 1, spec: { restart: { condition } } }
      const task = make(v1.Task, { ...own, nodeId: 'n1', status: { state: TaskState.RUNNING } })
      return stopReason(task, [make(v1.Task, { ...own, status: { state: next } })], {
        services: new Map([[service.id, service]]),
        nodes: new Map([['n1', aNode('n1', { spec: { availability } })]]),
        tasks: new Map(),
      } as unknown as Invariants)
    }
    const { DRAIN, ACTIVE } = NodeAvailability
    t.equal(judge(RestartCondition.NONE, DRAIN, TaskState.PENDING), 'nowhere to go')
    t.equal(judge(RestartCondition.NONE, DRAIN, TaskState.PREPARING), undefined)
    t.equal(judge(RestartCondition.NONE, ACTIVE, TaskState.PENDING), undefined)
    t.equal(judge(RestartCondition.ANY, DRAIN, TaskState.PENDING), undefined)
  },
)

t.test('lets a drain that waits for a volume stop only the services that it lets go', async t => {
  const service = aService('agent', { global: {} })
  const task = make(v1.Task, { serviceId: service.id, nodeId: 'n1' })
  const judge = (dependentIds: string[], failed: boolean) =>
    stopReason(task, [], {
      services: new Map([[service.id, service]]),
      nodes: new Map([['n1', aNode('n1', { drain: { dependentIds, failed } })]]),
      tasks: new Map(),
    } as unknown as Invariants)
  t.equal(judge([service.id], false), 'nowhere to go')
  t.equal(judge(['other'], false), undefined)
  t.equal(judge([service.id], true), undefined, 'the drain has failed')
})

/**
 * Sets up task `a` on node `n1` and task `b` on node `n2`, both in the same slot of a job's first
 * run.
 */
function firstRun() {
  const faults: string[] = []
  const nodes = new Map<string, Node>(['n1', 'n2'].map(id => [id, aNode(id)]))
  const tasks = new Map<string, Task>()
  const checker = new SecondRuns({ tasks, nodes }, what => faults.push(what))
  const host = { engine: new SimEngine(new SimClock(0)) } as Host
  const put = (id: string, state: TaskState): void => {
    const nodeId = id === 'a' ? 'n1' : 'n2'
    const init = { id, nodeId, serviceName: 'job', slot: 1, desiredState: TaskState.COMPLETE }
    tasks.set(id, make(v1.Task, { ...init, status: { state } }))
    checker.task(tasks.get(id))
  }
  put('a', TaskState.STARTING)
  put('b', TaskState.STARTING)
  const complete = (id: string): void => {
    host.engine.plant(id)
    checker.runs(host, id)
    host.engine.exit(id, 0)
    put(id, TaskState.COMPLETE)
  }
  const lose = (id: string): void => {
    nodes.set(id, { ...aNode(id), status: make(v1.NodeStatus, { state: NodeState.DOWN }) })
    checker.node(aNode(id), nodes.get(id))
  }
  return { faults, complete, lose }
}

t.test(
  'a job’s first run must not repeat finished work, even when its node is lost later',
  async t => {
    const { faults, complete, lose } = firstRun()
    complete('a')
    lose('n1')
    complete('b')
    t.strictSame(faults, ['job.1 (b) does the work of a on n1, which has done it'])
  },
)

t.test('allows a lost task to run before or after its replacement', async t => {
  for (const order of ['ab', 'ba']) {
    const { faults, complete, lose } = firstRun()
    lose('n1')
    for (const id of order) complete(id)
    t.strictSame(faults, [], order)
  }
})

t.test(
  'allows two services to share a volume, but requires a new writer to wait for a stopping writer',
  async t => {
    const judge = (desiredState: TaskState): readonly string[] => {
      const faults: string[] = []
      const volumes = new Volumes(what => faults.push(what))
      const host = { id: 'n1', engine: new SimEngine(new SimClock(0)) } as Host
      const spec = { container: { mounts: mountsOf('s00', 'replicated') } }
      const writer = (id: string): Task =>
        make(v1.Task, { id, serviceId: id, serviceName: 's00', slot: 1, spec })
      volumes.created(writer('old'), [])
      volumes.created(writer('new'), [{ ...writer('old'), desiredState }])
      for (const id of ['old', 'new']) {
        host.engine.plant(id)
        volumes.runs(host, [host], id)
      }
      return faults
    }
    t.strictSame(judge(TaskState.RUNNING), [])
    t.strictSame(judge(TaskState.REMOVE), [
      'volume s00-1 is written by task new on n1 and by old on n1',
    ])
  },
)

t.test('does not make an engine hang after fault injection has ended', async t => {
  const hangs = (calm: boolean): boolean => {
    const timers: (() => void)[] = []
    const engine = new SimEngine(new SimClock(0))
    const calls = t.capture(engine, 'setHanging')
    const world = {
      // With this seed, engines hang when a container exits early.
      seed: 17,
      calm: false,
      invariants: { tasks: new Map([['a', { desiredState: TaskState.RUNNING }]]) },
      timeline: { after: (_: number, fn: () => void) => timers.push(fn) },
      chance: () => true,
      below: () => 0,
    }
    engine.plant('a')
    endEarly(world as unknown as World, { id: 'n1', engine } as Host, 'a', new Set())
    world.calm = calm
    timers[0]?.()
    return calls().length > 0
  }
  t.equal(hangs(false), true)
  t.equal(hangs(true), false)
})

t.test(
  'allows a return only to a revision that ran, on its own data, during the watch',
  async t => {
    const reports: string[] = []
    const report = (evidence: string): void => void reports.push(evidence)
    const service = make(v1.Service, {
      id: 'web',
      meta: { specVersion: 3 },
      watch: { workingVersion: 1 },
      updateStatus: { state: UpdateState.UPDATE_COMPLETED },
    })
    const services = new Map([[service.id, service]])
    const checker = new Fallbacks({ services, reportData: report, reportRevision: report })
    const run = (specVersion: number, image: string): string => {
      const container = { image, env: [`REVISION=${specVersion}`], mounts: [{ source: 'data' }] }
      const task = make(v1.Task, { serviceId: 'web', slot: 1, specVersion, spec: { container } })
      checker.changed({ kind: 'task', before: undefined, after: task })
      checker.started({ task })
      return reports.splice(0).join()
    }
    t.match(run(1, 'web:1'), /never ran/)
    t.equal(run(2, 'web:1') + run(1, 'web:1') + run(3, 'web:2'), '')
    t.match(run(1, 'web:1'), /starts web:1 on data that web:2 has migrated/)
    checker.changed({ kind: 'service', before: service, after: { ...service, watch: null } })
    t.match(run(1, 'web:1'), /after the watch/)
  },
)
