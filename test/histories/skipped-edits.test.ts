// Goal: a deploy that skips an edited file does not report success.
// Method: deploy from a remote client to a volume that containers have written to.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { aCluster } from './cluster.ts'

const file = (image: string) => ({
  'compose.yml': JSON.stringify({ services: { web: { image, volumes: ['./site:/site'] } } }),
})

async function deployed(t: Test) {
  const cluster = await aCluster(t, { isRemote: true, nodes: [{}] })
  await cluster.deploy({ ...file('web:1'), 'site/app.ini': 'one', 'site/old': 'old' })
  t.ok(cluster.nodes[0]?.disk.hasData('app_path-site'), 'containers have written')
  return cluster
}

t.test('the deploy fails until the edit is synced, and applies everything else', async t => {
  const cluster = await deployed(t)
  const edit = { ...file('web:2'), 'site/app.ini': 'other' }
  t.match(await cluster.deploy(edit, '--dry-run'), { exit: 0, output: 'skipped 1 file' })
  for (const flags of [[], ['--detach']]) {
    const { exit, output } = await cluster.deploy(edit, ...flags)
    t.equal(exit, 1)
    t.notMatch(output, /is up|skein stack rollback/)
    t.match(output, /app is only partly deployed.*changes to 1 file \(.\/site\/app.ini\) were not/s)
  }
  t.match(await cluster.skein('service', 'ps', 'app_web'), { output: /web:2.*Running/ })
  t.match(await cluster.deploy({}, '--sync', './site/app.ini'), { exit: 0, output: 'app is up' })
  t.match(await cluster.deploy({}), { exit: 0, output: 'app is up' })
})

t.test('a file that the client lacks is no edit', async t => {
  const cluster = await deployed(t)
  rmSync(join(cluster.project, 'site/old'))
  t.match(await cluster.deploy({}), { exit: 0, output: /app is up.* 1 file skipped\.\n/ })
})
