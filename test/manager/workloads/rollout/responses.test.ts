// Goal: a canary is judged worse only if its share of 5xx responses clearly is, counted over the
// same period as that of the old tasks.
// Method: call the pure functions with chosen counts, and with random traffic from equal tasks.
import t from 'tap'
import {
  addInterval,
  countsToStore,
  NO_RESPONSES,
  responsesByTask,
  type TaskResponses,
} from '../../../../manager/workloads/rollout/responses.ts'
import { make } from '../../../../proto/codec.ts'
import { type ResponseCounts, v1 } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { hasMoreServerErrors } from '../../../../services/release/traffic.ts'

type Share = readonly [errors: number, total: number]

const counts = ([errors, total]: Share, [othersErrors, othersTotal]: Share): ResponseCounts => ({
  total,
  errors,
  othersTotal,
  othersErrors,
})

t.test('the verdict requires a large and significant difference', async t => {
  const check = (isWorse: boolean, what: string, ...[a, b, c, d]: [...Share, ...Share]): void =>
    void t.equal(hasMoreServerErrors(counts([a, b], [c, d])), isWorse, what)
  check(true, 'seven errors alongside three good tasks', 7, 7, 0, 21)
  check(false, 'six errors alongside three good tasks', 6, 6, 0, 18)
  check(true, 'fourteen errors alongside one good task', 14, 14, 0, 14)
  check(false, 'thirteen errors alongside one good task', 13, 13, 0, 13)
  check(true, 'one request in twenty fails', 50, 1_000, 3, 3_000)
  check(true, 'all requests fail instead of 60%', 500, 500, 900, 1_500)
  check(false, 'a few errors alongside very many tasks', 4, 4, 0, 100_000)
  check(false, 'all tasks fail', 500, 500, 1_500, 1_500)
  check(false, 'significant, but under one percentage point', 900, 100_000, 0, 300_000)
  check(false, 'significant, but under twice the odds', 15_000, 100_000, 30_000, 300_000)
  check(false, 'the canary is better', 10, 1_000, 2_000, 3_000)
  check(false, 'the old tasks had no requests', 100, 100, 0, 0)
  check(false, 'the old tasks had too few requests', 100, 100, 0, 2)
})

t.test('testing after every request rarely reverts an equally good canary', async t => {
  const random = seededRandom(1)
  let reverted = 0
  for (let rollout = 0; rollout < 2_000; rollout++) {
    const share = [0.01, 0.05, 0.3, 0.9][rollout % 4] ?? 0
    const seen = { ...NO_RESPONSES }
    for (let request = 0; request < 1_000 && !hasMoreServerErrors(seen); request++) {
      const isCanary = random.next() < 0.25
      seen[isCanary ? 'total' : 'othersTotal']++
      if (random.next() < share) seen[isCanary ? 'errors' : 'othersErrors']++
    }
    if (hasMoreServerErrors(seen)) reverted++
  }
  t.ok(reverted <= 2, `${reverted} of 2,000`)
})

t.test('only the period in which both groups ran is counted', async t => {
  const isCanary = new Map(Object.entries({ new: true, old: false, replacement: false }))
  const sample = (tasks: Record<string, Share>): TaskResponses =>
    new Map(Object.entries(tasks).map(([id, [errors, total]]) => [id, { errors, total }]))
  const added = (before: Record<string, Share>, after: Record<string, Share>): ResponseCounts =>
    addInterval(NO_RESPONSES, [sample(before), sample(after)], isCanary)
  const before = { new: [1, 2], old: [500, 900] } as const
  const after = { new: [4, 12], old: [501, 930] } as const
  t.same(added(before, after), counts([3, 10], [1, 30]), 'without the history')
  t.same(added({ old: before.old }, after), NO_RESPONSES, 'the node had no canary yet')
  t.same(added(before, { ...after, old: [0, 30] }), NO_RESPONSES, 'the counters restarted')
  t.same(added({}, after), NO_RESPONSES, 'the proxy had reported nothing')
  t.same(
    added({ ...before, removed: [0, 0] }, { ...after, replacement: [9, 9], removed: [7, 7] }),
    counts([3, 10], [1, 30]),
    'without tasks that are new or unknown',
  )
})

t.test("a task's responses are summed over routes and status classes", async t => {
  const counters = { requests: 99, status_2xx: 4, status_4xx: 2, status_5xx: 1 }
  const route = make(v1.RouteCounters, { tasks: [{ taskId: 'a', counters }] })
  t.same([...responsesByTask([route, route])], [['a', { total: 14, errors: 2 }]])
})

t.test('counts are stored again only when they have grown noticeably', async t => {
  const stored = counts([0, 100], [0, 300])
  t.equal(countsToStore(stored, counts([0, 110], [0, 330])), stored)
  t.match(countsToStore(stored, counts([0, 130], [0, 330])), { total: 130 })
  t.match(countsToStore(stored, counts([1, 101], [0, 300])), { errors: 1 })
})
