// Goal: an uncaught error fails only the running test, and tap does not track promises.
// Method: bundle and run small test files, together and alone.
import { existsSync } from 'node:fs'
import { join, relative } from 'node:path'
import t from 'tap'
import { bundleJobs } from './bundle.ts'
import { type FileResult, runJob } from './job.ts'
import { ROOT } from './tiers.ts'

const FAILING = `import t from 'tap'
const wait = () => new Promise(resolve => setTimeout(resolve, 50))
t.test('throws', async () => { setTimeout(() => { throw new Error('in a timer') }); await wait() })
t.test('rejects', async () => { Promise.reject(new Error('unhandled')); await wait() })
t.test('passes', async t => t.pass())`

// Node assigns async IDs to promises only while a hook is tracking them.
const UNTRACKED = `import { executionAsyncId } from 'node:async_hooks'
import t from 'tap'
t.test('untracked', async t => {
  await new Promise(resolve => setTimeout(resolve))
  t.equal(executionAsyncId(), 0)
})`

const BROKEN_SETUP = `import { writeFileSync } from 'node:fs'
import t from 'tap'
t.teardown(() => writeFileSync(import.meta.dirname + '/released', ''))
await Promise.reject(new Error('no cluster'))`

/** Runs the files as one job, and returns the number of passes and the failures of each. */
async function run(dir: string, ...names: string[]) {
  const files = names.map(name => relative(ROOT, join(dir, name)))
  const job = { files, load: 1, seconds: 1, timeoutMs: 120_000 }
  const args = (await bundleJobs([job], join(dir, 'out'))).get(job) ?? []
  const results: FileResult[] = []
  const { signal } = new AbortController()
  await runJob(job, { args, logDir: dir, signal, onResult: result => results.push(result) })
  return results.map(({ passed, failures }) => [
    passed,
    ...failures.map(({ path }) => path.join(': ')),
  ])
}

t.test('uncaught errors fail the running test', async t => {
  const dir = t.testdir({ 'a.ts': FAILING, 'b.ts': UNTRACKED })
  const failing = [1, 'throws: in a timer', 'rejects: unhandled']
  t.strictSame(await run(dir, 'a.ts', 'b.ts'), [failing, [1]])
  t.match(await run(dir, 'a.ts'), [failing])
})

t.test('a file whose setup fails is reported and torn down', async t => {
  const dir = t.testdir({ 'a.ts': BROKEN_SETUP })
  t.strictSame(await run(dir, 'a.ts'), [[0, 'no cluster']])
  t.ok(existsSync(join(dir, 'released')))
})
