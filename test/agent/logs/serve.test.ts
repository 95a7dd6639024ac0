// Goal: following a log yields every line exactly once, no matter when the engine closes its
// stream.
// Method: in virtual time, run serveLogs against an engine that closes each stream after sending
// the existing lines.
import t from 'tap'
import type { Executor } from '../../../agent/executor/types.ts'
import { serveLogs } from '../../../agent/logs/serve.ts'
import { make } from '../../../proto/codec.ts'
import { type LogEntry, type StreamFrame, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { silentLog } from '../../../runtime/log.ts'
import { advance } from '../builders.ts'

t.test('follows a task’s log from before the task is assigned until it exits', async t => {
  const clock = new SimClock(1_000_000)
  const written: LogEntry[] = []
  const write = (text: string): void => {
    written.push(make(v1.LogEntry, { taskId: 't', timeMs: clock.now(), data: Buffer.from(text) }))
  }
  const logs: Executor['logs'] = async function* (_task, { sinceMs }) {
    yield* written.filter(({ timeMs }) => timeMs >= sinceMs)
  }
  let task: Task | undefined
  const reach = async (state: TaskState): Promise<void> => {
    task = make(v1.Task, { id: 't', status: { state } })
    await advance(clock, 2_000, 250)
  }
  const [agent, manager] = duplexPair<StreamFrame, StreamFrame>()
  const got: string[] = []
  manager.onMessage(({ log, end }) => {
    if (log || end) got.push(log ? Buffer.from(log.data).toString() : 'end')
  })
  const query = make(v1.LogsQuery, { taskIds: ['t'], follow: true, tail: -1 })
  const deps = {
    clock,
    log: silentLog,
    executor: { logs } as Executor,
    task: () => task,
    allTasks: () => [],
  }
  const served = serveLogs(make(v1.StreamRequest, { id: 's' }), query, agent, deps)
  await advance(clock, 1_000, 250)
  await reach(TaskState.READY)
  write('one')
  await reach(TaskState.RUNNING)
  write('two')
  await reach(TaskState.RUNNING)
  write('three')
  await reach(TaskState.COMPLETE)
  await served
  t.same(got, ['one', 'two', 'three', 'end'])
})
