// Goal: tasks move to less loaded nodes using the normal shutdown sequence, a limited number at a
// time, and move automatically only when the cluster is idle.
// Method: run the leader's loops with in-memory agents in virtual time, and check the running tasks
// every ten milliseconds.
import t, { type Test } from 'tap'
import {
  beginMoves,
  planMoves,
  movingTasks,
} from '../../../../manager/workloads/rebalance/begin.ts'
import { CALM_MS } from '../../../../manager/workloads/rebalance/loop.ts'
import { PLACE_LIMIT_MS } from '../../../../manager/workloads/orchestrator/move.ts'
import { type Service, type Task, TaskState } from '../../../../proto/index.ts'
import { observedState } from '../../../../services/task/task.ts'
import { aNetwork, aNode, aService, aTaskSpec, SECOND, type SpecInit, World } from '../../world.ts'

/** Starts six tasks on two nodes, then adds a third node. */
async function crowded(t: Test, spec: SpecInit = {}): Promise<{ w: World; service: Service }> {
  const w = new World()
  await w.start(['n1', 'n2'])
  t.teardown(() => w.stop())
  await w.store.update(tx => tx.create('network', aNetwork('back')))
  const task = aTaskSpec({ networks: [{ target: 'network-back' }] })
  const service = await w.create(aService('web', { replicated: { replicas: 6 }, task, ...spec }))
  await w.until(() => w.running(service.id).length === 6, 2 * SECOND)
  await w.store.update(tx => tx.create('node', { ...aNode('n3'), status: null }))
  w.connect('n3')
  await w.run(SECOND)
  return { w, service }
}

const counts = (w: World, { id }: Service): readonly number[] =>
  ['n1', 'n2', 'n3'].map(node => w.running(id).filter(task => task.nodeId === node).length)
const moving = (w: World): readonly Task[] => w.store.view(movingTasks)
const begin = (w: World, service: Service, maxMoves: number) =>
  w.store.update(tx => {
    const current = tx.get('service', service.id)
    return beginMoves(tx, { services: current ? [current] : [], maxMoves, nowMs: w.clock.now() })
  })

/**
 * Runs until `done` returns true. Asserts that the number of running tasks whose desired state is
 * also running has a minimum of six, and that the number of tasks being moved at once peaks at
 * `most`.
 */
async function watched(t: Test, w: World, { id }: Service, most: number, done: () => boolean) {
  let [fewest, busiest] = [Infinity, 0]
  await w.until(() => {
    fewest = Math.min(fewest, w.running(id).length)
    busiest = Math.max(busiest, moving(w).length)
    return done()
  }, 120 * SECOND)
  t.equal(fewest, 6, 'never fewer tasks than replicas')
  t.equal(busiest, most)
}

t.test(
  'one request moves as many tasks as allowed, and a second request moves the rest',
  async t => {
    const { w, service } = await crowded(t)
    t.same(counts(w, service), [3, 3, 0])
    const planned = w.store.view(tx =>
      planMoves(tx, { services: [service], maxMoves: 0, nowMs: 0 }),
    )
    t.equal(planned.moves.length, 2)
    t.same(moving(w), [], 'planning starts no move')
    t.match(await begin(w, service, 1), {
      begun: 1,
      moves: [{ toNodeId: 'n3' }],
      underWay: { length: 0 },
    })
    t.match(await begin(w, service, 1), {
      begun: 0,
      moves: { length: 0 },
      underWay: [{ toNodeId: 'n3' }],
    })
    await watched(t, w, service, 1, () => moving(w).length === 0)
    t.same(
      [...counts(w, service)].toSorted((a, b) => a - b),
      [1, 2, 3],
    )
    await begin(w, service, 5)
    await watched(t, w, service, 1, () => moving(w).length === 0)
    t.same(counts(w, service), [2, 2, 2])
    t.match(await begin(w, service, 5), { begun: 0, moves: { length: 0 }, underWay: { length: 0 } })
    const told = w.store.events.filter(event => ['move', 'stop'].includes(event.action))
    t.match(told.slice(0, 2), [
      {
        action: 'move',
        message: 'to n3',
        cause: /^n[12] has 3 tasks of service web and n3 has 0$/,
      },
      { action: 'stop', cause: /^n[12] has 3 tasks of service web and n3 has 0$/ },
    ])
  },
)

