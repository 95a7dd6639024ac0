// Goal: scheduling of a waiting task is retried as soon as the task might fit on a node, and not
// before.
// Method: apply random events to small clusters, and after each event try every waiting task on
// every node. Then test one case for each rule.
import t from 'tap'
import * as fc from 'fast-check'
import { Addresses } from '../../../manager/allocator/addresses.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { filtersFor } from '../../../manager/scheduler/filters.ts'
import { toAssignedTask, placeGroup } from '../../../manager/scheduler/place.ts'
import { Scheduler } from '../../../manager/scheduler/scheduler.ts'
import { grouped, shapeKey } from '../../../manager/scheduler/shape.ts'
import { PendingQueue } from '../../../manager/scheduler/waiting.ts'
import type { StoreChange } from '../../../manager/state/store/types.ts'
import {
  NodeAvailability,
  type Node,
  PublishMode,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { interrupted } from '../interrupted.ts'
import { aNode, aService, aTask, aTaskSpec, World } from '../world.ts'

const CPU = 1e9

function waiting(name: string, cpus: number, init: { port?: number; most?: number } = {}): Task {
  const { port, most } = init
  const service = aService(name, {
    task: aTaskSpec({
      resources: { reservations: { nanoCpus: cpus * CPU } },
      placement: { constraints: ['node.labels.zone==a'], maxReplicasPerNode: most ?? 0 },
    }),
    ...(port !== undefined && {
      endpoint: { ports: [{ target: 80, published: port, mode: PublishMode.HOST }] },
    }),
  })
  return aTask(service, { nodeId: '', status: { state: TaskState.PENDING } })
}

/** A cluster view and its waiting tasks. pass() places the tasks as the scheduler would. */
class Desk {
  readonly view = new ClusterView()
  readonly waiting = new PendingQueue(this.view)

  apply(change: StoreChange): boolean {
    this.view.apply(change)
    return this.waiting.notice(change)
  }

  pass(): readonly Task[] {
    const tasks: Task[] = []
    for (const group of grouped(this.waiting.take(), shapeKey, this.view.networks)) {
      const { assigned, unplaced } = placeGroup(group, this.view, { nowMs: 1 })
      for (const placement of assigned) tasks.push(toAssignedTask(placement.task, placement, 1))
      this.waiting.park(unplaced)
    }
    return tasks
  }

  parked(): readonly Task[] {
    return [...this.waiting.lots()].flat()
  }
}

const node = (id: string, zone: string, cpus = 4): Node =>
  aNode(id, {
    spec: { annotations: { name: id, labels: { zone } } },
    description: { hostname: id, resources: { nanoCpus: cpus * CPU, memoryBytes: 0 } },
  })
const put = <K extends 'node' | 'task'>(kind: K, before: unknown, after: unknown): StoreChange =>
  ({ kind, before, after }) as StoreChange

t.test('no task stays parked when it fits on a node', async t => {
  const anEvent = fc.record({
    what: fc.constantFrom('wait', 'wait', 'wait', 'node', 'end', 'stop', 'gone', 'pass', 'pass'),
    which: fc.nat(4),
    cpus: fc.constantFrom(0, 1, 2, 5),
    port: fc.constantFrom(undefined, undefined, 80),
    most: fc.constantFrom(0, 0, 1),
    zone: fc.constantFrom('a', 'a', 'b'),
  })
  let [woken, parkedTotal] = [0, 0]
  await fc.assert(
    fc.property(fc.array(anEvent, { minLength: 10, maxLength: 60 }), events => {
      const desk = new Desk()
      const nodes = new Map<string, Node>()
      for (const { what, which, cpus, port, most, zone } of events) {
        const running = [...desk.view.tasks()].filter(task => task.nodeId !== '')
        const task = running[which % (running.length || 1)]
        if (what === 'wait') {
          const init = { ...(port !== undefined && { port }), most }
          desk.apply(
            put('task', undefined, waiting(`s${which}-${cpus}-${port}-${most}`, cpus, init)),
          )
        } else if (what === 'node') {
          const after = node(`n${which}`, zone, cpus)
          desk.apply(put('node', nodes.get(after.id), after))
          nodes.set(after.id, after)
        } else if (what === 'pass') woken += desk.pass().length
        else if (task) {
          const status = { ...task.status, state: TaskState.FAILED }
          const after =
            what === 'gone'
              ? undefined
              : what === 'end'
                ? { ...task, status }
                : { ...task, desiredState: TaskState.SHUTDOWN }
          desk.apply(put('task', task, after))
        }
        for (const each of desk.parked()) {
          parkedTotal += 1
          const filters = filtersFor(each, desk.view)
          for (const info of desk.view.nodes.values())
            if (filters.every(filter => filter.check(info) === undefined)) return false
        }
      }
      return true
    }),
    { numRuns: 1_000, seed: 7 },
  )
  t.ok(woken > 500 && parkedTotal > 5_000, `${woken} placed, ${parkedTotal} checks of parked tasks`)
})

t.test(
  'a change that does not help wakes no task, but marks the explanations as outdated',
  async t => {
    const desk = new Desk()
    const before = node('n1', 'a')
    desk.apply(put('node', undefined, before))
    t.equal(desk.apply(put('task', undefined, waiting('big', 5))), true)
    t.same(desk.pass(), [])
    t.equal(desk.waiting.parked, 1)
    t.equal(desk.waiting.isOutdated, false)
    const paused = { ...before, spec: { ...before.spec, availability: NodeAvailability.PAUSE } }
    t.equal(desk.apply(put('node', before, paused)), true, 'the reason for waiting has changed')
    t.same(desk.waiting.take(), [])
    t.equal(desk.waiting.isOutdated, true)
    desk.apply(put('node', undefined, node('n2', 'b', 8)))
    t.same(desk.waiting.take(), [], 'the node is in the wrong zone')
    desk.apply(put('node', undefined, node('n3', 'a', 8)))
    t.equal(desk.waiting.take().length, 1)
  },
)

t.test('tasks for a certain node only wait for this node', async t => {
  const desk = new Desk()
  for (const id of ['n1', 'n2']) desk.apply(put('node', undefined, node(id, 'a', 1)))
  const bound = { ...waiting('agent', 2), nodeId: 'n1' }
  desk.apply(put('task', undefined, bound))
  t.same(
    desk.waiting.take().map(task => task.id),
    [bound.id],
  )
  desk.waiting.park([bound])
  desk.apply(put('node', node('n2', 'a', 1), node('n2', 'a', 8)))
  t.same(desk.waiting.take(), [])
  desk.apply(put('node', node('n1', 'a', 1), node('n1', 'a', 8)))
  t.same(
    desk.waiting.take().map(task => task.id),
    [bound.id],
  )
  desk.waiting.park([bound])
  desk.apply(put('task', bound, undefined))
  t.equal(desk.waiting.parked, 0)
})

t.test(
  'a task gets the resources of a task that is removed while its placement is being written',
  async t => {
    const w = new World()
    const [first, second] = [waiting('first', 3), waiting('second', 3)]
    await w.store.update(tx => {
      tx.create('node', node('n1', 'a'))
      for (const task of [first, second]) tx.create('task', task)
    })
    const { store, wasInterrupted } = interrupted(
      w.store,
      tx => tx.get('task', first.id)?.nodeId === 'n1',
      each => each.update(tx => tx.delete('task', first.id)),
    )
    const deps = loopDeps({ ...w.deps, store })
    const { loop } = new Scheduler(deps, new Addresses(deps.store))
    loop.start()
    t.teardown(() => loop.stop())
    await w.run(500)
    t.ok(wasInterrupted())
    t.equal(w.store.view(tx => tx.get('task', second.id))?.nodeId, 'n1')
  },
)
