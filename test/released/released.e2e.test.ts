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

// The first release had no volume backups.
for (const { commit } of RELEASES.slice(1))
  t.test(`the volume backup of ${commit} is restored with its content`, async t => {
    const [unpacked, target] = [directory(t), directory(t)]
    const archive = releaseFile(commit, 'volume-backups.tar.xz')
    execFileSync('tar', ['-xf', archive, '-C', unpacked])
    const restic = new Restic(
      { commands: hostCommands, clock: systemClock },
      { repository: join(unpacked, 'skein-backups/shop_data'), environment: {} },
      new AbortController().signal,
    )
    t.ok((await restic.list()).length > 0, 'the backup is listed as verified')
    await restic.restore(await restic.find(''), target)
    t.equal(readFileSync(join(target, 'f'), 'utf8').trim(), 'precious')
  })
