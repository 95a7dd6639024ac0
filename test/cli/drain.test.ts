// Goal: a drain waits until the node is empty, and explains any tasks that remain.
// Method: wait in virtual time against in-memory managers.
import t from 'tap'
import type { Api } from '../../cli/connection.ts'
import type { CommandContext } from '../../cli/context.ts'
import { waitUntilDrained } from '../../cli/drain/wait.ts'
import { Exit } from '../../cli/failure.ts'
import { Scope } from '../../cli/scope.ts'
import { type Service, type Task, TaskState, v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { aService, aTask } from './builders.ts'
import { make } from '../../proto/codec.ts'

const web = aService()
/** A standalone container. */
const box: Task = {
  ...aTask(aService({ name: 'box' }), { id: 'box', slot: 0 }),
  serviceId: '',
  containerWorkloadId: 'c1',
}

/** Waits for n1 to drain. `tasksAt` returns the cluster's tasks at a given virtual time. */
async function drain(
  tasksAt: (nowMs: number) => readonly Task[],
  timeoutMs?: number,
): Promise<{ readonly passedMs: number; readonly error: unknown }> {
  const clock = new SimClock()
  const control = {
    listVolumes: async () => ({ volumes: [] }),
    listTasks: async ({ nodeId }: { nodeId?: string }) => ({
      tasks: tasksAt(clock.now()).filter(task => nodeId === undefined || task.nodeId === nodeId),
    }),
  }
  const context = {
    clock,
    interrupt: new AbortController().signal,
    scope: new Scope(clock, new AbortController().signal),
    stderr: { isTty: false },
    env: {},
  } as unknown as CommandContext
  const display = { show: () => undefined, print: () => undefined, end: () => undefined }
  const node = { id: 'n1', name: 'host-n1', reference: 'host-n1' }
  const api = { control } as unknown as Api
  let result: { passedMs: number; error: unknown } | undefined
  const startMs = clock.monotonic()
  void waitUntilDrained(context, api, display, node, timeoutMs).then(
    () => (result = { passedMs: clock.monotonic() - startMs, error: undefined }),
    (error: unknown) => (result = { passedMs: clock.monotonic() - startMs, error }),
  )
  for (let i = 0; i < 2_000 && result === undefined; i++) {
    await new Promise(resolve => setImmediate(resolve))
    if (result === undefined) clock.advance(100)
  }
  if (result === undefined) throw new Error('the drain did not finish within 200 virtual seconds')
  return result
}

const here = (service: Service): Task => aTask(service, { slot: 1, nodeId: 'n1', id: 'old' })

t.test('the wait includes data that has to leave after its task has stopped', async t => {
  const pending = (moveObstacle: string): Task => ({
    ...here(web),
    nodeId: '',
    status: make(v1.TaskStatus, { state: TaskState.PENDING, error: 'its volume is on n1' }),
    storage: make(v1.TaskStorage, { awaitsDataFrom: 'n1', moveObstacle }),
  })
  const { passedMs, error } = await drain(nowMs => (nowMs < 20_000 ? [pending('')] : []))
  t.same([passedMs >= 20_000, error], [true, undefined])
  t.match((await drain(() => [pending('no space left')])).error, { exit: Exit.UNPLACEABLE })
})

t.test('the wait ends when the node is empty', async t => {
  const { passedMs, error } = await drain(nowMs => (nowMs < 3_000 ? [here(web), box] : [box]))
  t.equal(error, undefined)
  t.ok(passedMs >= 3_000 && passedMs < 4_000, `${passedMs} ms`)
})

t.test('exits with code 6 and the reason when a replacement task cannot be scheduled', async t => {
  const waiting = aTask(web, { slot: 1, nodeId: '', id: 'new', state: TaskState.PENDING })
  const stuck = { ...waiting, status: { ...waiting.status, error: 'no suitable node (x)' } }
  const { passedMs, error } = await drain(() => [here(web), stuck as Task])
  t.match(error, { exit: Exit.UNPLACEABLE, why: ['web.1: no suitable node (x)'] })
  t.match(error, { message: /1 task is still on host-n1/ })
  t.ok(passedMs >= 15_000 && passedMs < 17_000, `${passedMs} ms`)
})

t.test('times out with exit code 3 when a task does not stop', async t => {
  const { passedMs, error } = await drain(() => [here(web)], 5_000)
  t.match(error, { exit: Exit.TIMEOUT })
  t.equal(passedMs, 5_000)
})

t.test('a leader change only delays the drain', async t => {
  const { error } = await drain(nowMs => {
    if (nowMs > 1_000 && nowMs < 8_000) throw new StatusError('Unavailable', 'no leader')
    return nowMs < 10_000 ? [here(web)] : []
  })
  t.equal(error, undefined)
})
