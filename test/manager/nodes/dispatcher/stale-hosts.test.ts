// Goal: a planned change does not take away the tasks that a host without a daemon still
// sends requests to, and a host that is off delays nothing.
// Method: run the leader's loops in virtual time, and end one agent while its host answers probes.
import t, { type Test } from 'tap'
import { moveObstacle } from '../../../../manager/data/volumes/move/request.ts'
import {
  EndpointState,
  MountType,
  type Node,
  NodeAvailability,
  UpdateOrder,
  UpdateState,
  v1,
} from '../../../../proto/index.ts'
import { make } from '../../../../proto/codec.ts'
import { caller } from '../../api/fixture.ts'
import { aCluster } from '../../workloads/rollout/cluster.ts'
import { shutdownDelayText } from '../../../../services/task/shutdown.ts'
import { isDesired, isServing } from '../../../../services/task/task.ts'
import { tablesAt } from '../../fake-agent.ts'
import { aNode, aService, aTaskSpec, aWorld, SECOND, type SpecInit } from '../../world.ts'

const HOST = '127.0.0.1:2377'
const placement = { constraints: ['node.hostname!=n3'] }
const endpoint = { ports: [{ target: 80, published: 8080 }] }

async function rig(t: Test, spec: SpecInit = { endpoint }) {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { id } = await w.create(aService('web', { task: aTaskSpec({ placement }), ...spec }))
  await w.run(SECOND)
  const original = w.running(id)[0]
  const node = (name: string) => w.store.view(tx => tx.get('node', name)) as Node
  return {
    w,
    id,
    node,
    home: original?.nodeId ?? '',
    isKept: () => w.running(id).some(task => task.id === original?.id),
    status: () => w.store.view(tx => tx.get('service', id))?.updateStatus,
    update: () => w.update(id, ({ task }) => ({ task: { ...task, forceUpdate: 1 } })),
    killDaemon: async () => {
      w.answering.add(HOST)
      w.agent('n3').cut()
      await w.run(SECOND)
    },
  }
}
type Rig = Awaited<ReturnType<typeof rig>>

const ENDINGS: Record<string, (r: Rig) => unknown> = {
  'the daemon returns': ({ w }) => w.connect('n3'),
  'the host is switched off': ({ w }) => w.answering.clear(),
  'the host joins as a new node': async ({ w }) => {
    await w.store.update(tx => tx.create('node', aNode('again3')))
    w.connect('again3')
  },
  'the node is paused': ({ w, node }) => {
    const spec = { ...node('n3').spec, availability: NodeAvailability.PAUSE } as Node['spec']
    return w.store.update(tx => tx.update('node', { ...node('n3'), spec }))
  },
}

for (const [name, end] of Object.entries(ENDINGS))
  t.test(`an update waits until ${name}`, async t => {
    const r = await rig(t)
    await r.killDaemon()
    await r.update()
    await r.w.run(30 * SECOND)
    t.ok(r.isKept())
    t.match(r.status()?.message, /daemon is not running/)
    await end(r)
    await r.w.run(25 * SECOND)
    t.strictSame([r.isKept(), r.status()?.state], [false, UpdateState.UPDATE_COMPLETED])
  })

t.test('a start-first step that is under way keeps the old task', async t => {
  const r = await rig(t, {
    endpoint,
    update: { parallelism: 1, monitorMs: 5 * SECOND, order: UpdateOrder.START_FIRST },
  })
  r.w.agent('n3').applies = false
  await r.update()
  await r.w.run(SECOND)
  await r.killDaemon()
  await r.w.run(30 * SECOND)
  t.strictSame([r.isKept(), r.w.running(r.id).length], [true, 2])
  t.match(r.status()?.message, /daemon is not running/)
  r.w.connect('n3')
  await r.w.run(15 * SECOND)
  t.strictSame([r.isKept(), r.status()?.state], [false, UpdateState.UPDATE_COMPLETED])
})

