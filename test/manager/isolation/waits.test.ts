// Goal: one stack's waits never hold up another stack's drain or backup.
// Method: the real handlers and the leader's loops, in virtual time. An assertion named "control"
// shows the outcome without the wait.
import t, { type Test } from 'tap'
import { NodeAvailability, type StreamRequest, TaskState } from '../../../proto/index.ts'
import { isDesired } from '../../../services/task/task.ts'
import { DataWorld } from '../data/volumes/data-world.ts'
import { serveEngine } from '../data/volumes/fake-engine.ts'
import { SECOND } from '../world.ts'
import { aLeader, attempt, MINUTE, ROOT, STACK_LABEL } from './fixture.ts'

const times = (n: number, each: (i: number) => string): string =>
  Array.from({ length: n }, (_, i) => each(i)).join('')

const BANK = `volumes: {data: {}}
services:
  web: {image: "web:1"}
  db: {image: "db:1", volumes: ["data:/data"]}`

t.test("depends_on does not let a user hold another stack's database in a drain", async t => {
  const placesWith = async (dependsOn: readonly object[]) => {
    const s = await aLeader(t, ['n1', 'n2'])
    await s.setAvailability('n2', NodeAvailability.PAUSE)
    const worker = (rollout: object) => ({
      annotations: { name: 'shop_worker', labels: { [STACK_LABEL]: 'shop' } },
      task: { container: { image: 'worker:1', stopGraceMs: 365 * 24 * 60 * MINUTE } },
      replicated: { replicas: 1 },
      rollout,
    })
    await s.call(s.bob, 'createService', { spec: worker({}) })
    await s.run(10 * SECOND)
    // skein service update --depends-on-add bank_db, before that service exists.
    await attempt(
      s.call(s.bob, 'updateService', { id: 'shop_worker', spec: worker({ dependsOn }) }),
    )
    await s.deploy(ROOT, 'bank', BANK)
    await s.run(30 * SECOND)
    await s.setAvailability('n2', NodeAvailability.ACTIVE)
    new DataWorld(s.w)
    // The worker ignores its stop signal.
    const [[busy], agent] = [s.running('shop_worker'), s.w.agent('n1')]
    const report = agent.report.bind(agent)
    agent.report = (task, state) => (task.id === busy?.id ? undefined : report(task, state))
    await s.call(ROOT, 'drainNode', { id: 'n1', moveData: true })
    await s.run(30 * SECOND, 500)
    await s.run(5 * MINUTE, MINUTE)
    await s.run(30 * SECOND, 500)
    return [...s.nodesOf('bank_db'), ...s.nodesOf('bank_web')]
  }
  t.same(await placesWith([]), ['n2', 'n2'], 'control: bank leaves the node')
  t.same(await placesWith([{ service: 'bank_db' }]), ['n2', 'n2'], 'bank leaves despite the worker')
})

const group = (i: number, image: string) => `
  a${i}: {image: "kv:1", volumes: ["v${i}:/data"], x-skein: {group: g${i}}}
  b${i}: {image: "${image}", x-skein: {group: g${i}}}`
const groups = (n: number, image: string) =>
  `volumes: {${times(n, i => `v${i}: {},`)}}\nservices:${times(n, i => group(i, image))}`

t.test("an unhealthy group does not keep other stacks' tasks on a draining node", async t => {
  const placesWith = async (image: string) => {
    const s = await aLeader(t, ['n1', 'n2'])
    await s.setAvailability('n2', NodeAvailability.PAUSE)
    await s.deploy(ROOT, 'bank', BANK)
    await s.deploy(s.bob, 'shop', groups(1, image))
    await s.run(20 * SECOND)
    await s.setAvailability('n2', NodeAvailability.ACTIVE)
    new DataWorld(s.w)
    await s.call(ROOT, 'drainNode', { id: 'n1', moveData: true })
    await s.run(30 * SECOND, 500)
    await s.run(5 * MINUTE, MINUTE)
    await s.run(30 * SECOND, 500)
    return ['bank_web', 'bank_db', 'shop_a0'].flatMap(s.nodesOf)
  }
  t.same(await placesWith('kv:1'), ['n2', 'n2', 'n2'], 'control: both stacks leave the node')
  t.same(await placesWith('slow:1'), ['n2', 'n2', 'n1'], 'only the member is still waiting')
})

