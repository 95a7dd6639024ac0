// Goal: a release that spans several services leaves the last working revision serving.
// Method: one real host, with requests through its proxy. A route moves to a service that crashes,
// returns errors and then starts slowly, and away from a sole replica that has stopped. A database
// changes its port while its migration does not, in an atomic deploy. So does a service whose route
// a failing frontend takes.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const ROUTED = { 'x-skein': { routes: ['shop.test:80,tls=off'] } }
const TOOLS = { image: 'skein/tools:1', init: true }

/** A server that responds with the output of a command, or with 500 if it fails. */
function server(command: string, delayS = 0) {
  const page = `#!/bin/sh
text=$$(${command}) || printf 'HTTP/1.0 500 Error\\r\\n'
printf 'Content-Type: text/plain\\r\\n\\r\\n%s' "$$text"`
  const start = `mkdir -p /www/cgi-bin; cd /www; printf %s "$$PAGE" >cgi-bin/page
chmod +x cgi-bin/page; sleep ${delayS}; exec httpd -f -p 80`
  return { ...TOOLS, environment: { PAGE: page }, command: ['sh', '-c', start] }
}

function withDatabase(port: number) {
  const command = `redis-server --protected-mode no --port ${port}`
  return {
    db: { image: 'skein/redis:7', command, volumes: ['data:/data'] },
    migrate: {
      ...TOOLS,
      command: ['sh', '-c', `sleep 2; redis-cli -h db set port ${port}`],
      depends_on: ['db'],
    },
    web: {
      ...server(`timeout 3 redis-cli -h db -p ${port} ping`),
      ...ROUTED,
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
    },
  }
}

t.setTimeout(600_000)

t.test('the site keeps working', { timeout: 600_000 }, async t => {
  const cluster = await clusterFor(t, 'releases', { hosts: 1, managers: 1 })
  const h1 = cluster.firstHost()
  const file = join(t.testdir(), 'compose.yml')
  const deploy = (services: object, ...flags: string[]) => {
    writeFileSync(file, JSON.stringify({ name: 'shop', services, volumes: { data: {} } }))
    return cluster.run(h1, 'deploy', '--detach', '--prune', ...flags, file)
  }
  const get = async (timeoutS = 8) => {
    await setTimeout(200)
    const wget = `timeout ${timeoutS} busybox wget -Y off -qO- --header Host:shop.test`.split(' ')
    return (await h1.exec([...wget, `http://${h1.address}/cgi-bin/page`])).stdout
  }
  const responsesUntil = async (text: string, timeoutS?: number) => {
    const seen = new Set<string>()
    await until(
      async () => seen.add(await get(timeoutS)).has(text),
      90_000,
      () => `no response was "${text}", only ${JSON.stringify([...seen])}`,
    )
    return [...seen]
  }

  const api = server('echo api')
  await deploy({ api: { ...api, ...ROUTED } })
  await responsesUntil('api')
  await deploy({ api, front: { ...TOOLS, command: ['false'], ...ROUTED } })
  const during = new Set<string>()
  for (let count = 0; count < 30; count++) during.add(await get())
  t.same([...during], ['api'], 'a service that crashes does not get the route')
  await deploy({ api, front: { ...server('false'), ...ROUTED } })
  await responsesUntil('')
  await responsesUntil('api')
  t.match((await cluster.skein(h1, 'status')).stdout, /shop_front.*5xx/s, 'one that fails loses it')
  await deploy({ api, front: { ...server('echo front', 15), ...ROUTED } })
  t.same(await responsesUntil('front'), ['api', 'front'], 'a slow one gets it without a gap')

  const stopsFirst = { deploy: { update_config: { order: 'stop-first' } } }
  await deploy({ sole: { ...server('echo sole'), ...stopsFirst, ...ROUTED } })
  await responsesUntil('sole')
  await deploy({
    sole: { ...TOOLS, ...stopsFirst, command: 'httpd -f -p 81' },
    next: { ...server('echo next', 15), ...ROUTED },
  })
  t.notOk((await responsesUntil('next', 35)).includes(''), 'held requests follow the route')

  await deploy(withDatabase(6379))
  await responsesUntil('PONG')
  // A revision must have served for a while before a later one can fall back to it.
  for (let count = 0; count < 100; count++) await get()
  await deploy(withDatabase(6380), '--atomic')
  await responsesUntil('')
  await responsesUntil('PONG')

  await deploy({ app: { ...server('echo app'), ...ROUTED } })
  await responsesUntil('app')
  for (let count = 0; count < 50; count++) await get()
  const app = { ...TOOLS, command: 'httpd -f -p 81' }
  await deploy({ app, proxy: { ...server('false'), ...ROUTED } }, '--atomic')
  await responsesUntil('')
  await responsesUntil('app')
  await deploy({ app, proxy: { ...server('echo proxy'), ...ROUTED } })
  t.notOk((await responsesUntil('proxy')).includes(''), 'the corrected frontend takes over')
})
