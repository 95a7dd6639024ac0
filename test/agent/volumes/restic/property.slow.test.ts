// Goal: every reported or listed backup restores the volume's files exactly, no matter which
// process is killed during a backup.
// Method: the leader's loops request backups from an agent process that runs real restic, and files
// change randomly between steps. BACKUP_SEEDS sets the number of seeds, starting from
// PROPERTY_SEED.
import t from 'tap'
import { execFileSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { randomBelow, seededRandom } from '../../../../runtime/random.ts'
import { diskDirectory, withEachRestic } from '../../../support/restic.ts'
import { type Mode, Trial, type Victim } from './property/trial.ts'

const SEEDS = Number(process.env['BACKUP_SEEDS'] ?? 1)
const given = process.env['PROPERTY_SEED'] ?? '1'
let seed = given === 'random' ? randomInt(2 ** 30) : Number(given)
const MODES: readonly Mode[] = ['live', 'pause', 'stop']
/**
 * The process to kill in each round. The last round verifies that nothing left over from earlier
 * rounds blocks a backup.
 */
const VICTIMS: readonly Victim[] = ['leader', 'restic', 'agent', 'restic', 'nothing']

await withEachRestic(t, t => {
  for (const end = seed + SEEDS; seed < end; seed++) {
    const own = seed
    t.test(`seed ${own}`, async t => {
      const trial = new Trial(t, own)
      await trial.start()
      const first = randomBelow(seededRandom(own), MODES.length)
      for (const [round, victim] of VICTIMS.entries())
        await trial.round(MODES[(first + round) % MODES.length] ?? 'live', victim)
      const { compared, kills, failed } = trial.counts
      t.comment(`${compared} restores compared, ${kills} kills, ${failed} failed backups`)
      t.ok(compared >= 3 && kills > 0)
    })
  }
})

t.test('the comparison fails if restic ignores inode and ctime', async t => {
  const restic = execFileSync('sh', ['-c', 'command -v restic'], { encoding: 'utf8' }).trim()
  const directory = diskDirectory(t)
  const script = `case " $* " in *" backup "*) set -- "$@" --ignore-inode; esac; exec ${restic} "$@"`
  writeFileSync(join(directory, 'restic'), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const path = process.env['PATH']
  process.env['PATH'] = `${directory}${delimiter}${path}`
  t.teardown(() => Object.assign(process.env, { PATH: path }))
  // With seed 1, a stale file gets a hard link, so restic's own verification fails first.
  const trial = new Trial(t, 2)
  await trial.start()
  await t.rejects(trial.round('pause', 'nothing'), { message: /the restore differs/ })
})
