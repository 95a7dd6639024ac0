// Goal: a service's 24-hour timeline reflects its events, and event lists group related events.
// Method: use event fixtures, and events from an in-memory cluster fetched through the console's
// server.
import t from 'tap'
import { ActivityTracker, PERIOD_MS } from '../../daemon/api/console/day.ts'
import { ServiceActivityReader } from '../../daemon/api/console/day-reader.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import { type Event, v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { dayText, momentOf, tickText, ticksOf } from '../../web/model/day.ts'
import { groupsOf, outcomeSuffix } from '../../web/model/event-groups.ts'
import { eventsPath, momentOf as momentIn } from '../../web/model/moment.ts'

const [MINUTE, HOUR] = [60_000, 3_600_000]
const DAY = 24 * HOUR
let version = 0
const event = (init: InitOf<typeof v1.Event>): Event =>
  make(v1.Event, { version: ++version, serviceId: 's', name: 'web.1', kind: 'task', ...init })
const service = (action: string, atMs: number): Event =>
  event({ kind: 'service', action, atMs, objectId: 's', name: 'web' })
const task = (action: string, id: string, atMs: number, cause?: Event): Event =>
  event({ action, objectId: id, atMs, causeVersion: cause?.version ?? 0 })

t.test(
  'each half-hour period distinguishes failures, pending tasks, restarts and changes',
  async t => {
    const day = new ActivityTracker()
    const made = service('create', 0)
    const failed = task('failed', 'a', 5 * HOUR)
    for (const each of [
      made,
      task('create', 'a', 0, made),
      task('assign', 'a', 1),
      failed,
      task('create', 'b', 5 * HOUR, failed),
      task('assign', 'b', 6 * HOUR + 5 * MINUTE),
      service('update', 8 * HOUR),
      task('create', 'c', 10 * HOUR, failed),
    ])
      day.note(each)
    const known = day.of(['s', 'other'], DAY - 1)
    t.same(known.services, {
      s: [
        { at: 0, changes: 1 },
        { at: 10, failures: 1, restarts: 1, hasWaited: true },
        { at: 11, hasWaited: true },
        { at: 12, hasWaited: true },
        { at: 16, changes: 1 },
        { at: 20, restarts: 1, hasWaited: true },
        ...Array.from({ length: 27 }, (_, at) => ({ at: 21 + at, hasWaited: true })),
      ],
    })
    day.note(task('assign', 'c', 10 * HOUR + 1))
    day.prune(DAY + 6 * HOUR)
    t.same(day.of(['s'], DAY + 6 * HOUR).services, {
      s: [
        { at: 3, changes: 1 },
        { at: 7, restarts: 1 },
      ],
    })
  },
)

t.test('the next run of a job is not counted as a restart', async t => {
  const day = new ActivityTracker()
  const done = task('complete', 'a', HOUR)
  for (const each of [done, task('create', 'b', 2 * HOUR, done), task('assign', 'b', 2 * HOUR)])
    day.note(each)
  t.same(day.of(['s'], DAY).services, {})
})

t.test('the timeline shows the worst state of each period and marks unknown periods', async t => {
  const marks = [
    { at: 1, failures: 2, restarts: 2 },
    { at: 2, changes: 1 },
  ]
  const known = { startMs: 0, periodMs: PERIOD_MS, periods: 4, knownSinceMs: 0, services: {} }
  t.same(ticksOf(known, marks, 0), ['quiet', 'failed', 'quiet', 'quiet'])
  t.equal(
    ticksOf(known, [], PERIOD_MS)[0],
    'unknown',
    'the period before the service was created is unknown',
  )
  t.equal(dayText(marks), '2 failures, 2 restarts, 1 change')
  t.equal(dayText([]), 'no events')
  t.match(tickText({ ...known, knownSinceMs: PERIOD_MS }, [], 0), /: no data$/)
  t.equal(momentOf(known, marks), 1.5 * PERIOD_MS, 'links to the latest failure')
})

