// Goal: rebalancing spreads tasks evenly, never worsens the balance, and terminates. It moves a
// task only if the task is movable and the gain is large enough.
// Method: run the pure planner on random clusters, then on one hand-built cluster per rule.
import t from 'tap'
import * as fc from 'fast-check'
import { type BalanceInput, planBalance } from '../../../../manager/workloads/rebalance/plan.ts'
import {
  MountType,
  type Node,
  NodeAvailability,
  NodeState,
  PlacementStrategy,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
  UpdateState,
} from '../../../../proto/index.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'

const NOW = 10_000_000
const NODES = ['n1', 'n2', 'n3'].map(id => aNode(id))

function plan(
  init: Partial<BalanceInput> & { services: readonly Service[]; tasks: readonly Task[] },
) {
  return planBalance({
    isFromFile: () => false,
    nodes: NODES,
    limit: 1_000,
    nowMs: NOW,
    fits: () => true,
    placed: () => {},
    ...init,
  })
}

/** Builds the service's tasks from a count per node, for example `{ n1: 4, n3: 1 }`. */
function spread(service: Service, on: Readonly<Record<string, number>>): readonly Task[] {
  let slot = 0
  return Object.entries(on).flatMap(([nodeId, count]) =>
    Array.from({ length: count }, () => aTask(service, { nodeId, slot: ++slot })),
  )
}
const told = (init: Parameters<typeof plan>[0]): readonly string[] =>
  plan(init).moves.map(move => `${move.name} ${move.fromNodeId} ${move.toNodeId}: ${move.reason}`)

function moved(tasks: readonly Task[], moves: ReturnType<typeof plan>['moves']): readonly Task[] {
  const to = new Map(moves.map(move => [move.taskId, move.toNodeId]))
  return tasks.map(task => ({ ...task, nodeId: to.get(task.id) ?? task.nodeId }))
}
const most = (tasks: readonly Task[], nodes: readonly Node[]): readonly number[] =>
  nodes.map(({ id }) => tasks.filter(task => task.nodeId === id).length)

t.test('any cluster ends up balanced, and a second plan is empty', async t => {
  const layout = fc.array(
    fc.record({ n1: fc.nat(9), n2: fc.nat(9), n3: fc.nat(9), n4: fc.nat(9) }),
    { minLength: 1, maxLength: 5 },
  )
  const nodes = ['n1', 'n2', 'n3', 'n4'].map(id => aNode(id))
  await fc.assert(
    fc.property(layout, layouts => {
      const services = layouts.map((_, at) => aService(`web${at}`))
      const tasks = services.flatMap((service, at) => spread(service, { ...layouts[at] }))
      const { moves } = plan({ nodes, services, tasks })
      const after = moved(tasks, moves)
      for (const service of services) {
        const own = most(
          after.filter(task => task.serviceId === service.id),
          nodes,
        )
        if (Math.max(...own) - Math.min(...own) > 1) return false
      }
      const totals = most(after, nodes)
      const widest = Math.max(...totals) - Math.min(...totals)
      const isEven = widest < 2 || widest <= services.length
      const isOnce = new Set(moves.map(move => move.taskId)).size === moves.length
      return isEven && isOnce && plan({ nodes, services, tasks: after }).moves.length === 0
    }),
    { numRuns: 300 },
  )
  t.pass('300 clusters')
})

t.test(
  'balances each service first, then the node totals, and ignores small differences',
  async t => {
    const web = aService('web')
    t.same(told({ services: [web], tasks: spread(web, { n1: 4, n2: 2 }) }), [
      'web.4 n1 n3: n1 has 4 tasks of service web and n3 has 0',
      'web.3 n1 n3: n1 has 3 tasks of service web and n3 has 1',
    ])
    t.same(told({ services: [web], tasks: spread(web, { n1: 3, n2: 2, n3: 2 }) }), [])
    const single = ['a', 'b', 'c'].map(name => aService(name))
    const tasks = single.flatMap(service => spread(service, { n1: 1 }))
    t.same(told({ services: single, tasks }), [
      'a.1 n1 n2: n1 has 3 tasks in total and n2 has 0',
      'b.1 n1 n3: n1 has 2 tasks in total and n3 has 0',
    ])
    const many = Array.from({ length: 24 }, (_, at) => aService(`s${at}`))
    const crowd = many.flatMap((service, at) => spread(service, at < 13 ? { n1: 1 } : { n2: 1 }))
    const two = NODES.slice(0, 2)
    t.same(
      told({ nodes: two, services: many, tasks: crowd }),
      [],
      'a difference of two in thirteen is below the one-fifth threshold',
    )
  },
)

t.test('a larger node is assigned more tasks', async t => {
  const large = aNode('n2', {
    description: { hostname: 'n2', resources: { nanoCpus: 32e9, memoryBytes: 2 ** 36 } },
  })
  const nodes = [aNode('n1'), large]
  const services = Array.from({ length: 9 }, (_, at) => aService(`s${at}`))
  const on = (small: number): readonly Task[] =>
    services.flatMap((service, at) => spread(service, at < small ? { n1: 1 } : { n2: 1 }))
  t.same(
    told({ nodes, services, tasks: on(1) }),
    [],
    'eight tasks on a node with eight times the resources',
  )
  t.same(told({ nodes, services, tasks: on(4) }), [
    's0.1 n1 n2: n1 is 10 % full and n2 is 2 % full',
    's1.1 n1 n2: n1 is 8 % full and n2 is 2 % full',
    's2.1 n1 n2: n1 is 5 % full and n2 is 2 % full',
  ])
})

