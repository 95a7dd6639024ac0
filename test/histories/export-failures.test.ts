// Goal: a failed update or a lost node does not produce an export that cannot start.
// Method: deploy, export and remove with the real CLI on simulated nodes.
import { spawnSync } from 'node:child_process'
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

t.test('stack rm names the lost node that keeps it from finishing', async t => {
  const cluster = await aCluster(t, { nodes: [{}, { isWorker: true }] })
  await cluster.deploy(file({ image: 'web:1', deploy: { mode: 'global' } }))
  cluster.agent('n2').silent = true
  cluster.agent('n2').cut()
  await cluster.run(120_000)
  for (const attempt of ['first', 'repeated']) {
    const output = /timed out removing stack app.*node n2 is down.*skein node rm n2/s
    t.match(await cluster.skein('stack', 'rm', 'app'), { exit: 3, output }, attempt)
  }
  t.match(await cluster.skein('node', 'rm', 'n2'), { exit: 0 })
  await cluster.run(5_000)
  t.notMatch((await cluster.skein('stack', 'ls')).output, 'app')
})

t.test("prepare.sh fails while Skein's network has a name that Compose needs", async t => {
  const cluster = await aCluster(t)
  const services = { a: { image: 'a:1' }, b: { image: 'b:1', networks: ['back', 'named'] } }
  const networks = { back: {}, named: { name: 'own.net' } }
  await cluster.deploy({ 'compose.yml': JSON.stringify({ services, networks }) })
  const dir = join(cluster.root, 'out')
  await cluster.skein('stack', 'export', 'app', dir)
  const prepare = (name: string) => {
    const engine = `docker() { case "$*" in "network ls"*label=io.skein.network.id*) printf '%s\\n' 0.ingress ${name};; esac; }`
    const script = `${engine}; chown() { :; }; . ./prepare.sh`
    return spawnSync('sh', ['-c', script], { cwd: dir, encoding: 'utf8' })
  }
  for (const name of ['app_default', 'app_back', 'own.net'])
    t.match(prepare(name), { status: 1, stdout: /^$/, stderr: `network ${name}` })
  t.match(prepare('app_default2'), { status: 0, stdout: 'Ready' })
})
