// Goal: a year of faults never drops a backup that the policy retains and an intact disk still had.
// Method: run backup-year.ts, then run it with each injected bug, which it must detect. SIM_FIRST
// and SIM_SEEDS select other seeds.
import { join } from 'node:path'
import t from 'tap'
import { BackupYear } from './backup-year.ts'
import { bundle } from './bundle.ts'
import { BACKUP_MISTAKES } from './mistakes/backups.ts'

const first = Number(process.env['SIM_FIRST'] ?? 1)
const count = Number(process.env['SIM_SEEDS'] ?? 1)
/** The timeout is generous so that a busy machine does not fail the test. */
const timeout = 3_600_000
t.setTimeout(timeout)

for (let seed = first; seed < first + count; seed++)
  t.test(`seed ${seed} keeps every retained backup`, { timeout }, async t => {
    for (const [what, times] of Object.entries(await new BackupYear(seed).run()))
      t.ok(times >= (what === 'backups' ? 250 : 5), `${times} ${what}`)
  })

for (const { name, edits } of BACKUP_MISTAKES)
  t.test(`detects that ${name}`, { timeout }, async t => {
    const program = join(t.testdir(), 'year.mjs')
    await bundle(program, edits, 'test/sim/backup-year.ts')
    const planted = (await import(program)) as { BackupYear: typeof BackupYear }
    await t.rejects(new planted.BackupYear(first).run(), { message: /was dropped/ })
  })
