// Goal: a continued run has exactly the files that failed or did not run.
// Method: store results in a directory, and read them with a new instance, as a later run does.
import t from 'tap'
import { RunProgress } from './progress.ts'

t.test('only the files that passed since the start of the run are left out', async t => {
  const dir = t.testdir()
  const files = ['test/passed.ts', 'test/failed.ts', 'test/interrupted.ts']
  const run = new RunProgress(dir)
  for (const file of [...files, 'test/other-tier.ts']) run.add({ file, failures: [] })
  run.reset(files)
  run.add({ file: 'test/passed.ts', failures: [] })
  run.add({ file: 'test/failed.ts', failures: [{ path: ['wrong'], details: [] }] })
  t.strictSame(new RunProgress(dir).remaining([...files, 'test/other-tier.ts']), [
    'test/failed.ts',
    'test/interrupted.ts',
  ])
})
