// Goal: under a year of ordinary use nothing that the cluster stores or holds keeps growing, and an
// emptied cluster returns to its baseline.
// Method: the scenario of test/sim/year, once as it is and once with planted leaks.
import { join } from 'node:path'
import t from 'tap'
import { bundle } from './bundle.ts'
import { LEAKS } from './mistakes/leaks.ts'
import { runYearIn } from './pool.ts'

const SEED = 1
/** A crowded machine is no failure. */
const LIMIT_MS = 3_600_000

t.setTimeout(LIMIT_MS)
t.jobs = 2

t.test('nothing accumulates in a year', { timeout: LIMIT_MS, buffered: true }, async t => {
  const program = join(t.testdir(), 'share.mjs')
  await bundle(program)
  const { counts, failure, table = [] } = await runYearIn(program, SEED)
  t.comment([...table, JSON.stringify(counts)].join('\n'))
  t.equal(failure, undefined)
  t.ok((counts['virtual days'] ?? 0) >= 365, 'a year has passed')
  t.equal(counts['nightly runs'], 365, 'the scheduled job ran every night')
  t.ok((counts['tasks'] ?? 0) > 1_500, 'tasks were replaced')
  t.ok((counts['terms'] ?? 0) > 10, 'the leader changed')
  t.equal(counts['late terms'], 0, 'one leader served all compared samples')
})

t.test('finds planted leaks', { timeout: LIMIT_MS, buffered: true }, async t => {
  const program = join(t.testdir(), 'share.mjs')
  await bundle(
    program,
    LEAKS.map(({ edit }) => edit),
  )
  const { failure = '' } = await runYearIn(program, SEED)
  t.comment(failure)
  for (const { name, reports } of LEAKS)
    for (const report of reports) t.match(failure, report, name)
})
