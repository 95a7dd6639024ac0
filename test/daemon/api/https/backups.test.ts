// Goal: a role limited to one stack can back up to and restore from a backup target. It cannot
// choose a repository or secret, access another stack's backups, or run a command with host access.
// Method: call an in-memory manager with tokens, and inspect the instructions that nodes would
// receive.
import t, { type Test } from 'tap'
import { backupOrder } from '../../../../manager/data/volumes/backup/order.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, NodeState, TaskState, v1, type Volume } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { aSpec, aTask } from '../../../manager/api/fixture.ts'
import { startHttpsApi, ROOT } from './fixture.ts'

const DENIED = { code: 'PermissionDenied' }
const INVALID = { code: 'InvalidArgument' }
const inStack = (name: string, stack: string) => ({ name, labels: { [STACK_LABEL]: stack } })

async function setUp(t: Test) {
  const { store, control, call, roleOf, tokenOf } = await startHttpsApi(t)
  const userOf = async (name: string, permissions: string[], stack: string, ...roles: string[]) => {
    await roleOf(name, ['view', 'logs', 'deploy', ...permissions], [stack])
    const token = await tokenOf(name, name, ...roles)
    const request = (method: string, body: object) => call(token, 'Control', method, body)
    return {
      request,
      backup: (settings: object, id = 'shop_data') =>
        request('backupVolume', { id, settings: { repository: 'nightly', ...settings } }),
      restore: (body: object) =>
        request('restoreVolume', { id: 'shop_data', name: 'shop_copy', node: 'm1', ...body }),
    }
  }
  const addSecret = (name: string, stack = name) => {
    const data = Buffer.from('RESTIC_PASSWORD=hunter2')
    const spec = make(v1.SecretSpec, { annotations: inStack(name, stack), data })
    return control.createSecret({ spec }, ROOT)
  }
  const addTarget = (changes: object = {}) => {
    const target = { name: 'nightly', repository: '/b', secret: 'restic', stacks: ['shop*', 'crm'] }
    return control.createBackupTarget({ ...target, ...changes }, ROOT)
  }
  const volumeOf = (name: string): Volume => store.view(tx => tx.resolve('volume', name))
  const addVolume = async (name: string, stack: string): Promise<void> => {
    const spec = make(v1.VolumeSpec, { annotations: inStack(name, stack) })
    await control.createVolume({ spec }, ROOT)
    const copies = [make(v1.VolumeCopy, { nodeId: 'm1' })]
    await store.update(tx => tx.update('volume', { ...volumeOf(name), copies }))
  }
  /** Adds a running container that mounts shop_data. The container's ID is its service's name. */
  const addContainer = async (name: string, stack: string, privileged = false): Promise<void> => {
    const mounts = [{ type: MountType.VOLUME, source: 'shop_data', target: '/data' }]
    const task = { container: { image: 'db:1', mounts, privileged } }
    const spec = aSpec(name, { annotations: inStack(name, stack), task })
    const { service } = await control.createService({ spec }, ROOT)
    const status = make(v1.TaskStatus, {
      state: TaskState.RUNNING,
      container: { containerId: name },
    })
    const fields = { serviceId: service?.id ?? '', nodeId: 'm1', spec: spec.task, status }
    await store.update(tx => tx.create('task', aTask(name, fields)))
  }
  const order = (name = 'shop_data') => store.view(tx => backupOrder(tx, volumeOf(name), 'm1'))
  await addSecret('restic')
  await addTarget()
  await addVolume('shop_data', 'shop')
  const shop = await userOf('shop', ['exec'], 'shop')
  const add = { addSecret, addTarget, addVolume, addContainer }
  return { store, control, userOf, shop, volumeOf, order, ...add }
}