/** Drains n1 for some minutes, during which the copy of the shop's volume does not end. */
async function duringLongCopy(t: Test, bank: string, keys = '', minutes = 5) {
  const s = await aLeader(t, ['n1', 'n2'])
  await s.setAvailability('n2', NodeAvailability.PAUSE)
  await s.deploy(ROOT, 'bank', bank)
  const shop = `volumes: {data: {}}
services:
  worker: {image: "worker:1", depends_on: [db]}
  db: {image: "db:1", volumes: ["data:/data"], ${keys}}`
  await s.deploy(ROOT, 'shop', shop)
  await s.run(20 * SECOND)
  await s.setAvailability('n2', NodeAvailability.ACTIVE)
  new DataWorld(s.w)
  const agent = s.w.agent('n2')
  const serve = agent.onStream
  const held: StreamRequest[] = []
  agent.onStream = request => {
    if (request.kind !== 'volume' || request.volume.volume !== 'shop_data') return serve(request)
    held.push(request)
  }
  await s.call(ROOT, 'drainNode', { id: 'n1', moveData: true })
  await s.run(3 * MINUTE, 2 * SECOND)
  await s.run((minutes - 3) * MINUTE, 10 * SECOND)
  const endCopy = async (): Promise<void> => {
    agent.onStream = serve
    for (const request of held.slice(-1)) serve(request)
    await s.run(40 * SECOND, 500)
  }
  return { ...s, endCopy, places: (...names: string[]) => names.flatMap(s.nodesOf) }
}

t.test("a long copy does not keep other stacks' tasks on a draining node", async t => {
  const s = await duringLongCopy(t, `${BANK}\n  worker: {image: "worker:1", depends_on: [db]}`)
  t.same(s.places('bank_web', 'bank_worker', 'bank_db'), ['n2', 'n2', 'n2'])
  t.same(s.places('shop_worker', 'shop_db'), ['n1', 'n1'])
  const [[busy], agent] = [s.running('shop_worker'), s.w.agent('n1')]
  const report = agent.report.bind(agent)
  agent.report = (task, state) => (task.id === busy?.id ? undefined : report(task, state))
  await s.endCopy()
  t.same(s.places('shop_db'), ['n1'], 'the database still waits for its own worker')
  if (busy) report(busy, TaskState.SHUTDOWN)
  await s.run(30 * SECOND, 500)
  t.same(s.places('shop_worker', 'shop_db'), ['n2', 'n2'])
})

t.test('a stack whose data arrives during the drain is not sent away from it', async t => {
  const bank = 'services: {web: {image: "web:1", deploy: {replicas: 4}}}'
  const s = await duringLongCopy(t, bank, '', 3)
  const late = 'volumes: {data: {}}\nservices: {db: {image: "db:1", volumes: ["data:/data"]}}'
  await s.deploy(ROOT, 'late', late)
  await s.run(20 * SECOND, 500)
  t.same(s.places('late_db'), ['n1'], 'the draining node has the fewest tasks')
  for (const task of s.running('late_db')) s.w.agent('n1').report(task, TaskState.FAILED)
  await s.run(20 * SECOND, 500)
  t.same(s.places('late_db'), ['n1'], 'the database restarts beside its data')
  t.equal(s.w.store.view(tx => tx.get('node', 'n1'))?.drain?.failed, false, 'the drain goes on')
  await s.endCopy()
  t.same(s.places('shop_db', 'late_db'), ['n2', 'n1'], 'the end of the drain does not stop it')
  t.match(
    s.w.store.view(tx => tx.get('node', 'n1')),
    { spec: { availability: NodeAvailability.ACTIVE }, drain: { failed: true } },
    'the drain has to be repeated',
  )
})

t.test('a stack that leaves early does not take the room that a moving task needs', async t => {
  const reserving = (cpus: number) => `deploy: {resources: {reservations: {cpus: "${cpus}"}}}`
  const placesWith = async (cpus: number) => {
    const bank = `services: {web: {image: "web:1", ${reserving(cpus)}}}`
    const s = await duringLongCopy(t, bank, reserving(1))
    const during = s.places('bank_web')
    await s.endCopy()
    return [...during, ...s.places('shop_db')]
  }
  t.same(await placesWith(1), ['n2', 'n2'], 'there is room for both')
  t.same(await placesWith(4), ['n1', 'n2'], 'there is room only for the database')
})

