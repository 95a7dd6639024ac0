// Goal: a node reports its smoothed load once per session and after noticeable changes only.
// Method: feed readings to the tracker in virtual time.
import t from 'tap'
import { LoadTracker, WARM_UP_MS } from '../../../agent/usage/load.ts'
import type { UsageReading } from '../../../agent/usage/meters.ts'
import type { LoadReport } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'

function reading(mib: number): UsageReading {
  const bytes = mib * 2 ** 20
  return { cpuSeconds: 0, memoryBytes: bytes, residentBytes: bytes, receivedBytes: 0, sentBytes: 0 }
}

function aNode() {
  const clock = new SimClock()
  const tracker = new LoadTracker(clock, 'kernel')
  const sample = (hostMib: number, taskMib: number): LoadReport | undefined => {
    clock.advance(5_000)
    tracker.add(reading(hostMib), new Map([['t1', reading(taskMib)]]))
    return tracker.take(false)
  }
  return { clock, tracker, sample }
}

t.test('a steady node reports again only when its task has warmed up', async t => {
  const { tracker, sample } = aNode()
  t.equal(tracker.take(true), undefined, 'nothing is known before the first sample')
  t.match(sample(1_500, 1_000), {
    outside: { memoryMib: 500 },
    tasks: [{ taskId: 't1', memoryMib: 1_000, warmingUp: true }],
    kernelId: 'kernel',
  })
  const later = Array.from({ length: WARM_UP_MS / 1_000 }, (_, at) =>
    sample(1_500 + (at % 7) * 9, 1_000 + (at % 3) * 20),
  )
  t.match(later.filter(Boolean), { length: 1, 0: { tasks: [{ warmingUp: false }] } })
  t.ok(tracker.take(true), 'a new session gets a report')
})

t.test("a task's memory rises at once and falls gradually", async t => {
  const { sample } = aNode()
  sample(100, 100)
  t.equal(sample(2_000, 2_000)?.tasks[0]?.memoryMib, 2_000)
  t.equal(sample(100, 100), undefined)
  t.equal(sample(100, 100)?.tasks[0]?.memoryMib, 1_708)
})

t.test('the report is withdrawn if sampling stops or the host cannot be measured', async t => {
  const { clock, tracker, sample } = aNode()
  sample(200, 100)
  clock.advance(61_000)
  t.match(tracker.take(false), { outside: null })
  t.equal(tracker.take(false), undefined)
  t.ok(sample(200, 100)?.outside)
  t.match(sample(NaN, 100), { outside: null })
})
