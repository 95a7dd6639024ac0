// Goal: a writable mount forces stop-first, unless it is a system path that tasks can share.
// Method: update services that have one such mount with the real CLI, and read the plans and tasks.
import t from 'tap'
import { aCluster } from './cluster.ts'

const SHAREABLE = [
  '/var/run/docker.sock',
  '/run/docker.sock',
  '//var/run/docker.sock',
  '/run/skein',
  '/run/skein/local.sock',
  '/etc/localtime',
  '/etc/timezone',
  '/etc/machine-id',
  '/usr/share/zoneinfo/UTC',
  '/dev/urandom',
]
const EXCLUSIVE = [
  '/',
  '/dev',
  '/dev/ttyUSB0',
  '/dev/shm',
  '/etc',
  '/etc/hosts',
  '/run',
  '/run/app',
  '/run/skein/proxy',
  '/srv/app.sock',
  '/sys',
  '/tmp',
  '/var/lib/docker',
]
const ROUTE = 'x-skein: { routes: [a.example.com] }'
const START_FIRST = 'deploy: { update_config: { order: start-first } }'

const file = (version: number, sources: readonly string[], keys: string) => ({
  'compose.yml': `services:
  web:
    image: web:${version}
    volumes: ${JSON.stringify(sources.map((source, i) => `${source}:/mnt/${i}`))}
    ${keys}`,
})

for (const keys of [ROUTE, START_FIRST])
  t.test(`shareable paths allow start-first with ${keys}`, async t => {
    const cluster = await aCluster(t, { nodes: [{}] })
    const sources = ['/var/run/docker.sock', '/etc/localtime']
    await cluster.deploy(file(1, sources, keys))
    const { output, exit } = await cluster.deploy(file(2, sources, keys))
    t.equal(exit, 0)
    t.match(output, 'start-first; no interruption')
    const tasks = cluster.store.view(tx => tx.list('task'))
    t.same(
      tasks.flatMap(({ leaving }) => leaving?.stopFirst ?? []),
      [''],
      'the old task did not stop first',
    )
  })

t.test('any other writable path is stop-first, also beside a socket', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  await cluster.deploy(file(1, [], START_FIRST))
  const plan = async (...sources: string[]): Promise<string> =>
    (await cluster.deploy(file(2, sources, START_FIRST), '--dry-run')).output
  for (const path of SHAREABLE) t.match(await plan(path), 'start-first; no interruption', path)
  for (const path of EXCLUSIVE)
    t.match(await plan('/run/docker.sock', path), `one task at a time may write to ${path};`, path)
})

t.test('a stored stop-first order and its task stay', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const sources = ['/var/run/docker.sock']
  const stopFirst = `${ROUTE}\n    deploy: { update_config: { order: stop-first } }`
  await cluster.deploy(file(1, sources, stopFirst))
  const taskIds = (): string[] => cluster.store.view(tx => tx.list('task').map(({ id }) => id))
  const before = taskIds()
  await cluster.deploy(file(1, sources, ROUTE))
  t.same(taskIds(), before)
  const { output } = await cluster.deploy(file(2, sources, ROUTE), '--dry-run')
  t.match(output, 'that order is kept from an earlier deploy')
})

t.test('a service with a socket can be autoscaled, and one with a device cannot', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const keys = 'x-skein: { autoscale: { min: 1, max: 2, cpus: 0.5 } }'
  t.has(await cluster.deploy(file(1, ['/var/run/docker.sock'], keys)), { exit: 0 })
  const { output } = await cluster.deploy(file(1, ['/dev/ttyUSB0'], keys))
  t.match(output, 'cannot be used with the writable mount')
})