t.test('balances across placement preferences before nodes', async t => {
  const zone = (id: string, value: string): Node =>
    aNode(id, { spec: { annotations: { name: id, labels: { zone: value } } } })
  const nodes = [zone('n1', 'a'), zone('n2', 'a'), zone('n3', 'b')]
  const preferences = [{ spread: 'node.labels.zone' }]
  const web = aService('web', { task: aTaskSpec({ placement: { preferences } }) })
  t.same(told({ nodes, services: [web], tasks: spread(web, { n1: 1, n2: 1, n3: 2 }) }), [])
  t.match(told({ nodes, services: [web], tasks: spread(web, { n1: 2, n2: 2 }) }), [
    /zone a has 4 tasks of service web and zone b has 0/,
    /zone a has 3 tasks of service web and zone b has 1/,
  ])
})

t.test(
  'moves tasks only to available nodes that the scheduler and the constraints allow',
  async t => {
    const web = aService('web', {
      task: aTaskSpec({ placement: { constraints: ['node.labels.disk == ssd'] } }),
    })
    const tasks = spread(web, { n1: 4 })
    t.same(told({ services: [web], tasks }), [], 'no node has the label')
    const free = aService('web')
    const all = spread(free, { n1: 4 })
    const spec = { annotations: { name: 'x' } }
    const paused = { ...spec, availability: NodeAvailability.PAUSE }
    const drained = { ...spec, availability: NodeAvailability.DRAIN }
    const away = { status: { state: NodeState.SUSPECT } }
    for (const other of [
      aNode('n2', { spec: paused }),
      aNode('n2', { spec: drained }),
      aNode('n2', away),
    ])
      t.same(told({ nodes: [aNode('n1'), other], services: [free], tasks: all }), [])
    t.same(
      told({ nodes: [aNode('n1', { spec: drained }), aNode('n2')], services: [free], tasks: all }),
      [],
    )
    t.equal(
      told({ nodes: [aNode('n1', { spec: paused }), aNode('n2')], services: [free], tasks: all })
        .length,
      2,
    )
    const fits = (_: Task, nodeId: string): boolean => nodeId === 'n2'
    t.ok(plan({ services: [free], tasks: all, fits }).moves.every(move => move.toNodeId === 'n2'))
    const none = plan({ services: [free], tasks: all, fits: () => false })
    t.same(none.moves, [])
    t.match(none.staying, [{ name: 'web.4', nodeId: 'n1', reason: 'it cannot be scheduled on n2' }])
  },
)

t.test('tasks that may not move stay, with the reason', async t => {
  const mounts = [{ target: '/data', source: 'data', type: MountType.VOLUME }]
  const binpack = { placement: { strategy: PlacementStrategy.BINPACK } }
  const cases: readonly (readonly [Service, string | undefined])[] = [
    [
      aService('db', { task: aTaskSpec({ container: { image: 'db:1', mounts } }) }),
      'only one task at a time may write to data',
    ],
    [
      aService('once', { task: aTaskSpec({ restart: { condition: RestartCondition.NONE } }) }),
      'the service\'s restart condition is "none"',
    ],
    [
      aService('busy', {}, { updateStatus: { state: UpdateState.UPDATING } }),
      'the service is being updated',
    ],
    [aService('packed', { task: aTaskSpec(binpack) }), undefined],
    [aService('all', { global: {} }), undefined],
  ]
  for (const [service, reason] of cases) {
    const { moves, staying } = plan({ services: [service], tasks: spread(service, { n1: 4 }) })
    t.same(moves, [])
    t.same(
      staying.map(task => task.reason),
      reason === undefined ? [] : [reason],
    )
  }
})

t.test(
  'a moving task counts toward its destination, and an abandoned move is not retried for a while',
  async t => {
    const web = aService('web')
    const [first, ...rest] = spread(web, { n1: 3, n2: 1 })
    const move = { nodeId: 'n3', sinceMs: NOW - 1_000, reason: '', givenUp: '', volumeMove: '' }
    const moving = { ...(first as Task), move }
    t.same(told({ services: [web], tasks: [moving, ...rest] }), [])
    const stayed = spread(web, { n1: 3, n2: 2 }).map(task => ({
      ...task,
      move: { ...move, givenUp: 'it finds no place' },
    }))
    t.same(told({ services: [web], tasks: stayed }), [])
    t.equal(told({ services: [web], tasks: stayed, nowMs: NOW + 600_000 }).length, 1)
    const starting = spread(web, { n1: 3 }).map(task => ({
      ...task,
      status: aTask(web, { status: { state: TaskState.STARTING } }).status,
    }))
    t.same(told({ services: [web], tasks: starting }), [], 'the task is not running yet')
  },
)
