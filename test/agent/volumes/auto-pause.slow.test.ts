// Goal: by default, a backup pauses the containers only if a database changed during the read.
// Method: run real restic on a directory, and change a file when its first pass has ended.
import { mkdirSync, writeFileSync } from 'node:fs'
import t from 'tap'
import type { Commands } from '../../../agent/tools/commands.ts'
import { type BackupDeps, backupVolumes } from '../../../agent/volumes/backup.ts'
import { withDirectories } from '../../../agent/volumes/directories.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { ensurePackages } from '../../lab/install.ts'
import { cheapRepository } from '../../support/restic.ts'
import { twoNodes } from './two-nodes.ts'

await ensurePackages(['restic'])

const EXISTING = ['16384', 'access.log', '000003.log']
const CASES = [
  { written: ['16384'], pauses: true },
  { written: ['16384'], isFile: true, pauses: true },
  { written: ['000003.log'], pauses: true },
  { written: ['new.aof'], pauses: true },
  { written: ['access.log', 'new.jpg'], pauses: false },
  { written: ['16384'], settings: { live: true }, pauses: false },
  { written: ['16384'], settings: { before: 'dump' }, pauses: false },
]

for (const each of CASES)
  t.test(JSON.stringify(each), async t => {
    const [side] = await twoNodes(t)
    const repository = `${side.stateDir}/repository`
    mkdirSync(side.stateDir, { recursive: true })
    cheapRepository(repository)
    const { path } = await side.volumes.create({ name: 'db', labels: {}, options: {} })
    for (const name of EXISTING) writeFileSync(`${path}/${name}`, '')
    side.volumes.users.add('db')
    const pausedInPass: boolean[] = []
    const run: Commands['run'] = async (argv, ...rest) => {
      const result = await side.commands.run(argv, ...rest)
      if (argv.includes('backup') && pausedInPass.push(side.volumes.paused.has('db')) === 1)
        for (const name of each.written) writeFileSync(`${path}/${name}`, 'x')
      return result
    }
    const order = make(v1.BackupOrder, { backup: { repository, ...each.settings } })
    const set = { id: 's', members: [{ volume: 'db', order }] }
    const [report] = await withDirectories(
      { ...side, commands: { run } },
      new Map(each.isFile ? [['db', `${path}/16384`]] : []),
      (deps: BackupDeps) => backupVolumes(deps, set, new AbortController().signal, () => undefined),
    )
    t.same([pausedInPass, report?.totalBytes], each.pauses ? [[false, true], 1] : [[false], 0])
  })
