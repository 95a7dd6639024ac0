// Goal: no request is lost when a service's tasks move, and the cluster can explain each move
// afterwards.
// Method: sends requests on keep-alive connections and on new connections, plus one request with a
// long-running response. Requests come from a task that uses the service name, and from outside
// through a node that has no replica. Meanwhile the service is updated and scaled, a node is
// drained, and the cluster is rebalanced. `npm run load` does the same for longer. Finally, a
// version that starts returning errors is rolled out with a canary.
import t from 'tap'
import { loadWhileFailing } from '../load/canary.ts'
import { HOSTS, loadWhileMoving } from '../load/load.ts'
import { clusterFor } from '../support/e2e.ts'

const cluster = await clusterFor(t, 'load', { hosts: HOSTS, managers: 1 })
const requests = {
  encrypted: false,
  perSecond: 150,
  streamSeconds: 10,
  log: (line: string) => t.comment(line),
}

t.test('no request fails while tasks move', async t => {
  const plan = { ...requests, updates: 1, scalings: 1, drains: 1 }
  const { sent, failures, unexplained } = await loadWhileMoving(cluster, plan)
  t.same(failures.slice(0, 20), [], `${failures.length} of ${sent} requests failed`)
  // On a busy machine the client sends fewer requests than planned.
  t.ok(sent > 500, `${sent} requests were sent`)
  t.same(unexplained, [], 'events, why and service ps explain every move')
})

t.test('reverts a canary that starts returning errors', async t => {
  const canary = await loadWhileFailing(cluster, requests)
  t.same(canary.failures.slice(0, 20), [], 'only the bad version fails requests')
  t.ok(
    canary.answeredBadly > 0,
    `the bad version handled ${canary.answeredBadly} of ${canary.sent} requests`,
  )
  t.comment(`the old version was restored after ${canary.backMs} ms`)
  t.same(canary.faults, [])
})
