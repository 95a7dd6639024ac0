// Goal: this build can restore the volume backups of each release.
// Method: unpack the recorded repository, and restore from it with the real restic.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { hostCommands } from '../../agent/tools/commands.ts'
import { Restic } from '../../agent/volumes/restic/restic.ts'
import { systemClock } from '../../runtime/clock.ts'
import { RELEASES, releaseFile } from './releases.ts'
import { directory } from './state.ts'

const BACKUPS = [
  // The first release had no volume backups.
  ...RELEASES.slice(1).map(({ commit }) => ({ commit, volume: 'shop_data', content: 'precious' })),
  // Part of a stack's backup.
  { commit: '67b0da4b', volume: 'notes_d', content: 'one' },
]

for (const { commit, volume, content } of BACKUPS)
  t.test(`the backup of ${volume} from ${commit} is restored with its content`, async t => {
    const [unpacked, target] = [directory(t), directory(t)]
    const archive = releaseFile(commit, 'volume-backups.tar.xz')
    execFileSync('tar', ['-xf', archive, '-C', unpacked])
    const restic = new Restic(
      { commands: hostCommands, clock: systemClock },
      { repository: join(unpacked, 'skein-backups', volume), environment: {} },
      new AbortController().signal,
    )
    t.ok((await restic.list()).length > 0, 'the backup is listed as verified')
    await restic.restore(await restic.find(''), target)
    t.equal(readFileSync(join(target, 'f'), 'utf8').trim(), content)
  })
