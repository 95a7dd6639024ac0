// Goal: a deploy reports no progress for what it has not run.
// Method: run the real CLI on a simulated cluster.
import { join } from 'node:path'
import t from 'tap'
import { aCluster, STACK } from './cluster.ts'

function file(version: number, hasJobs: boolean): Record<string, string> {
  const image = `site:${version}`
  const jobs = {
    stats: { image, triggers: { manual: true } },
    report: { image, triggers: { schedule: ['0 3 * * *'] } },
  }
  return {
    'compose.yml': JSON.stringify({ services: { web: { image } }, ...(hasJobs && { jobs }) }),
  }
}

t.test('a manual or scheduled job does not appear to have run', async t => {
  const cluster = await aCluster(t)
  for (const version of [1, 2]) {
    const plan = await cluster.deploy(file(version, true), '--dry-run')
    t.equal(plan.output.match(/does not run until it is triggered/g)?.length, 2)
    const { output } = await cluster.deploy(file(version, true))
    t.match(output, 'app_stats: ready; to run it: skein job run app_stats')
    t.match(output, 'app_report: scheduled for "0 3 * * *"')
    t.notMatch(output, '0 of 0')
  }
})

t.test('an unchanged deploy during the watch repeats no progress', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(file(1, false))
  await cluster.run(70_000)
  t.match((await cluster.deploy(file(2, false))).output, 'app_web: 1 of 1')
  const path = join(cluster.project, 'compose.yml')
  const { output } = await cluster.skein('deploy', '--name', STACK, '-f', path)
  t.match(output, 'app is up')
  t.notMatch(output, '1 of 1')
})
