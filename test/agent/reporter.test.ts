// Goal: the latest status of every task reaches a manager in size-limited messages, even when
// sessions are interrupted.
// Method: run the real reporter against a simulated manager in virtual time, with random
// interruptions and acknowledgements.
import * as fc from 'fast-check'
import t from 'tap'
import { Reporter } from '../../agent/reporter.ts'
import { make } from '../../proto/codec.ts'
import { type AgentMessage, type Task, TaskState, type TaskStatus, v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'

const task = (id: string, message: string, state = TaskState.RUNNING): Task => {
  const status = make(v1.TaskStatus, { state, message })
  return make(v1.Task, { id, desiredState: TaskState.RUNNING, status })
}

const batches = (sent: readonly AgentMessage[]) =>
  sent.flatMap(one => (one.message === 'report' ? [one.report] : []))

t.test('a burst becomes one message with the latest status of each task', async t => {
  const clock = new SimClock()
  const reporter = new Reporter(clock)
  const sent: AgentMessage[] = []
  reporter.attach(message => sent.push(message))
  for (let round = 0; round < 5; round++)
    for (let id = 0; id < 10; id++) reporter.report(task(`t${id}`, `${round}`))
  clock.advance(50)
  t.equal(sent.length, 1)
  t.equal(batches(sent)[0]?.tasks.length, 10)
  t.ok(batches(sent)[0]?.tasks.every(report => report.status?.message === '4'))
})

t.test('the first status is sent soon, the following ones at intervals', async t => {
  const clock = new SimClock()
  const reporter = new Reporter(clock)
  const sentMs: number[] = []
  reporter.attach(() => sentMs.push(clock.monotonic()))
  for (let n = 0; n < 30; n++) {
    reporter.report(task(`t${n}`, 'x'))
    clock.advance(10)
  }
  t.same(sentMs, [3, 103, 203])
})

t.test('delays a transitional state so that it can be sent with more important ones', async t => {
  const clock = new SimClock()
  const reporter = new Reporter(clock)
  const sent: { atMs: number; tasks: readonly string[] }[] = []
  reporter.attach(message => {
    const [batch] = batches([message])
    sent.push({ atMs: clock.monotonic(), tasks: (batch?.tasks ?? []).map(one => one.taskId) })
  })
  const waiting = task('ready', '', TaskState.READY)
  const broken = task('stuck', '', TaskState.PREPARING)
  reporter.report(task('pulls', '', TaskState.PREPARING))
  clock.advance(500)
  t.same(sent, [])
  clock.advance(500)
  t.same(
    sent,
    [{ atMs: 1_000, tasks: ['pulls'] }],
    'a transitional state alone is sent after one second',
  )
  reporter.report(task('pulls', '', TaskState.STARTING))
  clock.advance(10)
  reporter.report(task('runs', ''))
  clock.advance(100)
  t.same(sent.slice(1), [{ atMs: 1_100, tasks: ['pulls', 'runs'] }])
  reporter.report({ ...waiting, desiredState: TaskState.READY })
  clock.advance(100)
  reporter.report({ ...broken, status: make(v1.TaskStatus, { error: 'no such image' }) })
  clock.advance(100)
  t.same(
    sent.slice(2).map(one => one.tasks),
    [['ready'], ['stuck']],
    'states that wait for the managers, and errors, are reported promptly',
  )
})

t.test('an acknowledgement does not trigger early delivery of a deferred status', async t => {
  const clock = new SimClock()
  const reporter = new Reporter(clock)
  const sentMs: number[] = []
  reporter.attach(() => sentMs.push(clock.monotonic()))
  reporter.report(task('runs', ''))
  clock.advance(10)
  reporter.report(task('pulls', '', TaskState.PREPARING))
  reporter.acknowledge(1)
  clock.advance(2_000)
  t.same(sentMs, [3, 1_010])
})

t.test('only a few messages are sent without an acknowledgement', async t => {
  const clock = new SimClock()
  const reporter = new Reporter(clock)
  const sent: AgentMessage[] = []
  reporter.attach(message => sent.push(message))
  for (let id = 0; id < 5_000; id++) reporter.report(task(`t${id}`, 'x'))
  clock.advance(1_000)
  t.equal(sent.length, 4)
  t.equal(reporter.queueLength, 5_000)
  for (let sequence = 1; sequence <= 10; sequence++) reporter.acknowledge(sequence)
  t.equal(reporter.queueLength, 0)
})

t.test('a new session sends only the statuses that the managers do not have', async t => {
  const clock = new SimClock()
  const reporter = new Reporter(clock)
  reporter.attach(() => undefined)
  for (const id of ['stored', 'refused']) reporter.report(task(id, 'new'))
  clock.advance(100)
  reporter.acknowledge(1)
  reporter.report(task('under-way', 'new'))
  clock.advance(100)
  reporter.detach()
  const sent: AgentMessage[] = []
  const ids = () => batches(sent).map(({ tasks }) => tasks.map(({ taskId }) => taskId))
  reporter.attach(message => sent.push(message))
  t.same(ids(), [['under-way']])
  const stored = task('stored', 'new')
  const status = make(v1.TaskStatus, { ...stored.status, appliedAtMs: 5, runningAtMs: 5 })
  reporter.compare([{ ...stored, status }, task('refused', 'old'), task('under-way', 'old')])
  t.same(ids(), [['under-way'], ['refused']])
})

t.test('the managers eventually have the latest status of every task', async () => {
  const event = fc.oneof(
    fc.record({ kind: fc.constant('report'), id: fc.nat(4) }),
    fc.record({ kind: fc.constantFrom('break', 'ack', 'wait'), id: fc.constant(0) }),
  )
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 60 }), events => {
      const clock = new SimClock()
      const reporter = new Reporter(clock)
      const known = new Map<string, string>()
      let pending: {
        sequence: number
        tasks: readonly { taskId: string; status: TaskStatus | null }[]
      }[] = []
      const open = (): void => {
        pending = []
        reporter.attach(message => {
          if (message.message === 'report') pending.push(message.report)
        })
      }
      const acknowledge = (): void => {
        const batch = pending.shift()
        if (!batch) return
        for (const report of batch.tasks) known.set(report.taskId, report.status?.message ?? '')
        reporter.acknowledge(batch.sequence)
      }
      const newest = new Map<string, string>()
      open()
      for (const [at, { kind, id }] of events.entries()) {
        if (kind === 'report') {
          newest.set(`t${id}`, `${at}`)
          reporter.report(task(`t${id}`, `${at}`))
        } else if (kind === 'ack') acknowledge()
        else if (kind === 'wait') clock.advance(30)
        else {
          reporter.detach()
          open()
        }
      }
      for (let rounds = 0; rounds < 30; rounds++) {
        clock.advance(30)
        acknowledge()
      }
      return (
        reporter.queueLength === 0 &&
        [...newest].every(([task, message]) => known.get(task) === message)
      )
    }),
  )
})
