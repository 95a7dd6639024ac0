// Goal: a name that a limited user chooses never stands in for another stack's task name or ID.
// Method: take each such name through the API, or plant it in the store as an earlier release
// allowed, and resolve it as each kind of caller.
import t, { type Test } from 'tap'
import { findSubject } from '../../../../cli/commands/cluster/why-subject.ts'
import type { Api } from '../../../../cli/connection.ts'
import type { ContainerClient } from '../../../../cli/container/client.ts'
import { findTarget } from '../../../../cli/container/target.ts'
import { resolveHistoryTargets } from '../../../../manager/nodes/logbroker/named-targets.ts'
import { resolveTargets } from '../../../../manager/nodes/logbroker/targets.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { ROOT } from './fixture.ts'
import { startTeams } from './teams.ts'

const TASK = 'db0123456789taskofcrm0001'
const THEIRS = `cafe${'1'.repeat(60)}`
const OURS = '2'.repeat(64)
const DENIED = { code: 'PermissionDenied', message: /choose another name/ }
const AMBIGUOUS = { code: 'InvalidArgument', message: /is ambiguous/ }
const GENERATED = [
  'crm_web',
  'crm_web.1',
  'CRM_Web.1',
  'crm_web.7',
  'crm_web.m1',
  'crm_web.h1.example',
  `crm_web.1.${TASK}`,
  `crm_web.1.${TASK.slice(0, 12)}`,
  TASK,
  TASK.slice(0, 12),
  THEIRS.slice(0, 12),
  THEIRS.slice(0, 20).toUpperCase(),
]

const running = (containerId: string) =>
  make(v1.TaskStatus, { state: TaskState.RUNNING, container: { containerId } })

async function start(t: Test, engine: (line: string) => unknown = () => undefined) {
  const teams = await startTeams(t, line =>
    /^GET \/images\/|\/(?:changes|exec)$/.test(line) ? { Id: line } : engine(line),
  )
  const { store, admin, shop, ask } = teams
  const run = (name: string, user = shop) => {
    const task = { container: { image: 'web:1' } }
    const spec = { annotations: { name }, task, engineConfig: Buffer.from('{}') }
    return user.call('createContainer', { spec })
  }
  await run('box')
  const box = store.view(tx => tx.resolve('container', 'box'))
  await store.update(tx => {
    tx.update('task', { ...tx.resolve('task', box.taskId), nodeId: 'm1', status: running(OURS) })
    const description = make(v1.NodeDescription, { hostname: 'h1.example' })
    tx.update('node', { ...tx.resolve('node', 'm1'), description })
  })
  const control = new Proxy(
    {},
    { get: (_, method: string) => (body: object) => admin.call(method, body) },
  )
  return {
    ...teams,
    cli: { control } as Api,
    run,
    box,
    rename: (name: string) => shop.call('updateContainer', { id: box.id, name }),
    reach: async (name: string, { token } = admin) =>
      (await ask(`GET /containers/${name}/changes`, { token })).text,
    deployCrm: async () => {
      await admin.save('crm', 'crm_web')
      const { id: serviceId } = teams.service('crm_web')
      const task = { id: TASK, serviceId, serviceName: 'crm_web', slot: 1, nodeId: 'm1' }
      await store.update(tx =>
        tx.create('task', make(v1.Task, { ...task, status: running(THEIRS) })),
      )
    },
    /** Renames an object without admission. */
    plant: (kind: 'container' | 'service' | 'secret', id: string, name: string) =>
      store.update(tx => {
        const object = tx.resolve(kind, id)
        const spec = { ...object.spec, annotations: { labels: {}, name } }
        tx.update(kind, { ...object, spec } as never)
      }),
  }
}

t.test('a name that was taken before the service existed does not receive an exec', async t => {
  const { rename, deployCrm, ask, admin, shop, teamOf, reach } = await start(t)
  await rename('crm_web.1')
  await deployCrm()
  const exec = { token: admin.token, body: { Cmd: ['sh'] } }
  t.match(await ask('POST /containers/crm_web.1/exec', exec), { status: 400, text: /is ambiguous/ })
  t.match(await reach('crm_web.1', await teamOf('crm')), THEIRS, 'each team reaches its own')
  t.match(await reach('crm_web.1', shop), OURS)
  t.match(await reach(OURS), OURS, 'IDs still work')
  await rename('box')
  t.match(await reach('crm_web.1'), THEIRS)
})

t.test('the name stays ambiguous after the role that took it is removed', async t => {
  const { rename, deployCrm, store, reach } = await start(t)
  await rename('crm_web.1')
  await deployCrm()
  await store.update(tx => tx.delete('role', tx.resolve('role', 'shop').id))
  t.match(await reach('crm_web.1'), /is ambiguous/)
})

