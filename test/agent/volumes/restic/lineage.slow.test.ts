// Goal: an original and its restored clusters never use or expire each other's later backups, and a
// restored cluster's backups can be found from the original's location.
// Method: build the orders of several clusters with equal settings, and run the real restic.
import { spawnSync } from 'node:child_process'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { hostCommands as commands } from '../../../../agent/tools/commands.ts'
import { listBackups } from '../../../../agent/volumes/backup.ts'
import { DEFAULT_PASSWORD } from '../../../../services/backup/password.ts'
import { backupOrder } from '../../../../manager/data/volumes/backup/order.ts'
import { locateSnapshot } from '../../../../manager/data/volumes/restore/locate.ts'
import { make } from '../../../../proto/codec.ts'
import { type RestoreRecord, v1 } from '../../../../proto/index.ts'
import { systemClock as clock } from '../../../../runtime/clock.ts'
import { listLineage, type ListRepository } from '../../../../services/backup/lineage.ts'
import { ensurePackages } from '../../../lab/install.ts'
import { bench } from '../../../manager/api/fixture.ts'
import { cheapRepository } from '../../../support/restic.ts'
import { Fixture } from './fixture.ts'

await ensurePackages(['restic'])

const list: ListRepository = async repository => {
  const order = make(v1.BackupOrder, { backup: { repository } })
  const report = await listBackups({ commands, clock }, order, new AbortController().signal)
  return { backups: report.snapshots ?? [], restoreIds: report.restoreIds ?? [] }
}

async function aCluster(f: Fixture, restores: readonly RestoreRecord[]) {
  const { store } = await bench()
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), restores }))
  const volume = make(v1.Volume, { id: 'v', backup: { repository: f.repository } })
  const repository = store.view(tx => backupOrder(tx, volume, 'm1')).backup?.repository ?? ''
  const restic = f.restic({ repository })
  return {
    repository,
    restic,
    async backUp(): Promise<string> {
      if (!existsSync(repository)) cheapRepository(repository)
      await restic.open()
      const reading = await restic.read(f.data, { tags: ['cluster'] })
      return (await restic.commit(reading, { keep: 1, snapshot: '' })).snapshot
    },
    listed: async () =>
      (await listLineage(restores, f.repository, list)).backups.map(({ id }) => id),
    async selected(snapshot = 'latest'): Promise<string> {
      const restore = make(v1.VolumeRestore, { repository: f.repository, snapshot })
      const located = await locateSnapshot(restores, restore, 'v', list)
      return (await f.restic({ repository: located }).find(snapshot)).id
    },
  }
}

function readLatest(location: string): string {
  const program = join(import.meta.dirname, '../../../../daemon/read-repository.ts')
  const environment = { RESTIC_PASSWORD: DEFAULT_PASSWORD }
  const input = JSON.stringify({ location, environment, snapshot: 'latest' })
  const args = ['--conditions=development', program]
  return spawnSync(process.execPath, args, { input, encoding: 'utf8', timeout: 120_000 }).stderr
}

t.test('clusters with the same settings keep separate histories', { timeout: 0 }, async t => {
  const f = new Fixture(t)
  const original = await aCluster(f, [])
  const before = await original.backUp()
  const record = { id: 'r1', atMs: clock.now() }
  const restored = await aCluster(f, [record])
  const sibling = await aCluster(f, [{ ...record, id: 'r2' }])
  const child = await aCluster(f, [record, { ...record, id: 'r3' }])
  t.equal(await restored.selected(), before)

  const own = await restored.backUp()
  t.same(await restored.listed(), [own, before])
  t.same([await original.listed(), await sibling.listed()], [[before], [before]])
  t.same([await original.selected(), await child.selected()], [before, own])
  t.match((await listLineage([], f.repository, list)).warnings, [/repository\.restored=r1/])
  t.match(readLatest(f.repository), /newer backup .*restored=r1.* --snapshot \w{8}$/)

  const later = await original.backUp()
  t.same([await original.listed(), await restored.listed()], [[later], [own]])
  t.same([await restored.selected(), await restored.selected(later)], [own, later])

  const knownRepositories = await original.restic.open()
  renameSync(f.repository, `${f.repository}-unmounted`)
  await t.rejects(sibling.restic.open({ knownRepositories, newRepository: false }), /is missing/)
  t.notOk(existsSync(sibling.repository))
})