t.test('the timeline retains its history after the managers discard older events', async t => {
  const clock = new SimClock(DAY)
  const kept = [service('create', 10 * HOUR), task('failed', 'a', 11 * HOUR)]
  let cut = false
  const asked: number[] = []
  const calls = {
    unary: async (_service: string, method: string, request: { readonly afterVersion: number }) => {
      if (method === 'listServices') return { services: [{ id: 's' }] }
      asked.push(request.afterVersion)
      const events = kept.filter(each => each.version > request.afterVersion)
      return { events: events.slice(0, 1), more: events.length > 1, version, cut }
    },
  } as unknown as UserCalls
  const reader = new ServiceActivityReader(calls, clock)
  const ask = () => reader.activityFor({ nodeId: '', role: 'person', address: '' })
  reader.start()
  clock.advance(5 * MINUTE)
  t.equal(asked.length, 1, 'reads events before the first request')
  const before = await ask()
  t.equal(before.knownSinceMs, 0)
  t.equal(before.services['s']?.length, 2)
  kept.splice(0, 2, task('failed', 'b', 20 * HOUR))
  cut = true
  const after = await ask()
  t.equal(after.knownSinceMs, 20 * HOUR, 'earlier events may be missing')
  t.equal(after.services['s']?.length, 3, 'previously read events are retained')
  asked.length = 0
  clock.advance(5 * MINUTE)
  t.equal(asked.length, 1, 'keeps reading events without requests')
  reader.close()
})

t.test('a task does not stay pending forever if its scheduling event was missed', async t => {
  const clock = new SimClock(DAY)
  let page = { events: [task('create', 'a', HOUR)], cut: false }
  const calls = {
    unary: async (_service: string, method: string) =>
      method === 'listServices' ? { services: [{ id: 's' }] } : { ...page, more: false, version },
  } as unknown as UserCalls
  const reader = new ServiceActivityReader(calls, clock)
  t.teardown(() => reader.close())
  const waits = async (): Promise<boolean> => {
    const { services } = await reader.activityFor({ nodeId: '', role: 'person', address: '' })
    return (services['s'] ?? []).some(mark => mark.hasWaited)
  }
  t.ok(await waits())
  page = { events: [], cut: true }
  t.notOk(await waits())
})

t.test('groups events under the event that caused them', async t => {
  const made = service('update', 0)
  const create = task('create', 'a', 1, made)
  const began = service('update-begin', 2)
  const run = task('running', 'a', 3)
  const end = service('update-complete', 4)
  const first = task('failed', 'a', MINUTE)
  const next = task('create', 'b', MINUTE, first)
  const second = task('failed', 'b', 2 * MINUTE)
  const node = event({ kind: 'node', action: 'down', objectId: 'n', serviceId: '', atMs: HOUR })
  const moved = task('create', 'c', HOUR, node)
  const all = [made, create, began, run, end, first, next, second, node, moved]
  const groups = groupsOf(all)
  t.same(
    groups.map(({ event, rest }) => [event, rest]),
    [
      [node, [moved]],
      [second, [next, first]],
      [made, [end, run, began, create]],
    ],
  )
  t.same(
    groups.map(({ event, rest }) => outcomeSuffix(event, rest)),
    ['', ', after 1 earlier failure', ', update completed'],
  )
})

t.test('an events URL contains a time and a filter', async t => {
  const atMs = Date.UTC(2026, 11, 22, 1, 2, 3)
  t.equal(eventsPath(atMs, 'a/b'), '/events/2026-12-22T01:02:03Z/a%2Fb')
  t.equal(eventsPath(undefined), '/events')
  t.equal(eventsPath(undefined, 'web'), '/events/now/web')
  t.same(['2026-12-22T01:02:03Z', 'now', '', 'x'].map(momentIn), [
    atMs,
    undefined,
    undefined,
    undefined,
  ])
})
