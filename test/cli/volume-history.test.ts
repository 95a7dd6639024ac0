// Goal: users can set retention rules and restore by time, and a restore waits for its tasks.
// Method: run CLI commands against the real control API. The test plays the part of the nodes.
import t, { type Test } from 'tap'
import { backupOrder } from '../../manager/data/volumes/backup/order.ts'
import { commitRestore } from '../../manager/data/volumes/restore/end.ts'
import { make } from '../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../proto/index.ts'
import { backupAt } from '../../cli/volume/backup-at.ts'
import { aNode, aSpec, aTask, caller } from '../manager/api/fixture.ts'
import { realControl } from './real-control.ts'
import { Exit } from '../../cli/failure.ts'

async function setUp(t: Test) {
  const real = await realControl(t)
  await real.store.update(tx => {
    for (const id of ['h1', 'h2'])
      tx.create('node', {
        ...aNode(id),
        description: make(v1.NodeDescription, { hostname: id }),
      })
    tx.create(
      'volume',
      make(v1.Volume, {
        id: 'v1',
        spec: { annotations: { name: 'data' } },
        copies: [{ nodeId: 'h1' }],
      }),
    )
  })
  const volume = () => real.store.view(tx => tx.resolve('volume', 'data'))
  const run = (line: string) => real.skein(...line.split(' '))
  const backUp = (flags: string) => run(`volume backup data -d ${flags}`)
  return { ...real, volume, run, backUp }
}

t.test('the --keep options replace the whole policy, and other options leave it', async t => {
  const { run, backUp, volume } = await setUp(t)
  const kept = async (flags: string): Promise<string> => {
    t.match(await backUp(flags), { code: 0 })
    return (await run('volume inspect data --format {{.Backup.Retention}}')).stdout.trim()
  }
  t.equal(await kept('--to cluster --every 1m'), 'last 10, all within 1h, 24 hourly, 10 daily')
  t.equal(
    await kept('--keep 3 --keep-within 1w --keep-yearly 2'),
    'last 3, all within 7d, 2 yearly',
  )
  t.equal(volume().backup?.keep, 0, 'a 0.3 agent deletes nothing')
  t.equal(await kept('--keep-daily 5'), '5 daily')
  t.equal(await kept('--pause'), '5 daily')
  await backUp('--keep 4')
  t.has(volume().backup, { keep: 4, retention: null })
  for (const flags of ['--keep all --keep-daily 1', '--keep-daily 0', '--keep-within 0s'])
    t.match(await backUp(flags), { code: Exit.USAGE, stderr: /--keep/ }, flags)
})

t.test('accepted data and another copy are backed up under a new identity', async t => {
  const { store, run, backUp, volume } = await setUp(t)
  const order = () => store.view(tx => backupOrder(tx, volume(), 'h1'))
  await backUp('--to /b --keep 1')
  const copies = [...volume().copies, make(v1.VolumeCopy, { nodeId: 'h2', unclaimed: true })]
  const marks = [{ nodeId: 'h1', mark: 'm', missing: 'pruned' }]
  await store.update(tx => tx.update('volume', { ...volume(), copies, marks }))
  await run('volume settle data --node h1')
  t.has(order(), { dataId: 'v1', backup: { keep: 1 } })
  await run('volume accept data')
  const accepted = order()
  t.has(accepted.backup, { keep: 1, retention: null })
  await run('volume settle data --node h2')
  t.equal(new Set(['v1', accepted.dataId, order().dataId]).size, 3)
})

t.test('--at selects the last backup up to that time', async t => {
  const backups = [30, 20, 10].map(atMs => ({ id: `a${atMs}`, atMs, setId: '' }))
  t.same(
    [29, 20, 99].map(atMs => backupAt('data', backups, atMs, String).id),
    ['a20', 'a20', 'a30'],
  )
  t.throws(() => backupAt('data', backups, 9, String), /no backup that old/)
  const { run } = await setUp(t)
  for (const flags of ['--at 1h --snapshot a1', '--at noon', '--at=', '--at=-2h', '--at 2026'])
    t.match(await run(`volume restore data ${flags}`), { code: Exit.USAGE, stderr: /--at/ }, flags)
})

t.test('a backup and a restore outlive --timeout, and are cancelled as advised', async t => {
  const { run, volume } = await setUp(t)
  for (const start of ['volume backup data --to /b', 'volume restore data']) {
    const { code, stderr } = await run(`${start} --timeout 1ms`)
    t.match([code, stderr], [Exit.TIMEOUT, /timed out: volume data is still being/])
    const cancel = `${start.split(' ', 2).join(' ')} --cancel data`
    t.match(stderr, `skein ${cancel}`)
    t.match(await run(cancel), { code: 0, stdout: 'data\n' })
  }
  t.equal(volume().move, null)
  await run('volume restore -d data')
  t.match(await run('volume restore data --as copy --cancel'), { code: 1, stderr: 'copy' })
  t.ok(volume().move, 'with --as, the original volume is left alone')
  t.equal((await run('volume move --cancel data')).code, 0, 'the released spelling')
  t.equal(volume().move, null)
})

t.test('a restore waits for its tasks, and counts only their new failures', async t => {
  const { store, control, clock, run, backUp, volume } = await setUp(t)
  const mounts = ['data', 'wal'].map(source => ({
    type: MountType.VOLUME,
    source,
    target: `/${source}`,
  }))
  const healthcheck = { test: ['CMD', 'true'] }
  const spec = aSpec('db', { task: { container: { image: 'db:1', mounts, healthcheck } } })
  await control.createService({ spec }, caller)
  const [service] = store.view(tx => tx.byName('service', 'db'))
  let createdOrder = 0
  const add = async (...states: TaskState[]): Promise<void> => {
    for (const state of states) {
      const own = { serviceId: service?.id ?? '', serviceName: 'db', slot: 1, nodeId: 'h1' }
      const status = make(v1.TaskStatus, { state })
      const task = aTask(`t${++createdOrder}`, {
        ...own,
        createdOrder,
        status,
        spec: service?.spec?.task ?? null,
        specVersion: service?.meta?.specVersion ?? 0,
      })
      await store.update(tx => tx.create('task', task))
    }
  }
  // Restores the data before the command first polls, so that it only has to wait for the tasks.
  store.watch(() => {
    if (!volume().move) return
    const result = { hasSetAside: false, id: 'x', nowMs: clock.now() }
    queueMicrotask(() => void store.update(tx => commitRestore(tx, volume(), result)))
  })
  const restore = () => run('volume restore data --timeout 1ms')
  const { FAILED, STARTING, RUNNING } = TaskState
  await backUp('--to /b')
  await add(FAILED, FAILED, FAILED, STARTING)
  t.match(await restore(), { code: 1, stderr: /was restored, but db.1 is not running/ })
  clock.advance(1_000)
  t.match(await restore(), { code: Exit.TIMEOUT, stderr: /its tasks are not running yet/ })
  const wal = { id: 'v2', spec: { annotations: { name: 'wal' } }, copies: [{ nodeId: 'removed' }] }
  await store.update(tx => tx.create('volume', make(v1.Volume, wal)))
  t.match(await restore(), { code: 0, stderr: /db is still waiting for volume wal/ })
  await store.update(tx => tx.delete('volume', 'v2'))
  await add(RUNNING)
  t.match(await restore(), { code: 0, stdout: 'data\n' })
})
