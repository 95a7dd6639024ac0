// Goal: a failed update or a lost node does not produce an export that cannot start.
// Method: deploy, export and remove with the real CLI on simulated nodes.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { addBadReleases } from '../manual/situations/releases.ts'
import { aCluster } from './cluster.ts'

const file = (web: object) => ({
  'compose.yml': JSON.stringify({ services: { web }, volumes: { data: {} } }),
})

async function afterFailedUpdate(t: Test, web: object) {
  const cluster = await aCluster(t)
  addBadReleases(cluster)
  await cluster.deploy(file({ ...web, image: 'web:1', environment: { MODE: 'old' } }))
  await cluster.run(120_000)
  const failed = await cluster.deploy(file({ ...web, image: 'web:crashes' }))
  t.not(failed.exit, 0)
  await cluster.run(120_000)
  const dir = join(cluster.root, 'out')
  const composeFile = () => readFileSync(join(dir, 'compose.yaml'), 'utf8')
  return { cluster, dir, composeFile }
}

for (const isStopped of [false, true])
  t.test(`a failed update exports the working revision (stopped: ${isStopped})`, async t => {
    const { cluster, dir, composeFile } = await afterFailedUpdate(t, {})
    if (isStopped) await cluster.skein('stack', 'stop', 'app')
    t.match(await cluster.skein('stack', 'export', 'app', dir), {
      exit: 0,
      output: /app_web: its update has failed, so service revision 1 is exported/,
    })
    t.match(composeFile(), /image: web:1@sha256:.*MODE=old/s)
    t.notMatch(composeFile(), /crashes/)
  })

t.test('the user chooses the revision if the failed one has run on the data', async t => {
  const { cluster, dir, composeFile } = await afterFailedUpdate(t, { volumes: ['data:/data'] })
  t.match(await cluster.skein('stack', 'export', 'app', dir), {
    exit: 1,
    output: /the update of app_web has failed.*skein service rollback app_web/s,
  })
  t.notOk(existsSync(dir))
  t.match(await cluster.skein('service', 'rollback', 'app_web'), { exit: 0 })
  t.match(await cluster.skein('stack', 'export', 'app', dir), { exit: 0 })
  t.match(composeFile(), 'image: web:1@')
})