for (const works of [true, false])
  t.test(`a rollback ${works ? 'waits if' : 'goes ahead unless'} the revision works`, async t => {
    const { w, control } = await aCluster(t, ['n1', 'n2', 'n3'])
    const { id } = await w.create(aService('web', { task: aTaskSpec({ placement }), endpoint }))
    await w.run(10 * SECOND)
    await w.update(id, ({ task }) => ({
      task: { ...task, container: { ...task?.container, image: 'web:2' } },
    }))
    await w.run((works ? 20 : 3) * SECOND)
    w.answering.add(HOST)
    w.agent('n3').cut()
    await w.run(SECOND)
    await control.updateService(make(v1.UpdateServiceRequest, { id, rollback: true }), caller)
    await w.run(30 * SECOND)
    t.same(
      w.running(id).map(task => task.spec?.container?.image),
      [works ? 'web:2' : 'web:1'],
    )
  })

t.test('a service that the host sends no requests to is updated', async t => {
  const r = await rig(t, {})
  await r.killDaemon()
  await r.update()
  await r.w.run(15 * SECOND)
  t.strictSame([r.isKept(), r.status()?.state], [false, UpdateState.UPDATE_COMPLETED])
})

t.test('a volume move is rejected', async t => {
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  const task = aTaskSpec({ placement, container: { image: 'db:1', mounts } })
  const { w, node, home, killDaemon } = await rig(t, { endpoint, task })
  const [from, to] = [node(home), node(home === 'n1' ? 'n2' : 'n1')]
  const obstacle = () => w.store.view(tx => moveObstacle(tx, tx.list('volume'), from, to))
  t.equal(obstacle(), '')
  await killDaemon()
  t.match(obstacle(), /the daemon on n3 is not running/)
})

t.test("the host's own replaced task stays on the network until the host is off", async t => {
  const r = await rig(t, { endpoint, task: aTaskSpec(), replicated: { replicas: 3 } })
  const listed = () =>
    [...tablesAt(r.w.agent('n1')).networks.values()]
      .flatMap(({ endpoints }) => endpoints.filter(({ nodeId }) => nodeId === 'n3'))
      .map(({ state, names }) => [state, names.filter(name => /^web\.\d$/.test(name))])
  await r.killDaemon()
  await r.w.run(30 * SECOND)
  t.strictSame(listed(), [[EndpointState.ENDPOINT_DRAINING, []]], "without its slot's name")
  r.w.answering.clear()
  await r.w.run(10 * SECOND)
  t.strictSame(listed(), [])
})

const scaleTo = ({ w, id }: Rig, replicas: number) =>
  w.update(id, () => ({ replicated: { replicas } }))
const alive = ({ w }: Rig) => w.store.view(tx => tx.list('task')).filter(isServing)

const REDUCTIONS: Record<string, (r: Rig) => unknown> = {
  'scaling down': r => scaleTo(r, 1),
  'a drain': ({ w, node }) => {
    const spec = { ...node('n1').spec, availability: NodeAvailability.DRAIN } as Node['spec']
    return w.store.update(tx => tx.update('node', { ...node('n1'), spec }))
  },
}

for (const [name, reduce] of Object.entries(REDUCTIONS))
  t.test(`${name} keeps the surplus task until the daemon returns`, async t => {
    const r = await rig(t, { endpoint, replicated: { replicas: 2 } })
    const delays = () => alive(r).map(shutdownDelayText).filter(Boolean)
    await r.killDaemon()
    await reduce(r)
    await r.w.run(60 * SECOND)
    t.match(delays(), [/the daemon on n3 is not running/])
    r.w.connect('n3')
    await r.w.run(10 * SECOND)
    t.strictSame(delays(), [])
  })

t.test('a kept task delays neither a new task in its slot nor scaling to zero', async t => {
  const r = await rig(t, { endpoint, replicated: { replicas: 2 } })
  await r.killDaemon()
  await scaleTo(r, 1)
  await r.w.run(20 * SECOND)
  await scaleTo(r, 2)
  await r.w.run(15 * SECOND)
  t.strictSame(alive(r).map(isDesired), [true, true])
  await scaleTo(r, 0)
  await r.w.run(15 * SECOND)
  t.strictSame(alive(r), [])
})
