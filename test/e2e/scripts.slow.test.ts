// Goal: of the services without `restart:`, a script runs once, and a server that exits with 0 on
// a signal comes back.
// Method: a real engine. Stop the containers, the engine and the daemon, and count the starts.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

t.setTimeout(600_000)

const cluster = await clusterFor(t, 'scripts', { hosts: 1, managers: 1, liveRestore: false })
const host = cluster.lab.host('h1')
const shell = async (script: string): Promise<string> =>
  (await host.exec(['sh', '-c', script])).stdout.trim()
const containers = async (name: string, flags = ''): Promise<readonly string[]> =>
  (await shell(`docker ps -q ${flags} --filter name=app_${name}.`)).split('\n').filter(Boolean)
const finish = async (name: string): Promise<string> =>
  shell(`docker exec ${(await containers(name))[0]} touch /tmp/done`)

/** Runs `stop`, and waits for another container of the service. */
async function replaced(name: string, stop: (id: string) => Promise<unknown>): Promise<boolean> {
  const [id = ''] = await containers(name)
  await stop(id)
  return until(
    async () => (await containers(name)).some(other => other !== id),
    120_000,
    () => cluster.run(host, 'service', 'ps', `app_${name}`),
  )
}

const command = ['sh', '-c', 'trap "exit 0" TERM; until [ -e /tmp/done ]; do sleep 0.2; done']
const bare = { image: 'skein/tools:1', command }
await shell(
  `docker create --name base --health-cmd true --health-interval 1s skein/tools:1 true && docker commit base checked:1`,
)
const services = {
  quick: { ...bare, command: 'true' },
  script: bare,
  unseen: bare,
  server: bare,
  checked: { ...bare, image: 'checked:1' },
}
const file = join(host.dir, 'compose.json')
writeFileSync(file, JSON.stringify({ services }))
await cluster.run(host, 'deploy', '--name', 'app', '-f', file)
await finish('script')

t.test("an image's health check declares a server", async t => {
  t.ok(await replaced('checked', () => finish('checked')))
})

t.test('a server comes back after docker stop', async t => {
  t.ok(await replaced('server', id => shell(`docker stop ${id}`)))
})

t.test('a server comes back after docker stop while the daemon is stopped', async t => {
  const stop = async (id: string): Promise<void> => {
    await cluster.stopDaemon(host)
    await finish('unseen')
    await shell(`docker stop ${id}`)
    await sleep(1_000)
    await cluster.startDaemon(host)
  }
  t.ok(await replaced('server', stop))
})

t.test('a server comes back after its host has stopped the daemon and the engine', async t => {
  const stop = async (): Promise<void> => {
    await cluster.stopDaemon(host)
    await host.stopEngine()
    await host.startEngine()
    await cluster.startDaemon(host)
  }
  t.ok(await replaced('server', stop))
})

t.test('a server comes back after a restart of the engine', async t => {
  t.ok(await replaced('server', () => host.stopEngine().then(() => host.startEngine())))
})

t.test('each script has run once, even if it exited while the daemon was stopped', async t => {
  for (const name of ['quick', 'script', 'unseen'])
    t.same([(await containers(name, '-a')).length, await containers(name)], [1, []], name)
})
