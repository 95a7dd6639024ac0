// Goal: node changes preserve quorum, a node that leaves is marked down immediately, and removing a
// node cleans up its objects.
// Method: call the Control handlers on an in-memory store.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import {
  NodeAvailability,
  NodeRole,
  NodeState,
  TaskState,
  type NodeSpec,
  v1,
} from '../../../proto/index.ts'
import { aNode, aTask, bench, caller } from './fixture.ts'

t.test('nodes: the last manager and the quorum are protected', async t => {
  const { control, store } = await bench()
  const spec = (init: Partial<NodeSpec>): NodeSpec => ({
    annotations: { name: '', labels: {} },
    role: NodeRole.WORKER,
    availability: NodeAvailability.ACTIVE,
    dataPathAddress: '',
    ...init,
  })
  const demote = (id: string) => control.updateNode({ id, specVersion: 0, spec: spec({}) }, caller)
  await t.rejects(demote('self'), {
    code: 'FailedPrecondition',
    message: /node host-m1 is the last manager/,
  })
  await store.update(tx => {
    tx.create('node', aNode('m2', { manager: true, reachable: false }))
    tx.create('node', aNode('m3', { manager: true }))
    tx.create('node', aNode('w1'))
  })
  await t.rejects(demote('m3'), { code: 'FailedPrecondition', message: /would lose quorum/ })
  t.match(await demote('m2'), { node: { spec: { role: NodeRole.WORKER } } })
  t.match(await demote('host-m3'), { node: { spec: { role: NodeRole.WORKER } } })
  const labels = { zone: 'a' }
  const changed = spec({ annotations: { name: '', labels }, availability: NodeAvailability.DRAIN })
  t.match(await control.updateNode({ id: 'w1', specVersion: 0, spec: changed }, caller), {
    node: { spec: { availability: NodeAvailability.DRAIN, annotations: { labels } } },
  })
  await t.rejects(control.updateNode({ id: 'w1', specVersion: 1, spec: changed }, caller), {
    code: 'Aborted',
  })
  t.match(await control.listNodes({ portsOf: [] }, { ...caller, nodeId: 'w1' }), { self: 'w1' })
})

t.test('a worker of an earlier release is not promoted once the upgrade is finished', async t => {
  const { control, store } = await bench()
  await store.update(tx => {
    tx.create('node', aNode('w1'))
    tx.update('cluster', { ...tx.cluster(), logFormat: 1, logRelease: '7.8.9' })
  })
  const spec = make(v1.NodeSpec, { annotations: {}, role: NodeRole.MANAGER })
  const promote = () => control.updateNode({ id: 'w1', specVersion: 0, spec }, caller)
  await t.rejects(promote(), {
    code: 'FailedPrecondition',
    message: /node host-w1 runs an older release of Skein.*version 7\.8\.9/,
  })
  await store.update(tx => {
    const node = tx.get('node', 'w1')
    if (node?.description)
      tx.update('node', { ...node, description: { ...node.description, logFormat: 1 } })
  })
  t.match(await promote(), { node: { spec: { role: NodeRole.MANAGER } } })
})

t.test('nodes that are down can be removed, with their certificates and tasks', async t => {
  const { control, store } = await bench()
  await store.update(tx => {
    tx.create('node', aNode('w1'))
    tx.create('node', aNode('w2', { state: NodeState.DOWN }))
    tx.create('task', aTask('t1', { nodeId: 'w1' }))
  })
  await t.rejects(control.removeNode({ id: 'm1', force: true }, caller), {
    code: 'FailedPrecondition',
    message: /host-m1 is a manager and must be demoted/,
  })
  await t.rejects(control.removeNode({ id: 'w1', force: false }, caller), {
    code: 'FailedPrecondition',
    message: /is not down/,
  })
  await control.removeNode({ id: 'w2', force: false }, caller)
  await control.removeNode({ id: 'w1', force: true }, caller)
  const { revoked, task } = store.view(tx => ({
    revoked: tx.cluster().revoked.map(({ nodeId }) => nodeId),
    task: tx.get('task', 't1'),
  }))
  t.same(revoked, ['w2', 'w1'])
  t.match(task, { status: { state: TaskState.ORPHANED, message: /host-w1 was removed/ } })
})

t.test(
  'a leaving worker is marked down immediately, and a leaving manager waits until it has left the Raft group',
  async t => {
    const { control, store } = await bench()
    await t.rejects(control.leaveCluster({ force: false }, caller), { code: 'FailedPrecondition' })
    await control.leaveCluster({ force: true }, caller)
    await store.update(tx => {
      tx.create('node', aNode('m2', { manager: true }))
      tx.create('node', aNode('w1'))
    })
    await control.leaveCluster({ force: false }, { ...caller, nodeId: 'w1', role: 'worker' })
    t.match(
      store.view(tx => tx.get('node', 'w1')),
      { status: { state: NodeState.DOWN } },
    )

    let left = false
    const leaving = control
      .leaveCluster({ force: false }, { ...caller, nodeId: 'm2' })
      .then(() => (left = true))
    await new Promise(resolve => setTimeout(resolve, 20))
    t.equal(left, false)
    t.match(
      store.view(tx => tx.get('node', 'm2')),
      { spec: { role: NodeRole.WORKER } },
    )
    await store.update(tx => {
      const node = tx.resolve('node', 'm2')
      tx.update('node', { ...node, manager: null })
    })
    await leaving
    t.equal(left, true)
  },
)

t.test('a new leader is listed as such before that is stored', async t => {
  const { control, store } = await bench({ raft: { status: () => ({ leader: 1 }) } as never })
  const manager = make(v1.ManagerStatus, { raftId: 2, leader: true })
  await store.update(tx => tx.create('node', { ...aNode('m2', { manager: true }), manager }))
  const { nodes } = await control.listNodes({ portsOf: [] }, caller)
  t.same(
    nodes?.filter(node => node.manager?.leader).map(({ id }) => id),
    ['m1'],
  )
  t.equal((await control.getNode({ id: 'm2' }, caller)).node?.manager?.leader, false)
})

t.test('a worker that was last seen with an unsupported release is not promoted', async t => {
  const { control, store } = await bench()
  await store.update(tx => {
    const description = make(v1.NodeDescription, { skeinVersion: '0.5.0' })
    tx.create('node', { ...aNode('w1'), description })
  })
  const spec = make(v1.NodeSpec, { annotations: {}, role: NodeRole.MANAGER })
  await t.rejects(
    control.updateNode({ id: 'w1', specVersion: 0, spec }, caller),
    /runs Skein 0\.5\.0, but this cluster requires 0\.6\.0 or later/,
  )
})
