// Goal: a user's directory or file is moved and backed up as a volume, and is left as it was.
// Method: run two local agents' volume layers with real rsync and restic. Moves require root.
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { withDirectories } from '../../../agent/volumes/directories.ts'
import { Restic } from '../../../agent/volumes/restic/restic.ts'
import { fetchVolume, offerVolume } from '../../../agent/volumes/transfer.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { ensurePackages } from '../../lab/install.ts'
import { type Side, twoNodes } from './two-nodes.ts'

await ensurePackages(['rsync', 'restic'])
const skip = process.getuid?.() === 0 ? false : 'needs root'
const { signal } = new AbortController()

function project({ stateDir }: Side): string {
  const root = `${stateDir}/project`
  for (const name of ['real', '.skein-seed']) mkdirSync(`${root}/${name}`, { recursive: true })
  symlinkSync('real', `${root}/data`)
  writeFileSync(`${root}/data/rows`, 'old')
  return root
}

for (const path of ['data', 'data/rows'])
  t.test(`moves ./${path} into an engine volume`, { skip }, async t => {
    const [from, to] = await twoNodes(t)
    const root = project(from)
    for (const last of [false, true]) {
      await withDirectories(from, new Map([['db', `${root}/${path}`]]), async deps => {
        const opened = await offerVolume(deps, 'db', { toNodeId: to.nodeId, last })
        t.notOk(opened.offer.seeded)
        const fetch = { fromNodeId: from.nodeId, offer: opened.offer, last }
        const order = { volume: 'db', moveId: 'm1', fetch }
        try {
          await fetchVolume(to, order, signal, () => undefined)
        } finally {
          await opened.close()
        }
      })
      if (!last) writeFileSync(`${root}/data/rows`, 'new')
    }
    for (const directory of [to.path('db'), `${root}/data`])
      t.same([readdirSync(directory), readFileSync(`${directory}/rows`, 'utf8')], [['rows'], 'new'])
  })

t.test('a file is copied again while its containers are paused', async t => {
  const [side] = await twoNodes(t)
  const file = `${project(side)}/data/rows`
  const repository = `${side.stateDir}/repository`
  side.volumes.users.add('db')
  const pause = (id: string): Promise<void> => {
    writeFileSync(file, 'new')
    return side.volumes.pause(id)
  }
  const members = [
    { volume: 'db', order: make(v1.BackupOrder, { backup: { repository, pause: true } }) },
  ]
  const pausing = { ...side, volumes: { ...side.volumes, pause } }
  const [report] = await withDirectories(pausing, new Map([['db', file]]), deps =>
    backupVolumes(deps, { id: 'set', members }, signal, () => undefined),
  )
  const restic = new Restic(side, { repository, environment: {} }, signal)
  t.equal(String(await restic.readFile(report?.snapshot ?? '', 'rows', 100)), 'new')
  t.same(readdirSync(`${side.stateDir}/staged-files`), [])
})
