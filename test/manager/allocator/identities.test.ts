// Goal: a slot with data keeps its host name. A member of a group keeps its address, and its peers
// resolve it before it is healthy.
// Method: run the leader's loops with fake agents, and query the real resolver on their tables.
import t, { type Test } from 'tap'
import { answer, nameTables } from '../../../agent/network/dns/answer.ts'
import { Addresses } from '../../../manager/allocator/addresses.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import {
  EndpointMode,
  MountType,
  type Service,
  type Task,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { isRunnable } from '../../../services/task/task.ts'
import { tablesAt } from '../fake-agent.ts'
import { aNetwork, aService, aWorld, SECOND, type SpecInit } from '../world.ts'

const NETWORK = 'network-blue'
const volume = (source: string) => ({ type: MountType.VOLUME, source, target: '/data' })
const addressOf = (task: Task): string => task.networks[0]?.address ?? ''
const NAMED = { annotations: { name: 'db', labels: { 'skein.group': 'db' } } }

async function aSite(t: Test, subnet = '10.9.0.0/24', nodes = ['n1']) {
  const w = await aWorld(t, nodes)
  const spec = { annotations: { name: 'blue' }, ipam: [{ subnet }] }
  await w.store.update(tx => tx.create('network', aNetwork('blue', { spec })))
  for (const agent of w.agents.values())
    agent.details = task => ({ container: { containerId: task.id } })
  const tasks = (id: string) =>
    w
      .tasks(id)
      .filter(isRunnable)
      .sort((a, b) => a.slot - b.slot)
  const task = (id: string) => tasks(id).at(-1) as Task
  const get = (id: string) => w.store.view(tx => tx.get('service', id)) as Service
  const change = async (id: string, fields: object, ms = 100) => {
    await w.update(id, () => fields)
    await w.run(ms)
  }
  return {
    w,
    tasks,
    task,
    get,
    change,
    async add(name: string, container: InitOf<typeof v1.ContainerSpec> = {}, spec: SpecInit = {}) {
      const task = {
        container: { image: 'db:1', mounts: [volume(name)], ...container },
        networks: [{ target: NETWORK, aliases: [`${name}-alias`, `any-${name[0]}`] }],
      }
      const init = { owner: 'shop', keptVolumes: {} }
      const { id } = await w.create(aService(name, { task, drainWaitMs: 0, ...spec }, init))
      await w.run(100)
      return id
    },
    async crash(id: string) {
      const old = task(id)
      w.agent(old.nodeId).report(old, TaskState.FAILED)
      await w.run(2 * SECOND)
      t.not(task(id).id, old.id)
    },
    /** Leaves no task from which the next one could inherit anything. */
    async empty(id: string) {
      await change(id, { replicated: { replicas: 0 } }, 2 * SECOND)
      t.same(w.tasks(id), [])
    },
    resolve(name: string, from: Task) {
      const tables = nameTables(from.nodeId, tablesAt(w.agent(from.nodeId)).networks.values())
      const found = answer({ name, type: 'A' }, addressOf(from), tables, w.random)
      return found.kind === 'addresses' ? found.addresses.toSorted() : []
    },
  }
}

t.test('a new slot derives its host name, so it also survives removal', async t => {
  const s = await aSite(t)
  const id = await s.add('shop_mq')
  const name = 'shop-mq-1-6f513f'
  t.equal(s.task(id).storage?.hostname, name)
  await s.crash(id)
  t.same(s.resolve(name, s.task(id)), [addressOf(s.task(id))])
  t.equal(s.get(id).identities, null)
  const global = await s.add('logs', {}, { global: {} })
  t.match(s.task(global).storage?.hostname, /^logs-\w{10}$/)
  const socket = { type: MountType.BIND, source: '/var/run/docker.sock', target: '/s' }
  const exempt = [
    { mounts: [] },
    { hostname: 'own' },
    { networkMode: 'host' },
    { mounts: [volume('v'), socket] },
    ...['/run/skein', '/run/skein/local.sock', '/var/run/skein/skein.sock'].map(source => ({
      mounts: [volume('v'), { ...socket, source }],
    })),
  ]
  for (const [at, container] of exempt.entries())
    t.equal(s.task(await s.add(`other${at}`, container)).storage?.hostname, undefined)
})

t.test('an existing slot adopts the name of its container', async t => {
  const s = await aSite(t)
  const id = await s.add('mq')
  const old = s.task(id)
  await s.w.store.update(tx => {
    tx.update('task', { ...old, storage: null })
    tx.update('service', { ...s.get(id), message: 'as stored by 0.4' })
  })
  await s.w.run(100)
  t.equal(s.task(id).id, old.id)
  await s.empty(id)
  await s.change(id, { replicated: { replicas: 1 } })
  t.equal(s.task(id).storage?.hostname, old.id.slice(0, 12))

  s.w.agent('n1').details = () => ({ container: { containerId: 'c', hostname: 'actual' } })
  s.w.agent('n1').report(s.task(id), TaskState.RUNNING)
  await s.w.run(100)
  await s.crash(id)
  t.equal(s.task(id).storage?.hostname, 'actual', 'the reported name takes precedence')
})

