// Goal: a relative path that is deployed on a node is a volume that can be backed up, moved and
// failed over. The user's directory is never removed, and never mounted again once it is outdated.
// Method: run the leader's loops in virtual time, with three nodes that each have their own disk.
import t from 'tap'
import { rollBackStack } from '../../../../manager/api/stack/deploy.ts'
import { failoverVolume, setVolumeFailover } from '../../../../manager/api/volume/failover.ts'
import { listVolumes, removeVolume } from '../../../../manager/api/volume/volume.ts'
import { rolledBack } from '../../../../manager/workloads/admission/revision.ts'
import { pathVolumeName } from '../../../../manager/workloads/stack/paths/known-locations.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, StackChange, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { SECOND } from '../../world.ts'
import { planOf, service } from './path-world.ts'
import { aDirectoryWorld, DB, type DirectoryWorld, LOCAL, VOLUME } from './directory-world.ts'

const POLICY = { afterMs: 0, maxAgeMs: 0 }
const names = (p: DirectoryWorld) => p.world.store.view(tx => tx.list('volume').map(nameOf))

t.test('the directory is listed and backed up, and stays mounted', async t => {
  const p = await aDirectoryWorld(t)
  t.match(await listVolumes(p.deps, {}), {
    volumes: [{ owner: 'shop', directory: { path: '/app/data', nodeId: 'n2' } }],
    users: [{ services: ['shop_db'] }],
  })
  await p.backUp(VOLUME, { stop: true })
  await p.settle()
  t.match(
    p.orders.flatMap(order => order.backup ?? []),
    [{ directory: '/app/data' }],
  )
  t.same([p.mounted('db'), p.tasks('db')[0]?.volumes], [['n2 /app/data'], []])
  await p.deploy(DB + service('web', ['./data/www:/www']), { on: 'n2' })
  t.same([p.having('/app/data/www'), names(p)], [['n2'], [VOLUME]])
})

t.test('adopting a directory restarts nothing, and earlier revisions follow a move', async t => {
  const p = await aDirectoryWorld(t, '')
  const loop = p.world.loop('directories')
  await loop.stop()
  const second = service('db', ['./data:/data'], 'environment: [A=b]')
  for (const text of [DB, second]) await p.deploy(text, { on: 'n2' })
  await p.settle()
  const versions = () => p.tasks('db').map(({ id, specVersion }) => [id, specVersion])
  const before = versions()
  t.same(names(p), [])
  loop.start()
  await p.settle()
  t.equal((await p.deploy(second, { on: 'n2' })).revision, 0)
  t.same([names(p), versions()], [[VOLUME], before])
  await p.move('n3')
  const previous = p.world.store.view(tx =>
    rolledBack(tx, tx.resolve('service', 'shop_db'), {}, { nowMs: 0, message: '' }),
  )
  t.equal(previous?.spec?.task?.container?.mounts[0]?.bindVolume, VOLUME)
  const request = make(v1.RollBackStackRequest, { name: 'shop', revision: 1 })
  await p.during(rollBackStack(p.deps, request, LOCAL))
  await p.settle()
  t.same([p.mounted('db'), p.tasks('db')[0]?.spec?.container?.env], [[`n3 ${VOLUME}`], []])
})

t.test('the old directory is neither removed nor mounted after a move', async t => {
  const p = await aDirectoryWorld(t)
  await p.move('n3')
  t.same(p.mounted('db'), [`n3 ${VOLUME}`])
  const onSource = p.orders.filter(({ nodeId }) => nodeId === 'n2')
  t.same(
    [...new Set(onSource.map(({ offer, remove }) => offer?.directory ?? remove?.kind))],
    ['/app/data', v1.VolumeLeftover.Kind.WORKSPACE],
  )
  t.match(JSON.stringify(p.world.store.events), '/app/data remains on n2 and is no longer used')
  for (const from of [{}, { on: 'n2' }]) {
    const plan = await p.deploy(DB, from)
    t.same(planOf(plan), [`./data: volume ${VOLUME} on n3`])
    t.ok(plan.steps.every(({ change }) => change === StackChange.KEEP))
  }
  await p.remove()
  await p.deploy(DB, { on: 'n2' })
  t.same([p.mounted('db'), p.having('/app/data')], [[`n3 ${VOLUME}`], ['n2']])
  await p.move('n2')
  t.same(p.mounted('db'), [`n2 ${VOLUME}`])
  const removal = { id: VOLUME, force: true, nodeId: '' }
  await t.rejects(removeVolume(p.deps, removal), /shop_db/)
  await p.remove()
  await removeVolume(p.deps, removal)
  await p.deploy(DB)
  t.equal(p.tasks('db')[0]?.spec?.container?.mounts[0]?.type, MountType.VOLUME)
})

t.test('nested paths and single files move with the task', async t => {
  const web = service('web', ['./data/www:/www', './app.conf:/app.conf'])
  const p = await aDirectoryWorld(t, DB + web, {
    'n2 /app/app.conf': 'file',
    'n2 /app/data/www': 'directory',
    'n2 /app/data': 'directory',
  })
  await p.move('n1')
  t.same(p.mounted('web').toSorted(), [
    `n1 ${pathVolumeName('shop', './app.conf')} app.conf`,
    `n1 ${VOLUME} www`,
  ])
})