t.test('a role uses a target without seeing its repository or credentials', async t => {
  const { shop, order } = await setUp(t)
  const response = await shop.backup({ everyMs: 3_600_000, keep: 3, pause: true })
  t.match(order().backup, { repository: '/b/_stacks/shop/shop_data', keep: 3, pause: true })
  t.same(order().environment, { RESTIC_PASSWORD: 'hunter2' })
  const seen = [response, await shop.request('getCluster', {}), await shop.restore({})]
  t.notMatch(JSON.stringify(seen), /hunter2|"\/b\b|"crm"/)
  for (const method of ['createBackupTarget', 'listBackupTargets', 'removeBackupTarget'])
    await t.rejects(shop.request(method, {}), DENIED, method)
})

t.test('choosing a repository or secret requires the "host" permission', async t => {
  const { shop, userOf, order } = await setUp(t)
  for (const repository of ['/b', ' /b', 's3://b', 'rclone:b', '../b']) {
    await t.rejects(shop.backup({ repository }), { ...DENIED, message: /host/ }, repository)
    await t.rejects(shop.restore({ repository }), { ...DENIED, message: /host/ }, repository)
  }
  await t.rejects(shop.backup({ secret: 'restic' }), INVALID)
  await t.rejects(shop.restore({ repository: 'nightly/shop', secret: 'restic' }), INVALID)
  const admin = await userOf('root', ['host'], '*')
  await admin.backup({ repository: '/old', secret: 'restic' })
  t.equal(order().backup?.repository, '/old/shop_data')
  await t.rejects(
    shop.restore({}),
    DENIED,
    'that repository may contain backups of previous owners',
  )
  await t.resolves(admin.restore({}))
})

t.test('each destination requires its own permissions', async t => {
  const { shop, userOf } = await setUp(t)
  const [admin, crm] = [await userOf('root', ['host'], '*'), await userOf('crm', [], 'crm')]
  const [id, repository] = ['shop_data', 'rest:https://far']
  const update = { fields: ['repository', 'everyMs', 'secret'], severalDestinations: true }
  const add = {
    id,
    update,
    settings: { repository: 'rest:https://me:private@far', everyMs: 600_000, secret: 'restic' },
  }
  await shop.backup({ everyMs: 60_000 })
  await t.rejects(shop.request('backupVolume', add), DENIED)
  await admin.request('backupVolume', add)
  t.notMatch(JSON.stringify(await shop.request('listVolumes', {})), /private/)
  await t.rejects(shop.restore({ repository }), DENIED)
  await t.resolves(shop.restore({ repository: 'nightly' }))
  await t.rejects(crm.request('listVolumeBackups', { id, repository }), DENIED)
  await t.rejects(crm.request('removeBackupDestination', { id, destination: repository }), {
    code: 'NotFound',
  })
})

t.test('a role restores only its own volumes in place', async t => {
  const { store, shop, userOf, volumeOf } = await setUp(t)
  await store.update(tx => {
    const status = make(v1.NodeStatus, { state: NodeState.NODE_READY })
    tx.update('node', { ...tx.resolve('node', 'm1'), status })
  })
  await shop.backup({})
  const crm = await userOf('crm', [], 'crm')
  await t.rejects(crm.restore({ name: '' }), { code: 'NotFound' })
  await t.rejects(crm.restore({ name: '', repository: 'nightly/crm' }), {
    code: 'NotFound',
    message: /shop_data/,
  })
  for (const repository of ['nightly/crm', '/b']) {
    await t.rejects(shop.restore({ name: '', repository }), DENIED)
    await t.rejects(shop.request('listVolumeBackups', { id: 'shop_data', repository }), DENIED)
  }
  await t.rejects(shop.restore({ name: '', repository: 'cluster' }), { code: 'NotFound' })
  t.equal(volumeOf('shop_data').move, null)
  await shop.restore({ name: '' })
  t.match(volumeOf('shop_data').move, { fromNodeId: 'm1', restore: { repository: 'nightly/shop' } })
})

t.test('a copy requires the permissions for both volumes', async t => {
  const { store, shop, userOf, addVolume, volumeOf } = await setUp(t)
  await store.update(tx => {
    const status = make(v1.NodeStatus, { state: NodeState.NODE_READY })
    tx.update('node', { ...tx.resolve('node', 'm1'), status })
  })
  await shop.backup({})
  await addVolume('shop-staging_data', 'shop-staging')
  const copy = { name: 'shop-staging_data', replace: true }
  const staging = await userOf('staging', [], 'shop-staging')
  for (const user of [shop, staging]) await t.rejects(user.restore(copy), { code: 'NotFound' })
  await t.rejects(staging.restore({ ...copy, repository: 'nightly/shop' }), DENIED)
  for (const stack of ['shop', 'shop-staging'])
    await t.rejects((await userOf(`viewing-${stack}`, [], stack, 'viewer')).restore(copy), DENIED)
  const both = await userOf('both', [], 'shop*')
  await t.rejects(both.restore({ ...copy, repository: '/b' }), DENIED)
  await both.restore(copy)
  t.has(volumeOf(copy.name).move?.restore, { repository: 'nightly/shop', volume: 'shop_data' })
  t.equal(volumeOf('shop_data').move, null)
})

t.test('the backups of another stack are inaccessible', async t => {
  const { shop, userOf, control, addVolume, order, volumeOf } = await setUp(t)
  await shop.backup({})
  const [crm, wide] = [await userOf('crm', [], 'crm'), await userOf('wide', [], 'shop*')]
  await t.rejects(crm.backup({}), { code: 'NotFound' })
  await t.rejects(crm.request('listVolumeBackups', { id: 'shop_data' }), { code: 'NotFound' })
  for (const id of ['shop_data', volumeOf('shop_data').id])
    await t.rejects(crm.restore({ id, name: 'crm_copy' }), { code: 'NotFound' })
  await t.rejects(crm.restore({ name: 'crm_copy', repository: 'nightly/shop' }), DENIED)
  await t.rejects(shop.backup({ repository: 'nightly/crm' }), INVALID)
  await t.rejects(wide.restore({ repository: 'nightly/shop/../crm' }), INVALID)
  await t.rejects(shop.restore({ repository: 'nightly/shop', id: '../crm/crm_data' }), INVALID)
  await t.rejects(shop.restore({ snapshot: '--repo=/b/_stacks/crm/crm_data' }), INVALID)

  await control.removeVolume({ id: 'shop_data', force: false, nodeId: '' }, ROOT)
  await addVolume('shop_data', 'crm')
  await crm.backup({ keep: 1 })
  t.equal(
    order().backup?.repository,
    '/b/_stacks/crm/shop_data',
    'a reused volume name gets a separate repository',
  )
})

t.test('only the listed stacks can use a backup target, and only while it exists', async t => {
  const { shop, userOf, control, addVolume, addTarget, order } = await setUp(t)
  await addVolume('blog_data', 'blog')
  const blog = await userOf('blog', [], 'blog')
  await t.rejects(blog.backup({}, 'blog_data'), {
    message: /backup target nightly not found.*none/,
  })
  await shop.backup({})
  await t.rejects(control.removeSecret({ id: 'restic' }, ROOT), { message: /target nightly/ })
  await control.removeBackupTarget({ name: 'nightly' }, ROOT)
  await addTarget({ stacks: ['crm'] })
  t.throws(order, { code: 'NotFound' })
  await control.removeBackupTarget({ name: 'nightly' }, ROOT)
  await addTarget({ repository: '/c' })
  t.equal(order().backup?.repository, '/c/_stacks/shop/shop_data')
})

t.test('a restored volume belongs to a stack of the caller', async t => {
  const { shop, control, volumeOf } = await setUp(t)
  await shop.backup({})
  await t.rejects(shop.restore({ name: 'crm_data' }), DENIED)
  await t.rejects(shop.restore({ name: 'crm_data', stack: 'shop' }), DENIED)
  await t.rejects(shop.restore({ stack: 'crm' }), DENIED)
  await shop.restore({})
  await control.removeVolume({ id: 'shop_data', force: false, nodeId: '' }, ROOT)
  await shop.restore({ name: 'shop_data', repository: 'nightly/shop' })
  for (const name of ['shop_copy', 'shop_data'])
    t.same(volumeOf(name).spec?.annotations, inStack(name, 'shop'))
})

t.test('--before requires "exec", and also "host" for a container with host access', async t => {
  const { shop, userOf, addContainer, order } = await setUp(t)
  const before = { before: 'pg_dump', confined: false }
  const deployer = await userOf('no-exec', [], 'shop')
  await t.rejects(deployer.backup(before), { ...DENIED, message: /exec/ })
  await shop.backup(before)
  await addContainer('shop_agent', 'shop', true)
  await addContainer('crm_reader', 'crm')
  t.throws(order, { message: /"host" permission/ })
  await addContainer('shop_db', 'shop')
  await shop.request('backupVolume', { id: 'shop_data' })
  t.same([order().backup?.confined, order().containerIds], [true, ['shop_db']])
  await (await userOf('root', ['exec', 'host'], 'shop')).backup(before)
  t.equal(order().backup?.confined, false)
})

t.test('invalid targets are rejected', async t => {
  const { addTarget, addSecret } = await setUp(t)
  await addSecret('shop_key', 'shop')
  await t.rejects(addTarget(), { code: 'AlreadyExists' })
  for (const changes of [
    { name: 'cluster' },
    { name: 'a/b' },
    { repository: 'relative' },
    { repository: 'rest:https://user:password@host/' },
    { stacks: [] },
    { stacks: ['a b'] },
    { secret: 'shop_key' },
  ])
    await t.rejects(addTarget({ name: 'other', ...changes }), INVALID, JSON.stringify(changes))
})

t.test('a role can store backups on other nodes, where they are tied to the volume ID', async t => {
  const { store, shop, userOf, volumeOf } = await setUp(t)
  const cluster = { repository: 'cluster' }
  await t.rejects(shop.backup(cluster), { code: 'FailedPrecondition', message: /no other node/ })
  const status = { state: NodeState.NODE_READY }
  const node = make(v1.Node, { id: 'w1', spec: {}, description: { logFormat: LOG_FORMAT }, status })
  await store.update(tx => tx.create('node', node))
  await t.rejects(shop.backup({ ...cluster, secret: 'restic' }), INVALID)
  const holders = [make(v1.BackupHolder, { nodeId: 'w1', snapshot: 'ab' })]
  await shop.backup({ ...cluster, holders })
  const volume = volumeOf('shop_data')
  t.same(volume.backup?.holders, [], 'a request cannot set the holders')
  const backup = make(v1.VolumeBackup, { ...volume.backup, holders })
  await store.update(tx => tx.update('volume', { ...volume, backup }))

  await shop.restore({ node: 'w1' })
  t.match(volumeOf('shop_copy').move?.restore, { volumeId: volume.id, holderId: 'w1' })
  const crm = await userOf('crm', [], 'crm')
  await t.rejects(crm.restore({ name: 'crm_copy' }), { code: 'NotFound' })
  await t.rejects(crm.restore({ name: 'crm_copy', ...cluster }), { code: 'NotFound' })
})

t.test("backing up a node's directory requires the host permission", async t => {
  const { store, shop, userOf, volumeOf, order } = await setUp(t)
  const directory = make(v1.VolumeDirectory, { path: '/srv/shop/data', nodeId: 'm1' })
  await store.update(tx => tx.update('volume', { ...volumeOf('shop_data'), directory }))
  for (const id of ['shop_data', directory.path])
    await t.rejects(shop.backup({}, id), { ...DENIED, message: /host/ }, id)
  await (await userOf('root', ['host'], '*')).backup({}, directory.path)
  t.equal(order().directory, directory.path)
})

t.test('a role backs up and restores only its own stack, and only with a target', async t => {
  const { shop, userOf, store, control, volumeOf } = await setUp(t)
  const mounts = [{ type: MountType.VOLUME, source: 'shop_data', target: '/data' }]
  const services = [aSpec('shop_db', { task: { container: { image: 'db:1', mounts } } })]
  await control.deployStack(make(v1.DeployStackRequest, { name: 'shop', services }), ROOT)
  const anonymous = 'a'.repeat(64)
  const slots = [{ slot: 1, nodeId: 'm1', volumes: { '/wal': anonymous } }]
  await store.update(tx =>
    tx.update('service', {
      ...tx.resolve('service', 'shop_db'),
      keptVolumes: make(v1.KeptVolumes, { slots }),
    }),
  )
  const crm = await userOf('crm', [], 'crm')
  const bodyOf = (repository: string) => ({
    name: 'shop',
    repository,
    settings: { repository },
    update: { fields: ['repository'] },
  })
  for (const method of ['backupStack', 'listStackBackups', 'restoreStack']) {
    await t.rejects(crm.request(method, bodyOf('nightly')), { message: /denied|not found/ }, method)
    await t.rejects(shop.request(method, bodyOf('/b')), { ...DENIED, message: /host/ }, method)
    const foreign = method === 'backupStack' ? INVALID : DENIED
    await t.rejects(shop.request(method, bodyOf('nightly/crm')), foreign, method)
  }
  await shop.request('backupStack', bodyOf('nightly'))
  t.equal(volumeOf(anonymous).owner, 'shop')
  const { backup } = store.view(tx => backupOrder(tx, volumeOf(anonymous), 'm1'))
  t.match(backup, { repository: /^\/b\/_stacks\/shop\/shop_db\.1-wal-/, pause: true })
})
