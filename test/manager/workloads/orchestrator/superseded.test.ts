// Goal: a task stops once another task has replaced it, but not if the replacement is no longer
// running.
// Method: run the control loops on a store in which the replacement is rejected, or fails after the
// decision to stop the old task is made but before it is committed. Also check the plans for a node
// that may have to reject the replacement.
import t, { type Test } from 'tap'
import { Addresses } from '../../../../manager/allocator/addresses.ts'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { Orchestrator } from '../../../../manager/workloads/orchestrator/orchestrator.ts'
import type { Placer } from '../../../../manager/scheduler/inline-placer.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { rollouts } from '../../../../manager/workloads/rollout/loop.ts'
import {
  NodeAvailability,
  RolloutPhase,
  type Service,
  type Task,
  TaskState,
} from '../../../../proto/index.ts'
import { interrupted } from '../../interrupted.ts'
import { aNode, aService, aTask, aTaskSpec, World } from '../../world.ts'
import { NODES, situationOf } from './deciding.ts'

const TABLES = { isServed: () => true, sendersTo: () => [], onApplied: () => undefined }
const BAKE_MS = 1_000

/** Stores a service and two of its tasks, both running. */
async function stored(w: World, service: Service, slots: readonly number[]): Promise<Task[]> {
  await w.store.update(tx => {
    tx.create('node', aNode('n1'))
    tx.create('node', aNode('n2'))
    tx.create('service', service)
  })
  const { specVersion = 0 } = w.store.view(tx => tx.get('service', service.id))?.meta ?? {}
  const tasks = slots.map((slot, at) => aTask(service, { slot, specVersion, nodeId: `n${at + 1}` }))
  await w.store.update(tx => {
    for (const task of tasks) tx.create('task', task)
  })
  return tasks
}

function end(id: string, state: TaskState): Parameters<typeof interrupted>[2] {
  return store =>
    store.update(tx => {
      const task = tx.get('task', id)
      if (task?.status) tx.update('task', { ...task, status: { ...task.status, state } })
    })
}

const NO_PLACER: Placer = { begin: () => undefined, place: (_tx, _taking, tasks) => tasks }

t.test('a task stays when its successor is rejected just before it is told to stop', async t => {
  const w = new World()
  const [old, successor] = await stored(w, aService('web'), [1, 1])
  if (!old || !successor) throw new Error('expected two tasks')
  const told = (): TaskState | undefined => w.store.view(tx => tx.get('task', old.id))?.desiredState
  const { store, wasInterrupted } = interrupted(
    w.store,
    tx => tx.get('task', old.id)?.desiredState === TaskState.SHUTDOWN,
    end(successor.id, TaskState.REJECTED),
  )
  const deps = loopDeps({ ...w.deps, store })
  const loop = new Orchestrator(deps, TABLES, new Addresses(deps.store), NO_PLACER)
  loop.start()
  t.teardown(() => loop.stop())
  await w.run(500)
  t.ok(wasInterrupted())
  t.equal(told(), TaskState.RUNNING)
})

t.test('a successor that nodes acknowledge during a commit replaces its predecessor', async t => {
  const w = new World()
  const [old, successor] = await stored(w, aService('web'), [1, 1])
  if (!old || !successor) throw new Error('expected two tasks')
  const other = aService('other', {}, { endpoint: {} })
  await w.store.update(tx => {
    const status = successor.status && { ...successor.status, runningAtMs: w.clock.now() }
    tx.update('task', { ...successor, status })
    tx.create('service', other)
  })
  let isServed = false
  let applied = (): void => undefined
  const { store, wasInterrupted } = interrupted(
    w.store,
    tx => tx.tasksOfService(other.id).length > 0,
    async () => {
      isServed = true
      applied()
    },
  )
  const tables = {
    ...TABLES,
    isServed: () => isServed,
    onApplied: (listener: () => void) => void (applied = listener),
  }
  const deps = loopDeps({ ...w.deps, store })
  const loop = new Orchestrator(deps, tables, new Addresses(deps.store), NO_PLACER)
  loop.start()
  t.teardown(() => loop.stop())
  await w.run(500)
  t.ok(wasInterrupted())
  t.equal(w.store.view(tx => tx.get('task', old.id))?.desiredState, TaskState.SHUTDOWN)
})

t.test('a canary that fails just before its verdict is not promoted', async t => {
  const w = new World()
  const before = aService('web')
  const service = {
    ...aService(
      'web',
      {
        task: aTaskSpec({ container: { image: 'web:2' } }),
        rollout: { canary: { tasks: 1, bakeMs: BAKE_MS } },
      },
      {
        rollout: {
          number: 1,
          phase: RolloutPhase.ROLLOUT_CANARY,
          sinceMs: w.clock.now() - 2 * BAKE_MS,
          runningAtMs: w.clock.now() - 2 * BAKE_MS,
          canarySlot: 2,
          canarySlots: 1,
        },
      },
    ),
    previousSpec: before.spec,
  }
  const [, canary] = await stored(w, service, [1, 2])
  const { store, wasInterrupted } = interrupted(
    w.store,
    tx => tx.get('service', service.id)?.rollout?.phase !== RolloutPhase.ROLLOUT_CANARY,
    end(canary?.id ?? '', TaskState.FAILED),
  )
  const loop = rollouts({
    ...loopDeps({ ...w.deps, store }),
    openStream: async () => {
      throw new Error('no node answers')
    },
  })
  loop.start()
  t.teardown(() => loop.stop())
  await w.run(500)
  t.ok(wasInterrupted())
  const { rollout } = w.store.view(tx => tx.get('service', service.id)) ?? {}
  t.match(rollout?.message, /1 of 1 new task \(alongside 1 old\) failed/)
})

t.test(
  'a task keeps running while its replacement is on a node that no longer qualifies',
  async t => {
    const check = (t: Test, given: Parameters<typeof situationOf>[2]): void => {
      const service = aService('web')
      const [old, successor] = [aTask(service), aTask(service, { nodeId: 'n2' })]
      const situation = situationOf(service, [old, successor], given)
      const held = reconcile({ ...situation, unfitIds: new Set([successor.id]) })
      t.same([...held.replacedBy], [[successor.id, old.id]])
      const plan = reconcile(situation)
      t.same(
        plan.updated.map(({ id }) => id),
        [old.id],
      )
      t.same([...plan.replacedBy], [[old.id, successor.id]])
    }
    t.test('after an update', async t => check(t, NODES))
    const drained = { annotations: { name: 'n1' }, availability: NodeAvailability.DRAIN }
    t.test('on a drain', async t => check(t, [aNode('n1', { spec: drained }), aNode('n2')]))
  },
)
