// Goal: jobs are ordered and share the machine according to their durations and the cores.
// Method: plan runs of fictitious files.
import t from 'tap'
import type { FileProfile } from './durations.ts'
import { estimateSeconds, type Job, nextJob, planJobs } from './plan.ts'

const aFile = (name: string, seconds: number, cpuSeconds = 0, runsAlone = false): FileProfile => ({
  file: `test/${name}.test.ts`,
  seconds,
  cpuSeconds,
  runsAlone,
})
const namesOf = ({ files }: Job) => files.map(file => file.slice(5, -8)).join('+')
const light = [aFile('e2e/a', 10), aFile('e2e/b', 40), aFile('e2e/c', 30), aFile('e2e/d', 20)]
const alone = aFile('e2e/alone', 5, 0, true)

/** Returns the jobs that the runner would start concurrently on an idle machine. */
function started(files: readonly FileProfile[], cores = 2, jobs = Infinity): string {
  const planned = planJobs(files)
  const running: Job[] = []
  for (;;) {
    const waiting = planned.filter(job => !running.includes(job))
    const job = nextJob(waiting, running, { cores, jobs })
    if (job === undefined) return running.map(namesOf).join(' ')
    running.push(job)
  }
}

t.test('the longest files start first, and more cores run more of them', async t => {
  t.equal(started(light, 1), 'e2e/b')
  t.equal(started(light, 2), 'e2e/b e2e/c e2e/d')
  t.equal(started(light, 4), 'e2e/b e2e/c e2e/d e2e/a')
})

t.test('a file reserves the cores that it used', async t => {
  const heavy = [aFile('e2e/x', 100, 120), aFile('e2e/y', 90, 100)]
  t.equal(started([...light, ...heavy]), 'e2e/x e2e/b')
  t.equal(started(heavy, 1), 'e2e/x', 'even if the machine has fewer')
})

t.test('only long simulations run alongside a file that runs alone', async t => {
  t.equal(started([...light, aFile('cli/a', 1), alone], 64), 'e2e/alone')
  const simulations = ['a', 'b', 'c'].map(name => aFile(`sim/${name}.slow`, 50, 50))
  t.equal(started([...simulations, alone]), 'e2e/alone sim/a.slow sim/b.slow')
})

t.test('the concurrency limit applies to all jobs', async t => {
  const simulations = [aFile('sim/a.slow', 99), aFile('sim/b.slow', 98)]
  t.equal(started([...light, ...simulations], 2, 2), 'e2e/b e2e/c')
  t.equal(started(simulations, 2, 1), 'sim/a.slow')
})

t.test('short unit tests share a process', async t => {
  const files = [aFile('cli/a', 5), aFile('cli/b', 5), aFile('cli/c', 60), aFile('web/a', 1)]
  t.strictSame(
    planJobs(files).map(job => [namesOf(job), job.timeoutMs]),
    [
      ['cli/c', 300_000],
      ['cli/a+cli/b', 180_000],
      ['web/a', 180_000],
    ],
  )
})

t.test('the estimate follows the schedule', async t => {
  const jobs = planJobs([...light, alone])
  t.equal(estimateSeconds(jobs, { cores: 1, jobs: Infinity }), 105)
  t.equal(estimateSeconds(jobs, { cores: 2, jobs: Infinity }), 45)
  t.equal(estimateSeconds([], { cores: 2, jobs: Infinity }), 0)
})