t.test('automatic rebalancing moves one task at a time once the cluster is idle', async t => {
  const { w, service } = await crowded(t, { rebalance: { auto: true } })
  await w.run(CALM_MS - 3 * SECOND)
  t.same(moving(w), [], 'the node has only just joined')
  await watched(t, w, service, 1, () => counts(w, service).join() === '2,2,2')
  await w.run(60 * SECOND)
  const version = w.store.version
  await w.run(300 * SECOND)
  t.equal(w.store.version, version, 'nothing changes once the tasks are balanced')
})

t.test(
  'automatic rebalancing can be enabled for the cluster and overridden per service',
  async t => {
    for (const rebalance of [undefined, { auto: false }]) {
      const { w, service } = await crowded(t, rebalance === undefined ? {} : { rebalance })
      await w.run(60 * SECOND)
      t.same(counts(w, service), [3, 3, 0], 'rebalancing is not enabled')
      await w.store.update(tx => {
        const cluster = tx.cluster()
        if (cluster.spec)
          tx.update('cluster', {
            ...cluster,
            spec: { ...cluster.spec, rebalance: { auto: true, maxMoves: 2 } },
          })
      })
      await w.run(60 * SECOND)
      t.same(counts(w, service), rebalance === undefined ? [2, 2, 2] : [3, 3, 0])
    }
  },
)

t.test('a task stays on its node if its replacement is unschedulable or fails', async t => {
  const { w, service } = await crowded(t)
  await begin(w, service, 1)
  const [task] = moving(w)
  await w.store.update(tx => {
    const node = tx.get('node', 'n3')
    if (node?.description)
      tx.update('node', { ...node, description: { ...node.description, platform: null } })
    const current = tx.get('task', task?.id ?? '')
    if (current?.move) tx.update('task', { ...current, move: { ...current.move, nodeId: 'gone' } })
  })
  await w.run(PLACE_LIMIT_MS)
  t.match(w.tasks(service.id).find(({ id }) => id === task?.id)?.move, { givenUp: /./ })
  t.same(counts(w, service), [3, 3, 0])

  const failing = await crowded(t)
  failing.w.agent('n3').outcome = () => TaskState.FAILED
  await begin(failing.w, failing.service, 1)
  await failing.w.run(5 * SECOND)
  t.match(
    failing.w.tasks(failing.service.id).filter(({ move }) => move !== null),
    [{ desiredState: TaskState.RUNNING, move: { givenUp: /the replacement task failed: / } }],
  )
  t.same(counts(failing.w, failing.service), [3, 3, 0])
  t.equal(
    failing.w.tasks(failing.service.id).filter(x => observedState(x) <= TaskState.RUNNING).length,
    6,
  )
  t.match(
    failing.w.store.events.filter(event => event.action === 'stay'),
    [{ message: /failed/ }],
  )
})

t.test('an update takes precedence over a move, and a new leader resumes a move', async t => {
  const { w, service } = await crowded(t)
  w.agent('n2').applies = false
  await begin(w, service, 1)
  await w.run(SECOND)
  t.equal(
    w.running(service.id).length,
    7,
    'the replacement is running, but n2 has not acknowledged it',
  )
  await w.stop()
  for (const loop of w.parts.loops) loop.start()
  for (const id of ['n1', 'n2', 'n3']) w.connect(id)
  await w.run(6 * SECOND)
  t.same(
    [...counts(w, service)].toSorted((a, b) => a - b),
    [1, 2, 3],
  )

  await begin(w, service, 1)
  await w.update(service.id, () => ({ task: aTaskSpec({ container: { image: 'web:2' } }) }))
  await w.run(60 * SECOND)
  t.equal(w.running(service.id).length, 6)
  t.ok(w.running(service.id).every(task => task.spec?.container?.image === 'web:2'))
})