t.test('an unhealthy group does not change what a drain does to standalone containers', async t => {
  const placesWith = async (image: string) => {
    const s = await aLeader(t, ['n1', 'n2'])
    await s.setAvailability('n2', NodeAvailability.PAUSE)
    await s.deploy(s.bob, 'shop', groups(1, image))
    s.w.agent('n1').details = () => ({ container: { containerId: 'c', state: 'running' } })
    for (const [name, Binds] of Object.entries({ wiki: ['notes:/data'], tool: [] })) {
      const engineConfig = Buffer.from(JSON.stringify({ Image: 'box:1', HostConfig: { Binds } }))
      const spec = { annotations: { name }, task: { container: { image: 'box:1' } }, engineConfig }
      await s.call(ROOT, 'createContainer', { spec })
    }
    await s.run(20 * SECOND)
    await s.setAvailability('n2', NodeAvailability.ACTIVE)
    new DataWorld(s.w)
    serveEngine(s.w, 'n1', () => ({ json: null }))
    await s.call(ROOT, 'drainNode', { id: 'n1', moveData: true })
    await s.run(60 * SECOND, 500)
    const tasks = s.w.store.view(tx => tx.list('task')).filter(isDesired)
    return ['wiki', 'tool', 'shop_a0'].map(
      name => tasks.find(task => task.serviceName === name)?.nodeId,
    )
  }
  t.same(await placesWith('kv:1'), ['n2', 'n1', 'n2'], 'control: a container follows its volume')
  t.same(await placesWith('slow:1'), ['n2', 'n1', 'n1'], 'it does not wait for the member')
})

t.test("backups that wait for their groups do not delay another stack's backup", async t => {
  const delayWith = async (image: string): Promise<number> => {
    const s = await aLeader(t, ['n1', 'n2'])
    await s.call(ROOT, 'createBackupTarget', { name: 'nas', repository: '/nas', stacks: ['*'] })
    await s.deploy(ROOT, 'bank', BANK)
    await s.deploy(s.bob, 'shop', groups(8, image))
    await s.run(20 * SECOND, 2 * SECOND)
    const disks = new DataWorld(s.w)
    for (let i = 0; i < 8; i++) {
      const settings = { repository: 'nas', stop: true }
      await s.call(s.bob, 'backupVolume', { id: `shop_v${i}`, settings })
    }
    await s.run(2 * SECOND)
    await s.call(ROOT, 'backupVolume', { id: 'bank_data', settings: { repository: 'nas' } })
    let seconds = 0
    for (; seconds < 900 && !disks.backupOrders.flat().includes('bank_data'); seconds += 10)
      await s.run(10 * SECOND, 5 * SECOND)
    return seconds
  }
  t.ok((await delayWith('kv:1')) <= 60, 'control: it starts within a minute')
  const seconds = await delayWith('slow:1')
  t.ok(seconds <= 60, `it starts within a minute (took ${seconds} s)`)
})

t.test('a backup fails if its group cannot spare the member for five minutes', async t => {
  const s = await aLeader(t, ['n1', 'n2'])
  await s.call(ROOT, 'createBackupTarget', { name: 'nas', repository: '/nas', stacks: ['*'] })
  await s.deploy(s.bob, 'shop', groups(1, 'slow:1'))
  await s.run(20 * SECOND, 2 * SECOND)
  new DataWorld(s.w)
  const before = s.running('shop_a0').map(({ id }) => id)
  await s.call(s.bob, 'backupVolume', {
    id: 'shop_v0',
    settings: { repository: 'nas', stop: true },
  })
  const backup = () => JSON.stringify(s.w.store.view(tx => tx.resolve('volume', 'shop_v0').backup))
  await s.run(4 * MINUTE, 30 * SECOND)
  t.notMatch(backup(), /timed out/)
  await s.run(2 * MINUTE, 30 * SECOND)
  t.match(backup(), /timed out waiting for shop_b0/)
  t.same(
    s.running('shop_a0').map(({ id }) => id),
    before,
  )
})
