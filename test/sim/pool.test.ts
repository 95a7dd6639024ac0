// Goal: verify that the pool continues past seeds that fail, crash or hang, and reports each of
// them.
// Method: run the pool with a small worker program whose behavior depends on the seed.
import { join } from 'node:path'
import t from 'tap'
import { runSeeds, seedRange } from './pool.ts'

const WORKER = `process.on('message', ({ seed }) => {
  const rssBytes = seed === 12 ? 2 ** 31 : 2 ** 28
  if (seed === 4) process.exit(7)
  if (seed === 2) process.send({ counts: {}, failure: 'broken' })
  else if (seed !== 1000) process.send({ counts: { seeds: 1, ['pid ' + process.pid]: 1 }, rssBytes })
})`
const program = join(t.testdir({ 'worker.mjs': WORKER }), 'worker.mjs')

t.test('continues after a failure and after a crash', async t => {
  const { totals, failures } = await runSeeds(program, seedRange(1, 8), { jobs: 2 })
  t.equal(totals['seeds'], 6)
  t.strictSame(failures, [
    { seed: 2, text: 'broken' },
    { seed: 4, text: 'the worker process exited with 7' },
  ])
})

t.test('fails a seed that hangs', async t => {
  const { failures } = await runSeeds(program, seedRange(1000, 1), { jobs: 1, timeoutMs: 50 })
  t.strictSame(failures, [{ seed: 1000, text: 'no result within 0.05 s' }])
})

t.test('stops when the failure limit is reached', async t => {
  const { totals } = await runSeeds(program, seedRange(1, 8), { jobs: 1, failuresMax: 1 })
  t.equal(totals['seeds'], 1)
})

t.test('replaces a worker that has grown too large', async t => {
  const { totals } = await runSeeds(program, seedRange(10, 8), { jobs: 1 })
  const byWorker = Object.entries(totals).filter(([key]) => key.startsWith('pid'))
  t.strictSame(
    byWorker.map(([, seeds]) => seeds),
    [3, 5],
  )
})
