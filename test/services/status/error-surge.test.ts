// Goal: a lasting jump in a route's 5xx share is a problem within 30 s, and other errors are not.
// Method: feed a proxy's tracker with traffic at the proxy's sampling intervals, and judge its
// counts as the leader does.
import t from 'tap'
import { SurgeTracker } from '../../../agent/proxy/haproxy/error-surge.ts'
import { withResponses } from '../../../manager/api/route/responses.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { routeCheck } from '../../../services/status/domains.ts'
import { World } from '../../manager/world.ts'

const ROUTE = make(v1.RouteStatus, { id: 'a.test', state: 'serving' })
const { store } = new World()

/** Returns the seconds of ten minutes at which the route has a problem. */
function reported(traffic: (second: number) => readonly [total: number, errors: number]): number[] {
  const tracker = new SurgeTracker()
  let counts = { total: 0, errors: 0 }
  return Array.from({ length: 600 }, (_, at) => at + 1).filter(second => {
    const [[total, errors], nowMs] = [traffic(second), second * 1_000]
    counts = { total: counts.total + total, errors: counts.errors + errors }
    if (second % (tracker.current(nowMs) ? 2 : 16) === 0) {
      tracker.record(counts, nowMs)
      counts = { total: 0, errors: 0 }
    }
    const counters = [make(v1.RouteCounters, { routeId: ROUTE.id, surge: tracker.current(nowMs) })]
    return store.view(tx =>
      routeCheck(tx, [], new Set())(withResponses(tx, ROUTE, counters, nowMs)),
    )
  })
}

t.test('a jump is reported within 30 s, for as long as it lasts', async t => {
  for (let start = 64; start < 80; start += 3) {
    const seconds = reported(at => [10, at >= start && at < 500 ? 3 : 0])
    const [first = Infinity, last = 0] = [seconds[0], seconds.at(-1)]
    t.ok(first - start <= 30 && last >= 500 && last <= 515, `from ${first} to ${last}`)
    t.equal(seconds.length, last - first + 1)
  }
})

t.test('other errors are not reported', async t => {
  const cases: Record<string, Parameters<typeof reported>[0]> = {
    'a burst across two samples': at => [100, at > 61 && at < 68 ? 100 : 0],
    'a steady share': () => [10, 2],
    'a small share': at => [100, at > 60 ? 2 : 0],
    'an idle site': at => (at < 30 ? [10, 0] : at % 15 === 0 ? [1, 1] : [0, 0]),
    'a burst, then one error': at =>
      at < 30 ? [10, 0] : at === 64 ? [30, 30] : at === 90 ? [2, 1] : [0, 0],
  }
  for (const [name, traffic] of Object.entries(cases)) t.same(reported(traffic), [], name)
})