t.test("a slot with an image's volume keeps its first name", async t => {
  const s = await aSite(t)
  const anonymousVolumes = { names: { '/data': 'a'.repeat(64) } }
  s.w.agent('n1').details = task => ({ container: { containerId: task.id }, anonymousVolumes })
  const id = await s.add('mq', { mounts: [] })
  const first = s.task(id)
  await s.crash(id)
  await s.crash(id)
  t.equal(s.task(id).storage?.hostname, first.id.slice(0, 12))
})

t.test('three services resolve to their own addresses, healthy or not', async t => {
  const s = await aSite(t)
  const client = s.task(await s.add('web', { mounts: [] }))
  const one = await s.add('etcd1')
  const first = s.task(one)
  let atStart: readonly string[] = []
  s.w.agent('n1').outcome = task => {
    if (task.serviceName === 'etcd3' && atStart.length === 0)
      atStart = [...s.resolve('etcd3', task), 'end']
    return TaskState.STARTING
  }
  const [two, three] = [await s.add('etcd2'), await s.add('etcd3')]
  t.same(atStart, [addressOf(s.task(three)), 'end'], 'a server can bind to its own name')
  t.same(s.resolve('etcd1', client), [addressOf(first)], 'an existing address is adopted')
  t.equal(s.task(one).id, first.id)
  t.same(s.resolve('any-e', client), [addressOf(first)], 'a shared alias prefers ready members')
  t.equal(s.resolve('any-e', first).length, 3)
  t.equal(s.get(two).endpoint?.virtualIps.length, 1)

  const address = addressOf(s.task(two))
  await s.crash(two)
  await s.w.store.update(tx => tx.delete('service', three))
  await s.empty(two)
  for (const name of ['etcd2', 'etcd2-alias', 'etcd2.blue', 'etcd2.1'])
    t.same(s.resolve(name, client), [address], name)
  t.match(
    new Addresses(s.w.store).pool(NETWORK)?.heldByOthers(address, ''),
    { name: 'member etcd2.1' },
    'a new leader reserves the address',
  )
  await s.change(two, { replicated: { replicas: 1 } })
  t.equal(addressOf(s.task(two)), address)

  await s.change(
    one,
    { annotations: { name: 'etcd1', labels: { 'skein.group': 'false' } } },
    SECOND,
  )
  t.same(s.resolve('etcd1', client), [s.get(one).endpoint?.virtualIps[0]?.address])
})

for (const mode of [EndpointMode.VIP, EndpointMode.DNSRR])
  t.test(`only replicas find replicas that are not ready (endpoint mode ${mode})`, async t => {
    const s = await aSite(t)
    const client = s.task(await s.add('web', { mounts: [] }))
    s.w.agent('n1').outcome = () => TaskState.STARTING
    const container = { hostname: 'db-{{.Task.Slot}}', mounts: [volume('db{{.Task.Slot}}')] }
    const id = await s.add('db', container, { replicated: { replicas: 3 }, endpoint: { mode } })
    const [all, peer] = [s.tasks(id).map(addressOf), s.task(id)]
    const virtual = s.get(id).endpoint?.virtualIps.map(vip => vip.address)
    t.equal(new Set(all).size, 3)
    for (const name of ['tasks.db', 'db', 'tasks.db-alias']) t.same(s.resolve(name, peer), all)
    t.same(s.resolve('tasks.db', client), [])
    t.same(s.resolve('db', client), virtual)
    s.w.agent('n1').report(peer, TaskState.RUNNING)
    await s.w.run(SECOND)
    t.same(s.resolve('db', peer), mode === EndpointMode.VIP ? virtual : all)
    t.same(s.resolve('tasks.db', client), [addressOf(peer)])
    await s.empty(id)
    t.same(s.resolve('db-2', client), [all[1]])
  })

t.test('an address follows its member from a lost node', async t => {
  const s = await aSite(t, undefined, ['n1', 'n2'])
  const id = await s.add('db', { mounts: [] }, NAMED)
  const old = s.task(id)
  s.w.agent(old.nodeId).silent = true
  await s.w.run(30 * SECOND)
  const { nodeId } = s.task(id)
  t.not(nodeId, old.nodeId)
  const rows = tablesAt(s.w.agent(nodeId)).networks.get(NETWORK)?.endpoints
  t.same(
    rows?.map(row => [row.address, row.nodeId]),
    [[addressOf(old), nodeId]],
  )
})

t.test('members keep their addresses on a full subnet, until they are scaled down', async t => {
  const s = await aSite(t, '10.9.0.0/29')
  const id = await s.add('db', { mounts: [] }, { ...NAMED, replicated: { replicas: 4 } })
  const before = s.tasks(id).map(addressOf)
  const other = await s.add('web', { mounts: [] }, { endpoint: { mode: EndpointMode.DNSRR } })
  const task = make(v1.TaskSpec, { ...s.get(id).spec?.task, forceUpdate: 1 })
  await s.change(id, { task, update: make(v1.UpdateConfig, { parallelism: 4 }) }, 10 * SECOND)
  t.same(
    s.tasks(id).map(each => [each.spec?.forceUpdate, addressOf(each)]),
    before.map(address => [1, address]),
  )
  await s.empty(id)
  t.match(s.task(other).status?.error, 'no free address')
  await s.change(id, { replicated: { replicas: 3 } }, SECOND)
  t.same([...s.tasks(id), s.task(other)].map(addressOf), before)
})
