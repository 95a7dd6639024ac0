// Goal: a plan rejects a second writer after a rename, and warns if tasks lose access to data.
// Method: call the Control handlers on an in-memory store.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, type ServiceSpec, TaskState, v1 } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { aSpec, aTask, bench, caller } from '../../api/fixture.ts'

function writer(
  name: string,
  source: string,
  { image = 'db:1', target = '/data', replicas = 1, readOnly = false, mount = {} } = {},
) {
  const kind = source.startsWith('/')
    ? { type: MountType.BIND }
    : { type: MountType.VOLUME, volumeLabels: { [STACK_LABEL]: 'shop' } }
  const mounts = [{ ...kind, source, target, readOnly, ...mount }]
  return aSpec(name, { task: { container: { image, mounts } }, replicated: { replicas } })
}

async function deployed(source: string) {
  const { control, store } = await bench()
  const deploy = (services: readonly ServiceSpec[], prune = false) =>
    control.deployStack(make(v1.DeployStackRequest, { name: 'shop', services, prune }), caller)
  const serviceId = (await deploy([writer('db', source)])).services?.[0]?.id ?? ''
  await store.update(tx => {
    const copies = [{ nodeId: 'h7', owner: 'db.1' }]
    tx.create('node', make(v1.Node, { id: 'h7' }))
    tx.create('volume', make(v1.Volume, { id: 'v', spec: { annotations: { name: 'pg' } }, copies }))
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING })
    tx.create('task', aTask('t1', { serviceId, nodeId: 'h7', status }))
  })
  return { control, store, deploy }
}

for (const source of ['pg', '/srv/pg'])
  t.test(`renaming a service that writes to ${source} requires --prune`, async t => {
    const { store, deploy } = await deployed(source)
    await t.rejects(deploy([writer('postgres', source)]), {
      code: 'FailedPrecondition',
      message: /also written by service db.*--prune/,
    })
    await deploy([writer('postgres', source)], true)
    t.equal(
      store.view(tx => tx.get('task', 't1')?.desiredState),
      TaskState.RUNNING,
    )
    await deploy([writer('other', '/elsewhere'), writer('postgres', source)], true)
    await deploy([writer('other', source)], true)
    const [db, other] = store.view(tx => ['db', 'other'].map(name => tx.resolve('service', name)))
    t.ok(other?.predecessors.some(({ serviceId }) => serviceId === db?.id))
  })

t.test('services may share data on purpose', async t => {
  const { deploy } = await deployed('pg')
  await t.resolves(deploy([writer('db', 'pg'), writer('twin', 'pg')]))
  const { warnings } = await deploy([writer('dump', 'pg', { image: 'dump:1', target: '/in' })])
  t.match(warnings, [/pg is also written by service/])
  const socket = await deployed('/var/run/docker.sock')
  await t.resolves(socket.deploy([writer('other', '/var/run/docker.sock')]))
})

t.test('a changed mount warns about the data that is left behind', async t => {
  const { deploy } = await deployed('pg')
  t.same((await deploy([writer('db', 'pg', { image: 'db:2' })])).warnings, [])
  t.match((await deploy([writer('db', 'pg2')])).warnings, [/volume pg .* left behind on h7/])
})

t.test('a volume that is only read is left behind by its last reader', async t => {
  const { deploy } = await deployed('pg')
  const reader = (name: string, source: string) => writer(name, source, { readOnly: true })
  await deploy([reader('db', 'pg'), reader('web', 'pg')])
  t.same((await deploy([reader('db', 'pg2'), reader('web', 'pg')])).warnings, [])
  t.match((await deploy([reader('db', 'pg2'), reader('web', 'pg2')])).warnings, [
    /web: volume pg .* left behind on h7/,
  ])
})

t.test('scaling warns about empty copies', async t => {
  const { control, deploy } = await deployed('pg')
  const member = (replicas: number) =>
    writer('db', 'pg', { replicas, image: 'patroni:4', mount: { volumeShared: false } })
  await deploy([member(1)])
  t.match((await deploy([member(2)])).warnings, [/an empty copy/])
  const spec = member(3)
  const scaled = await control.updateService(
    { id: 'db', specVersion: 0, rollback: false, spec },
    caller,
  )
  t.match(scaled.dataWarnings, [/an empty copy/])
})

