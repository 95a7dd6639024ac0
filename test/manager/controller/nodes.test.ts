// Goal: tasks are replaced when their node is lost, and not earlier.
// Method: use an in-memory store, virtual time, and in-memory agents that follow their assignments.
import t from 'tap'
import { NodeState, TaskState } from '../../../proto/index.ts'
import { aDescription } from '../fake-agent.ts'
import { aService, aWorld, SECOND } from '../world.ts'

t.test('the tasks of an unresponsive node run elsewhere within nine seconds', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const service = await w.create(aService('web', { replicated: { replicas: 6 } }))
  await w.until(() => w.running(service.id).length === 6, 2 * SECOND)
  w.agent('n2').silent = true
  const took = await w.until(
    () => w.running(service.id).filter(task => task.nodeId !== 'n2').length === 6,
    9 * SECOND,
  )
  t.ok(took <= 5 * SECOND, `took ${took} ms`)
  t.equal(
    w.store.view(tx => tx.get('node', 'n2')?.status?.state),
    NodeState.DOWN,
  )
  t.ok(
    w
      .tasks(service.id)
      .filter(x => x.nodeId === 'n2')
      .every(x => x.desiredState === TaskState.SHUTDOWN),
  )

  w.agent('n2').silent = false
  const back = w.connect('n2')
  await w.run(SECOND)
  t.equal(w.running(service.id).length, 6, 'nothing moves back')
  t.ok([...back.tasks.values()].every(task => task.desiredState === TaskState.SHUTDOWN))
})

t.test('a node that cannot start tasks gets no new tasks and keeps its running ones', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const old = await w.create(aService('old', { replicated: { replicas: 4 } }))
  await w.until(() => w.running(old.id).length === 4, 2 * SECOND)
  const before = w.running(old.id).map(({ id }) => id)

  w.agent('n2').hangs = true
  const web = await w.create(aService('web', { replicated: { replicas: 4 } }))
  const isStuck = (): boolean => w.tasks(web.id).some(task => task.nodeId === 'n2')
  await w.until(isStuck, SECOND)
  const reason = 'an answer of the engine took longer than 5000 ms'
  const problems = [{ part: 'engine', reason }]
  w.agent('n2').send({ description: { ...aDescription('n2'), problems } })
  const took = await w.until(() => w.running(web.id).length === 4, 2 * SECOND)
  t.ok(took < SECOND, `another node has the tasks after ${took} ms`)
  t.ok(w.running(web.id).every(({ nodeId }) => nodeId === 'n1'))
  t.match(
    w.store.view(tx => tx.get('node', 'n2')?.status),
    { state: NodeState.UNABLE, message: `engine: ${reason}` },
  )

  await w.update(old.id, spec => ({ ...spec, replicated: { replicas: 6 } }))
  await w.until(() => w.running(old.id).length === 6, 2 * SECOND)
  const now = w.running(old.id)
  t.ok(
    before.every(id => now.some(task => task.id === id)),
    'existing tasks keep running',
  )
  t.equal(now.filter(({ nodeId }) => nodeId === 'n2').length, 2)

  w.agent('n2').hangs = false
  w.agent('n2').send({ description: aDescription('n2') })
  await w.run(100)
  t.equal(
    w.store.view(tx => tx.get('node', 'n2')?.status?.state),
    NodeState.NODE_READY,
  )
})

t.test(
  'a broken connection marks a node suspect immediately and down after the grace period',
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    w.agent('n3').cut()
    await w.run(50)
    t.equal(
      w.store.view(tx => tx.get('node', 'n3')?.status?.state),
      NodeState.SUSPECT,
    )
    await w.run(9 * SECOND)
    t.equal(
      w.store.view(tx => tx.get('node', 'n3')?.status?.state),
      NodeState.SUSPECT,
      "the node's daemon may be restarting",
    )
    await w.run(SECOND)
    t.equal(
      w.store.view(tx => tx.get('node', 'n3')?.status?.state),
      NodeState.DOWN,
    )
    w.connect('n3')
    await w.run(50)
    t.equal(
      w.store.view(tx => tx.get('node', 'n3')?.status?.state),
      NodeState.NODE_READY,
    )
  },
)

t.test('a new leader gives nodes time to reconnect', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const service = await w.create(aService('web', { replicated: { replicas: 3 } }))
  await w.until(() => w.running(service.id).length === 3, 2 * SECOND)
  await w.stop()
  for (const loop of w.parts.loops) loop.start()
  await w.run(20)
  t.equal(
    w.store.view(tx => tx.get('node', 'n1')?.status?.state),
    NodeState.UNKNOWN,
  )
  t.equal(w.agent('n1').ended, 'this manager is no longer the leader')
  w.connect('n1')
  w.connect('n2')
  await w.run(4 * SECOND)
  t.equal(w.tasks(service.id).length, 3, 'nothing was moved')
  const took = await w.until(
    () => w.running(service.id).filter(x => x.nodeId !== 'n3').length === 3,
    9 * SECOND,
  )
  t.ok(took < 3 * SECOND, `after 4 s it took ${took} ms more`)
})

t.test(
  'eviction pauses temporarily when more than a third of the nodes are lost together',
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3', 'n4', 'n5'])
    const service = await w.create(aService('web', { replicated: { replicas: 5 } }))
    await w.until(() => w.running(service.id).length === 5, 2 * SECOND)
    w.agent('n4').cut()
    w.agent('n5').cut()
    await w.run(10 * SECOND)
    const node = w.store.view(tx => tx.get('node', 'n4'))
    t.equal(node?.status?.state, NodeState.SUSPECT)
    t.match(node?.status?.message, /eviction paused: 2 of 5 nodes were lost at the same time/)
    t.equal(w.tasks(service.id).length, 5)
    w.agent('n3').cut()
    await w.run(4 * SECOND)
    const messages = w.log.lines.map(({ fields }) => String(fields['message']))
    const paused = messages.filter(message => /were lost at the same time/.test(message))
    t.equal(paused.length, 2, 'a further node loss does not update the first two nodes again')
    w.connect('n3')
    await w.run(25 * SECOND)
    t.equal(w.running(service.id).filter(x => x.nodeId < 'n4').length, 5)
  },
)
