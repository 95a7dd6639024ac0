// Goal: clusters that share a repository leave each other's snapshots, locks and data alone.
// Method: back up to one directory with real restic, under two cluster IDs.
import { hostname } from 'node:os'
import t from 'tap'
import { hostCommands } from '../../../../agent/tools/commands.ts'
import { listBackups } from '../../../../agent/volumes/backup.ts'
import { restoredData } from '../../../../manager/data/volumes/restore/select/data.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { type Clock, systemClock } from '../../../../runtime/clock.ts'
import { ensurePackages } from '../../../lab/install.ts'
import { Fixture } from './fixture.ts'

await ensurePackages(['restic'])

t.test("retention keeps the other cluster's finished and running backups", async t => {
  const f = new Fixture(t)
  const [a, b] = [f.restic({ clusterId: 'a' }), f.restic({ clusterId: 'b' })]
  await f.backup(b)
  await f.backup(a)
  const running = await a.read(f.data, { tags: [] })
  await f.backup(b, 1)
  await a.commit(running, { keep: 0, snapshot: '' })
  const tags = (await a.list()).flatMap(({ tags }) =>
    tags.filter(tag => tag.startsWith('cluster=')),
  )
  t.same(tags, ['cluster=a', 'cluster=a', 'cluster=b'])
})

t.test("a copy of another cluster's data gets its own identity", async t => {
  const f = new Fixture(t)
  const a = f.restic({ clusterId: 'a' })
  const reading = await a.read(f.data, { tags: ['data=original'] })
  const saved = await a.commit(reading, { keep: 0, snapshot: '' })
  const order = make(v1.BackupOrder, { backup: { repository: f.repository } })
  for (const [clusterId, dataId] of Object.entries({ a: 'original', b: 'new' })) {
    const deps = { commands: hostCommands, clock: systemClock, clusterId }
    const { snapshots = [] } = await listBackups(deps, order, new AbortController().signal)
    const listed = snapshots.map(each => ({ ...each, holderId: '' }))
    t.same(restoredData(saved, saved.snapshot, listed, 'new'), { dataId })
  }
})

t.test("only the cluster's own locks are removed early, even if hostnames match", async t => {
  const f = new Fixture(t)
  const after: Clock['after'] = () => {
    throw new Error('waits')
  }
  const clock = { ...systemClock, after }
  const read = (clusterId: string) => f.restic({ clusterId, clock }).read(f.data, { tags: [] })
  const owner = `skein-backup.a@${hostname()}`
  f.addLock({ time: new Date(Date.now() - 120_000), exclusive: true, hostname: owner, pid: 1 })
  await t.rejects(read('b'), /waits/)
  await t.resolves(read('a'))
})
