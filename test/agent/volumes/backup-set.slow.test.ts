// Goal: the volumes in a backup set are captured during a single pause and share one tag. If the
// backup fails, none of the volumes gets a backup.
// Method: run one agent's volume layer with real restic, using directories as engine volumes.
import { mkdirSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { SET_TAG } from '../../../agent/volumes/restic/history.ts'
import { Restic } from '../../../agent/volumes/restic/restic.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { ensurePackages } from '../../lab/install.ts'
import { twoNodes } from './two-nodes.ts'
import { markPath, markVolume } from '../../../agent/volumes/marks.ts'

await ensurePackages(['restic'])

t.test('a set succeeds or fails as a whole', async t => {
  const [side] = await twoNodes(t)
  const { signal } = new AbortController()
  const names = ['data', 'wal']
  const repository = (name: string): string => `${side.stateDir}/repositories/${name}`
  mkdirSync(repository(''), { recursive: true })
  for (const name of names) await side.volumes.create({ name, labels: {}, options: {} })
  for (const name of names) writeFileSync(`${side.path(name)}/file`, 'old')
  side.volumes.users.add('db')
  let pauses = 0
  const pause = (id: string): Promise<void> => {
    pauses += 1
    for (const name of names) writeFileSync(`${side.path(name)}/file`, 'last write')
    return side.volumes.pause(id)
  }
  const deps = { ...side, volumes: { ...side.volumes, pause } }
  const members = names.map(volume => ({
    volume,
    order: make(v1.BackupOrder, { backup: { repository: repository(volume), pause: true } }),
  }))
  const reports = await backupVolumes(deps, { id: 'good', members }, signal, () => undefined)
  t.same([pauses, reports.map(({ totalBytes }) => totalBytes)], [1, [10, 10]])

  // Remove the directory after the first backup pass, which runs while the container is live. As a
  // result, only the final pass fails, and only for one volume.
  const vanish = async (id: string): Promise<void> => {
    await side.volumes.remove('wal')
    await side.volumes.pause(id)
  }
  const failing = { ...side, volumes: { ...side.volumes, pause: vanish } }
  const failed = backupVolumes(failing, { id: 'bad', members }, signal, () => undefined)
  await t.rejects(failed, { message: /^volume wal: / })
  t.same([...side.volumes.paused], [])
  for (const name of names) {
    const location = { repository: repository(name), environment: {} }
    const tags = (await new Restic(side, location, signal).list()).flatMap(({ tags }) => tags)
    t.same(
      tags.filter(tag => tag.startsWith(SET_TAG)),
      ['set=good'],
    )
  }
})

t.test('data that is replaced during a backup does not displace older backups', async t => {
  const [side] = await twoNodes(t)
  const { signal } = new AbortController()
  const repository = `${side.stateDir}/repository`
  mkdirSync(side.stateDir, { recursive: true })
  const { path } = await side.volumes.create({ name: 'db', labels: {}, options: {} })
  writeFileSync(`${path}/file`, 'stand-in')
  const order = make(v1.BackupOrder, {
    dataMark: await markVolume(side, 'db'),
    backup: { repository, before: 'sync' },
  })
  side.volumes.users.add('db')
  const deps = { ...side, volumes: { ...side.volumes, exec: () => side.fs.remove(markPath(path)) } }
  const set = { id: 's', members: [{ volume: 'db', order }] }
  await t.rejects(
    backupVolumes(deps, set, signal, () => undefined),
    /the data of volume db is missing/,
  )
  t.same(await new Restic(side, { repository, environment: {} }, signal).list(), [])
})