t.test("rejects another stack's generated names and IDs", async t => {
  const { run, rename, deployCrm, shop, service } = await start(t)
  await deployCrm()
  for (const name of [...GENERATED, THEIRS]) {
    await t.rejects(run(name), DENIED, `create ${name}`)
    await t.rejects(rename(name), DENIED, `rename to ${name}`)
  }
  for (const id of [TASK, THEIRS, service('crm_web').id]) {
    await t.rejects(shop.save('shop', id.slice(0, 12)), DENIED)
    await t.rejects(shop.addSecret(id.slice(0, 12), 'x', 'shop'), DENIED)
  }
})

t.test('a stored container name is ambiguous wherever it is resolved', async t => {
  const { plant, box, deployCrm, reach, control, ask, admin, shop } = await start(t)
  await deployCrm()
  for (const name of GENERATED) {
    await plant('container', box.id, name)
    t.match(await reach(name.toLowerCase()), /is ambiguous/, name)
    await t.rejects(control.getContainer({ id: `m1/${name}` }, ROOT), AMBIGUOUS)
  }
  const name = THEIRS.slice(0, 12)
  await plant('container', box.id, name)
  for (const HostConfig of [
    ...['NetworkMode', 'PidMode', 'IpcMode'].map(key => ({ [key]: `container:${name}` })),
    { VolumesFrom: [`${name}:ro`] },
    { Links: [`${name}:db`] },
  ]) {
    const request = { token: admin.token, body: { Image: 'web:1', HostConfig } }
    t.match(await ask('POST /containers/create', request), { status: 400, text: /is ambiguous/ })
  }
  await t.resolves(shop.call('updateContainer', { id: name, restartPolicy: 'always' }))
})

t.test('a stored name of another kind does not hide a short ID', async t => {
  const { plant, deployCrm, admin, shop, store, service } = await start(t)
  await deployCrm()
  await admin.addSecret('crm_key', 'x', 'crm')
  await shop.addSecret('shop_key', 'x', 'shop')
  const { id } = store.view(tx => tx.resolve('secret', 'crm_key'))
  await plant('secret', 'shop_key', id.slice(0, 12))
  await t.rejects(admin.call('getSecret', { id: id.slice(0, 12) }), AMBIGUOUS)
  t.match(await admin.call('getSecret', { id }), { secret: { id } })

  await shop.save('shop', 'shop_web')
  const own = service('shop_web').id
  const logsOf = (target: string) => store.view(tx => resolveTargets(tx, [target]))
  await plant('service', own, TASK.slice(0, 12))
  t.throws(() => logsOf(TASK.slice(0, 12)), AMBIGUOUS)
  await plant('service', own, TASK)
  t.same([...logsOf(TASK).taskIds], [TASK])
})

t.test("a service without a stack prefix does not hide another stack's container", async t => {
  const { run, plant, deployCrm, admin, shop, service, cli } = await start(t)
  const target = (name: string) => findTarget(cli, {} as ContainerClient, name, 'any')
  await deployCrm()
  await run('redis', admin)
  await shop.save('shop', 'redis')
  const { id } = service('redis')
  for (const name of ['redis', TASK.slice(0, 12), THEIRS.slice(0, 12)]) {
    await plant('service', id, name)
    await t.rejects(target(name), /is ambiguous/, name)
    await t.rejects(findSubject(cli, name), /is ambiguous/, name)
  }
  for (const name of ['db', 'cafe', 'box']) {
    await plant('service', id, name)
    await t.rejects(target(name), /has no running container/, `${name} selects the service`)
  }
})

t.test('`why` and `logs` prefer a container name to the start of a task ID', async t => {
  const { rename, deployCrm, cli, box, store } = await start(t)
  await deployCrm()
  await rename('db')
  t.equal((await findSubject(cli, 'db')).task?.id, box.taskId)
  const request = make(v1.LogsRequest, { targets: ['db'], history: true })
  t.same(store.view(tx => resolveHistoryTargets(tx, request)).names, ['db'])
})

t.test('ordinary names keep working', async t => {
  const { rename, run, deployCrm, admin, shop, reach } = await start(t)
  await deployCrm()
  await admin.save('web', 'web')
  await shop.save('shop', 'shop_web')
  const names = ['db', 'cafe', 'web', 'web.example.com', 'my_app.1', 'shop_web.1', 'a'.repeat(12)]
  for (const name of names) {
    await rename(name)
    t.match(await reach(name), OURS, name)
  }
  await run('crm_web.1', admin)
  t.match(await admin.call('getContainer', { id: 'crm_web.1' }), {
    container: { owner: 'crm_web.1' },
  })
})

t.test('an ID prefix does not hide the name of a container created on an engine', async t => {
  const unmanaged = { Id: '3'.repeat(64), Name: '/cafe' }
  const { deployCrm, reach } = await start(t, line =>
    line === 'GET /containers/cafe/json' ? unmanaged : undefined,
  )
  await deployCrm()
  t.match(await reach('cafe'), unmanaged.Id)
  t.match(await reach('caf'), THEIRS)
})
