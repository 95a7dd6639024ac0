// Goal: with 20, 150 and 20 clients, the count goes 2, 8, 2, with no failed request or revision.
// Method: two hosts with proxies, a server that waits 500 ms, and the real five-minute window.
// Runs alone: the proxies count only the requests that they have had the CPU to accept.
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'
import { autoscaledWeb } from './fixture.ts'

t.setTimeout(900_000)
const cluster = await clusterFor(t, 'autoscale-cycle', { hosts: 2, managers: 1 })

t.test('the count follows the clients', { timeout: 800_000 }, async t => {
  const web = await autoscaledWeb(t, cluster, 'min=2,max=10,requests=20', 500)
  web.setClients(20)
  await sleep(10_000)
  const stepMs = Date.now()
  web.setClients(150)
  await web.untilReplicas('8/8', 120_000)
  await sleep(10_000)
  web.setClients(20)
  await web.untilReplicas('2/2', 450_000)
  // The removed tasks finish their requests after the count has changed.
  await sleep(10_000)
  const [decisions, results] = [await web.decisions(), await web.results()]
  t.comment(`decided ${Date.parse(decisions[0]?.Time ?? '') - stepMs} ms after the step`)
  t.comment(JSON.stringify({ decisions, results }))
  t.strictSame(
    decisions.map(({ From, To }) => `${From} to ${To}`),
    ['2 to 8', '8 to 2'],
  )
  t.strictSame(Object.keys(results), ['200'])
  t.equal((await cluster.rows(cluster.firstHost(), 'service', 'history', 'web')).length, 1)
})
