// Goal: by default, a backup pauses the containers only if a file was modified during the read.
// Method: run real restic on a directory, and change a file when its first pass has ended.
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import t from 'tap'
import type { Commands } from '../../../agent/tools/commands.ts'
import { type BackupDeps, backupVolumes, listBackups } from '../../../agent/volumes/backup.ts'
import { withDirectories } from '../../../agent/volumes/directories.ts'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { Restic } from '../../../agent/volumes/restic/restic.ts'
import { afterRun } from '../../../manager/data/volumes/backup/schedule.ts'
import { volumeFindings } from '../../../services/status/backups.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { ensurePackages } from '../../lab/install.ts'
import { cheapRepository, diskDirectory } from '../../support/restic.ts'
import { directoryNode } from './two-nodes.ts'

await ensurePackages(['restic'])

const EXISTING = ['pg/postmaster.opts', 'pg/16384', 'a.db', 'status.json', '000003.log']
const CASES = [
  { written: ['pg/16384'], pauses: true },
  { written: ['a.db'], isFile: true, pauses: true },
  { written: ['000003.log'], pauses: true },
  { written: ['new.aof'], pauses: true },
  { written: ['status.json'], pauses: true },
  { written: ['status.json'], settings: { autoPause: false }, pauses: false, torn: true },
  { written: ['new.jpg'], pauses: false },
  { written: ['pg/16384'], settings: { autoPause: false }, pauses: false, torn: true },
  { written: ['pg/16384'], settings: { before: 'dump' }, pauses: false },
]

for (const each of CASES)
  t.test(JSON.stringify(each), async t => {
    const side = directoryNode(diskDirectory(t), 'n1', {} as VolumeLinks)
    const repository = `${side.stateDir}/repository`
    mkdirSync(side.stateDir, { recursive: true })
    cheapRepository(repository)
    const { path } = await side.volumes.create({ name: 'db', labels: {}, options: {} })
    mkdirSync(`${path}/pg`)
    for (const name of EXISTING) writeFileSync(`${path}/${name}`, '')
    side.volumes.users.add('db')
    const pausedInPass: boolean[] = []
    const run: Commands['run'] = async (argv, ...rest) => {
      const result = await side.commands.run(argv, ...rest)
      if (argv.includes('backup') && pausedInPass.push(side.volumes.paused.has('db')) === 1)
        for (const name of each.written) writeFileSync(`${path}/${name}`, 'x')
      return result
    }
    const order = make(v1.BackupOrder, {
      backup: { repository, autoPause: true, ...each.settings },
      rootIds: '7:7',
      revision: 'stack.3',
    })
    const set = { id: 's', members: [{ volume: 'db', order }] }
    const [report] = await withDirectories(
      { ...side, commands: { run } },
      new Map(each.isFile ? [['db', `${path}/a.db`]] : []),
      (deps: BackupDeps) => backupVolumes(deps, set, new AbortController().signal, () => undefined),
    )
    t.same([pausedInPass, report?.totalBytes], each.pauses ? [[false, true], 1] : [[false], 0])
    const [listed] = (await listBackups(side, order, new AbortController().signal)).snapshots ?? []
    t.same([report?.torn, listed?.torn, listed?.rootIds], [each.torn, each.torn, '7:7'])
    t.equal(listed?.revision, 'stack.3')
  })

t.test('if a pause is too short, the live backup and the last consistent one are kept', async t => {
  const side = directoryNode(diskDirectory(t), 'n1', {} as VolumeLinks)
  const repository = `${side.stateDir}/repository`
  mkdirSync(side.stateDir, { recursive: true })
  cheapRepository(repository)
  const { path } = await side.volumes.create({ name: 'db', labels: {}, options: {} })
  side.volumes.users.add('db')
  const { signal } = new AbortController()
  let backup = make(v1.VolumeBackup, { repository, autoPause: true, keep: 1 })
  const backUp = async (changedBytes: number, isSlow = false) => {
    writeFileSync(`${path}/a.db`, '')
    let paused = false
    let expire = (): void => undefined
    const after = (ms: number, fn: () => void) => {
      if (ms === 20_000) expire = fn
      return side.clock.after(ms, fn)
    }
    const run: Commands['run'] = async (argv, ...rest) => {
      const running = side.commands.run(argv, ...rest)
      if (!argv.includes('backup')) return running
      paused ||= side.volumes.paused.has('db')
      if (!paused) await running.then(() => truncateSync(`${path}/a.db`, changedBytes))
      else if (isSlow) expire()
      return running
    }
    const order = make(v1.BackupOrder, { backup: { ...backup, snapshot: '' } })
    const deps = { ...side, commands: { run }, clock: { ...side.clock, after } }
    const set = { id: 's', members: [{ volume: 'db', order }] }
    const [report] = await backupVolumes(deps, set, signal, () => undefined)
    backup = afterRun(backup, { result: make(v1.VolumeReport, report ?? {}) }, 1)
    const findings = volumeFindings(make(v1.Volume, { backup }), () => '', 1)
    const kept = await new Restic(side, { repository, environment: {} }, signal).list()
    t.same([side.volumes.paused.size, kept.at(-1)?.id], [0, backup.snapshot])
    return { paused, warns: findings.some(Boolean), kept: kept.length }
  }
  t.same(await backUp(1), { paused: true, warns: false, kept: 1 })
  t.same(await backUp(1, true), { paused: true, warns: true, kept: 2 }, 'timed out')
  t.same(await backUp(1), { paused: false, warns: true, kept: 2 }, 'not tried again at once')
  t.ok(backup.nextPauseAtMs)
  backup = { ...backup, nextPauseAtMs: 1 }
  t.same(await backUp(30e9), { paused: false, warns: true, kept: 2 }, 'too large to try')
  t.same(await backUp(1), { paused: true, warns: false, kept: 1 })
})
