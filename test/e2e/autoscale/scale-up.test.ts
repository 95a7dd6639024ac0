// Goal: real requests and real CPU usage add tasks, and the commands report and suspend that.
// Method: one host. The server is slow, so that the clients' requests are nearly always in flight.
import t from 'tap'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { autoscaledWeb } from './fixture.ts'

const cluster = await clusterFor(t, 'autoscale', { hosts: 1, managers: 1 })
const host = cluster.firstHost()

t.test('the count follows the load', async t => {
  // This service starts first, because a task's CPU usage is ignored while it is new.
  await cluster.run(
    host,
    ...'service create -d --name busy --autoscale max=2,cpus=0.002 --limit-cpu 0.05'.split(' '),
    ...'--stop-signal SIGKILL skein/tools:1 sh -c'.split(' '),
    'while :; do :; done',
  )
  const web = await autoscaledWeb(t, cluster, 'min=1,max=3,requests=5', 1_000)
  web.setClients(30)
  await web.untilReplicas('3/3', 60_000)
  t.match(await web.skein('service', 'ls'), / 3\/3 \(auto 1-3\) /)
  t.match(await web.skein('why', 'web'), /→ 3: [\d.]+ requests in flight \(target: 5 per task\)/)
  t.match(await web.skein('events', '--since', '10m', '--no-follow'), /autoscale.*in flight/)
  t.equal((await cluster.rows(host, 'service', 'history', 'web')).length, 1)

  const { stderr } = await cluster.skein(host, 'service', 'scale', 'web=2')
  t.match(stderr, 'autoscaling is suspended; to resume it, run: skein service update --autoscale')
  t.match(await web.skein('service', 'ls'), / 2\/2 \(auto 1-3, suspended\) /)
  await web.skein('service', 'update', '-d', '--autoscale', 'resume', 'web')
  await web.untilReplicas('3/3', 60_000)
  await web.skein('service', 'update', '-d', '--no-autoscale', 'web')
  t.match(await web.skein('service', 'ls'), / web +replicated +3\/3 +skein/)
  t.strictSame(Object.keys(await web.results()), ['200'])

  await until(
    async () => /1 → 2: [\d.]+ CPUs in use/.test(await web.skein('why', 'busy')),
    90_000,
    () => web.skein('why', 'busy'),
  )
})
