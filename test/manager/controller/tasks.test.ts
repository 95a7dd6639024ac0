// Goal: together, the leader's loops turn declared services into running tasks and keep them
// running.
// Method: use an in-memory store, virtual time, and in-memory agents that follow their assignments.
import t from 'tap'
import { NodeAvailability, NodeState, TaskState } from '../../../proto/index.ts'
import { aNode, aService, aTaskSpec, aWorld, SECOND } from '../world.ts'

t.test('six replicas start promptly and are spread over three nodes', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const service = await w.create(aService('web', { replicated: { replicas: 6 } }))
  const took = await w.until(() => w.running(service.id).length === 6, 2 * SECOND)
  t.ok(took < 200, `managers added ${took} ms`)
  for (const id of ['n1', 'n2', 'n3'])
    t.equal(w.running(service.id).filter(task => task.nodeId === id).length, 2)
  t.same(
    w
      .running(service.id)
      .map(task => task.slot)
      .toSorted((a, b) => a - b),
    [1, 2, 3, 4, 5, 6],
  )
})

t.test('a failed task is replaced in its slot after the restart delay', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const service = await w.create(aService('web', { replicated: { replicas: 2 } }))
  await w.until(() => w.running(service.id).length === 2, 2 * SECOND)
  const victim = w.running(service.id)[0]
  if (!victim) throw new Error('no task')
  w.agent(victim.nodeId).report(victim, TaskState.FAILED)
  await w.run(SECOND)
  const next = w.tasks(service.id).find(x => x.slot === victim.slot && x.id !== victim.id)
  t.equal(next?.desiredState, TaskState.READY)
  t.equal(next?.status?.state, TaskState.READY, 'the replacement is prepared during the delay')
  await w.run(3.5 * SECOND)
  t.equal(w.running(service.id).length, 1)
  await w.run(SECOND)
  t.equal(w.running(service.id).length, 2)
})

t.test(
  'draining empties a node without the restart delay; removing a service removes its tasks',
  async t => {
    const w = await aWorld(t, ['n1', 'n2'])
    const service = await w.create(aService('web', { replicated: { replicas: 4 } }))
    await w.until(() => w.running(service.id).length === 4, 2 * SECOND)
    await w.store.update(tx => {
      const node = tx.get('node', 'n1')
      if (!node?.spec) return
      tx.update(
        'node',
        { ...node, spec: { ...node.spec, availability: NodeAvailability.DRAIN } },
        { spec: true },
      )
    })
    const took = await w.until(
      () => w.running(service.id).filter(x => x.nodeId === 'n2').length === 4,
      2 * SECOND,
    )
    t.ok(took < 500)
    await w.store.update(tx => tx.delete('service', service.id))
    await w.until(tx => tx.list('task').length === 0, 2 * SECOND)
    await w.run(50)
    t.equal(w.agent('n2').tasks.size, 0)
  },
)

t.test('a global service has a task on every node, including nodes that join later', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const service = await w.create(aService('agent', { global: {} }))
  await w.until(() => w.running(service.id).length === 2, 2 * SECOND)
  await w.store.update(tx => {
    const node = tx.get('node', 'n1')
    if (node) tx.create('node', { ...node, id: 'n3', status: null })
  })
  w.connect('n3')
  await w.until(() => w.running(service.id).length === 3, 2 * SECOND)
  t.same(
    w
      .running(service.id)
      .map(x => x.nodeId)
      .toSorted(),
    ['n1', 'n2', 'n3'],
  )
  w.agent('n3').cut()
  await w.run(5 * SECOND)
  const there = w.tasks(service.id).find(x => x.nodeId === 'n3')
  t.equal(there?.desiredState, TaskState.RUNNING, 'a node that is down keeps its task')
})

t.test('an unschedulable task reports the reason and runs once a node is eligible', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const service = await w.create(
    aService('web', { task: aTaskSpec({ placement: { constraints: ['node.labels.disk==ssd'] } }) }),
  )
  await w.run(200)
  const task = w.tasks(service.id)[0]
  t.equal(
    task?.status?.error,
    'no suitable node (scheduling constraints not satisfied on 2 nodes: n1, n2)',
  )
  t.equal(task?.explanation?.nodes.length, 2)
  t.match(task?.explanation?.suggestions[0], {
    command: 'skein node update --label-add disk=ssd n1',
  })
  t.same(task?.explanation?.suggestions[0]?.steps, [], 'steps are not stored')
  await w.store.update(tx => {
    tx.create('node', aNode('n3', { status: { state: NodeState.DOWN } }))
  })
  const says = (): string => w.tasks(service.id)[0]?.status?.error ?? ''
  await w.until(() => says().includes('1 node not available for new tasks: n3'), 2 * SECOND)
  await w.store.update(tx => {
    const node = tx.get('node', 'n2')
    if (!node?.spec?.annotations) return
    const annotations = { ...node.spec.annotations, labels: { disk: 'ssd' } }
    tx.update('node', { ...node, spec: { ...node.spec, annotations } }, { spec: true })
  })
  await w.until(() => w.running(service.id).length === 1, SECOND)
  t.equal(w.running(service.id)[0]?.nodeId, 'n2')
  t.equal(w.tasks(service.id)[0]?.explanation, null)
})

t.test('idle loops write nothing', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const service = await w.create(aService('web', { replicated: { replicas: 3 } }))
  await w.until(() => w.running(service.id).length === 3, 2 * SECOND)
  await w.run(2 * SECOND)
  const version = w.store.version
  await w.run(300 * SECOND)
  t.equal(w.store.version, version)
  t.same(
    w.log.lines.filter(line => line.level === 'warn' || line.level === 'error'),
    [],
  )
})

t.test('a job task that completes while its node becomes ineligible is not run again', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const label = (labels: Readonly<Record<string, string>>): Promise<void> =>
    w.store.update(tx => {
      const node = tx.get('node', 'n1')
      if (node?.spec)
        tx.update('node', { ...node, spec: { ...node.spec, annotations: { name: 'n1', labels } } })
    })
  await label({ disk: 'ssd' })
  const agent = w.agent('n1')
  agent.outcome = () => TaskState.RUNNING
  const spec = {
    replicated: undefined,
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
    task: aTaskSpec({ placement: { constraints: ['node.labels.disk == ssd'] } }),
  }
  const job = await w.create(aService('sum', spec as never))
  await w.until(() => w.tasks(job.id)[0]?.status?.state === TaskState.RUNNING, 2 * SECOND)
  agent.pause()
  await label({})
  await w.run(SECOND)
  const [task] = w.tasks(job.id)
  if (!task) throw new Error('no task')
  t.equal(task.desiredState, TaskState.COMPLETE, 'no other node could take over')
  agent.report(task, TaskState.COMPLETE)
  agent.resume()
  await label({ disk: 'ssd' })
  await w.run(10 * SECOND)
  t.same(
    w
      .tasks(job.id)
      .filter(({ status }) => (status?.runningAtMs ?? 0) > 0)
      .map(({ id }) => id),
    [task.id],
  )
})