t.test('a failed restore mounts the directory again, and a good one does not', async t => {
  const p = await aDirectoryWorld(t)
  p.disks.data.set('n2', 1)
  await p.backUp(VOLUME)
  const [first] = p.tasks('db')
  p.disks.onStep = () => {
    p.disks.refusals.clear()
    if (p.orders.at(-1)?.restore?.step === v1.RestoreOrder.Step.SWAP)
      p.disks.refusals.set('n2', new StatusError('Internal', 'disk error'))
  }
  await p.restore()
  await p.settle()
  t.not(p.tasks('db')[0]?.id, first?.id)
  t.same([p.volume().lastMove?.error, p.mounted('db')], ['disk error', ['n2 /app/data']])
  p.disks.onStep = () => undefined
  await p.restore()
  await p.settle()
  t.same(p.mounted('db'), [`n2 ${VOLUME}`])
})

t.test('the directory is leased, and fails over to an engine volume', async t => {
  const p = await aDirectoryWorld(t)
  await p.backUp(VOLUME, { everyMs: 600 * SECOND })
  await setVolumeFailover(p.deps, { id: VOLUME, policy: POLICY }, LOCAL)
  await p.world.run(SECOND)
  t.match(
    p.world.store.view(tx => tx.get('node', 'n2')?.volumeLeases),
    [{ volume: VOLUME, directory: '/app/data' }],
  )
  await p.lose('n2')
  await failoverVolume(p.deps, { id: VOLUME, toNode: 'n3', force: true })
  await p.settle()
  t.same(p.mounted('db'), [`n3 ${VOLUME}`])
  t.same(
    p.volume().leftovers.map(({ nodeId, kind }) => [nodeId, kind]),
    [['n2', v1.VolumeLeftover.Kind.WORKSPACE]],
    'n2 removes nothing when it returns',
  )
})

t.test('rejects what would leave a task without the current data', async t => {
  const p = await aDirectoryWorld(t)
  const byName = `${DB}${service('web', [`${VOLUME}:/d`])}volumes: { ${VOLUME}: { external: true } }`
  await t.rejects(p.deploy(byName), /is in the host path \/app\/data/)
  await p.deploy(DB + service('scan', ['/app/data:/d:ro'], 'deploy: { mode: global }'), {
    directory: '/laptop',
  })
  await t.rejects(p.move('n3'), /shop_scan\S* mounts \/app\/data as a host path/)
})

t.test('a network share gets no volume, and a read-only path stays bound', async t => {
  const text = DB + service('web', ['./site:/site:ro'])
  const p = await aDirectoryWorld(t, text, {
    'n2 /app/data': 'network',
    'n2 /app/site': 'directory',
  })
  await p.deploy(text, { directory: '/laptop', files: { '/laptop/site': 'directory' } })
  t.same([names(p), p.mounted('web')], [['shop_path-site'], ['n2 /app/site']])
})

t.test('an absolute path can be backed up, but is never moved or replaced', async t => {
  const p = await aDirectoryWorld(t, '', {
    'n1 /opt/shop': 'directory',
    'n3 /opt/shop': 'directory',
  })
  await t.rejects(p.backUp('/opt/none'), { code: 'NotFound' })
  await t.rejects(p.backUp('/proc'), /system path/)
  await t.rejects(p.backUp('/opt/shop'), /n1, n3\); choose one with --node/)
  await t.rejects(p.backUp('/opt/shop', { stop: true }, 'n3'), /use --pause/)
  await t.rejects(p.backUp('/opt/shop', { repository: '/opt/shop/b' }, 'n3'), /is inside/)
  t.same(names(p), [])
  const { id } = await p.backUp('/opt/shop/', {}, 'n3')
  t.equal((await p.backUp('/opt/shop', { everyMs: 600 * SECOND })).id, id)
  t.match(p.orders.at(-1), {
    nodeId: 'n3',
    backup: { directory: '/opt/shop' },
  })
  await t.rejects(p.move('n2', id), /never moves or replaces/)
  await t.rejects(p.restore(id), /--as NAME/)
  await t.rejects(setVolumeFailover(p.deps, { id, policy: POLICY }, LOCAL), /cannot fail over/)
})

t.test('a directory that the user replaces with a file moves as a file', async t => {
  const p = await aDirectoryWorld(t)
  p.disk.set('n2 /app/data', 'file')
  await p.deploy(DB, { on: 'n2' })
  await p.move('n3')
  t.same(p.mounted('db'), [`n3 ${VOLUME} data`])
})

t.test('a clone on another node does not replace missing data that has backups', async t => {
  const p = await aDirectoryWorld(t, DB, { 'n3 /srv/data': 'directory' })
  await p.backUp(VOLUME)
  p.disk.delete('n2 /app/data')
  await p.deploy(DB, { on: 'n3', directory: '/srv' })
  t.match(p.volume().directory, { path: '/app/data', nodeId: 'n2' })
})