t.test('a rename gives each copy to the same slot, even that of a slot without a task', async t => {
  const { store, deploy } = await deployed('pg')
  await store.update(tx => {
    const volume = tx.resolve('volume', 'pg')
    const copies = [...volume.copies, make(v1.VolumeCopy, { nodeId: 'h8', owner: 'db.2' })]
    tx.update('volume', { ...volume, copies })
    tx.update('task', { ...tx.resolve('task', 't1'), slot: 1 })
  })
  await deploy([writer('postgres', 'pg', { replicas: 2 })], true)
  const { copies } = store.view(tx => tx.resolve('volume', 'pg'))
  const nodesOf = (name: string) =>
    [1, 2].map(slot => copies.find(({ owner }) => owner === `${name}.${slot}`)?.nodeId)
  t.same(nodesOf('postgres'), nodesOf('db'))
})

t.test('a group that loses its majority causes a warning', async t => {
  const { control, deploy } = await deployed('pg')
  const scale = async (name: string, replicas: number) => {
    const spec = writer(name, `${name}-data`, { replicas })
    const request = { id: name, specVersion: 0, rollback: false, spec }
    return (await control.updateService(request, caller)).dataWarnings?.join()
  }
  await scale('db', 5)
  t.equal(await scale('db', 3), '')
  t.match(await scale('db', 1), 'group db keeps 1 of its 3 members')
  const members = (...counts: number[]) =>
    counts.map((replicas, at) => writer(`m${at}`, `m${at}-data`, { replicas, image: 'etcd:3' }))
  const warnings = async (...counts: number[]) =>
    (await deploy(members(...counts))).warnings?.join()
  await warnings(1, 1, 1)
  t.equal(await warnings(1, 1, 0), '')
  t.match(await warnings(1, 0, 0), 'group etcd keeps 1 of its 3 members')
  t.equal(await warnings(0, 0, 0), '')
})

t.test('a SQL server gets no second, empty replica, whatever its image is called', async t => {
  const { control, store, deploy } = await deployed('pg')
  await store.update(tx => tx.create('node', make(v1.Node, { id: 'h8' })))
  const db = (image: string, replicas: number) =>
    writer('db', 'pg', { image, replicas, target: '/var/lib/postgresql/data' })
  await deploy([db('postgres:17', 1)])
  const rejection = { code: 'FailedPrecondition', message: /separate, empty database/ }
  const spec = db('postgres:17', 2)
  await t.rejects(deploy([spec]), rejection)
  await t.rejects(
    control.updateService({ id: 'db', specVersion: 0, rollback: false, spec }, caller),
    rejection,
  )
  await t.rejects(deploy([db('patroni:4', 2)]), rejection)
})

for (const prune of [true, false])
  t.test(`renaming a service together with its volume warns (prune: ${prune})`, async t => {
    const { deploy } = await deployed('pg')
    const { warnings } = await deploy([writer('postgres', 'pg2')], prune)
    t.match(warnings?.join(), /postgres: \/data starts empty.* volume pg of service db/)
  })

t.test("a database's volume moves to another target only on purpose", async t => {
  const { deploy } = await deployed('pg')
  const db = (image: string, ...targets: string[]) => {
    const mounts = targets.map(target => ({ type: MountType.VOLUME, source: 'pg', target }))
    return deploy([aSpec('db', { task: { container: { image, mounts } } })])
  }
  await db('redis:7', '/data')
  await t.rejects(db('redis:7', '/dta'), { message: /at \/dta instead of \/data.*--force/ })
  await db('redis:7', '/data', '/dta')
  await t.resolves(db('redis:7', '/dta'), 'after it was mounted at both')
  await t.resolves(db('redis:7', '/data'), 'correcting a typo')
  await db('mariadb:11', '/var/lib/mysql')
  await t.rejects(db('mariadb:11', '/var/lib/msyql'), { code: 'FailedPrecondition' })
  await t.resolves(db('mariadb:12', '/var/lib/mariadb'), 'a new image may use another directory')
})
