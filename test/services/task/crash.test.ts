// Goal: a task that fails repeatedly is restarted with increasing delays, up to a limit, and the
// crash loop is reported.
// Method: check the delays with examples and properties, and check the description of one crash
// loop.
import * as fc from 'fast-check'
import t from 'tap'
import { make, type InitOf } from '../../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../../proto/index.ts'
import {
  STABLE_RUN_MS,
  crashesAfter,
  crashLoopText,
  restartDelayMs,
  RESTART_DELAY_MAX_MS,
} from '../../../services/task/crash.ts'

const POLICY = { delayMs: 5_000, maxAttempts: 0 }
const aTask = (init: InitOf<typeof v1.Task>): Task =>
  make(v1.Task, { serviceId: 's', serviceName: 'web', slot: 1, ...init })

t.test('the first restart uses the policy’s delay, and later restarts back off', async t => {
  const about = [5, 5, 10, 20, 40, 80, 160, 300, 300]
  for (const [crashes, seconds] of about.entries()) {
    const delayMs = restartDelayMs(POLICY, crashes, 'x')
    const slack = crashes < 2 ? 0 : seconds * 100
    t.ok(Math.abs(delayMs - seconds * 1_000) <= slack, `${crashes} failures: ${delayMs} ms`)
  }
  t.equal(restartDelayMs({ delayMs: 0, maxAttempts: 0 }, 1, 'x'), 0)
  t.ok(
    restartDelayMs({ delayMs: 0, maxAttempts: 0 }, 5, 'x') > 5_000,
    'a zero delay also backs off',
  )
  t.equal(restartDelayMs({ delayMs: 3_600_000, maxAttempts: 0 }, 9, 'x'), 3_600_000)
  t.equal(
    restartDelayMs({ delayMs: 5_000, maxAttempts: 3 }, 3, 'x'),
    5_000,
    'a policy that limits its attempts does not back off',
  )
  t.equal(restartDelayMs(null, 1, 'x'), 0)
})

t.test(
  'a delay is at least nine tenths of the requested one, never above the limit, and varies with the seed',
  async t => {
    await fc.assert(
      fc.property(fc.nat(600_000), fc.nat(2_000), fc.string(), (delayMs, crashes, seed) => {
        const policy = { delayMs, maxAttempts: 0 }
        const waitMs = restartDelayMs(policy, crashes, seed)
        return (
          waitMs >= delayMs * 0.9 &&
          waitMs <= Math.max(delayMs, RESTART_DELAY_MAX_MS) &&
          waitMs === restartDelayMs(policy, crashes, seed)
        )
      }),
    )
    const waits = new Set(
      Array.from({ length: 50 }, (_, i) => restartDelayMs(POLICY, 4, `task${i}`)),
    )
    t.ok(waits.size > 40, `${waits.size} different waits`)
  },
)

t.test('counts consecutive failures', async t => {
  const ended = (state: TaskState, ranMs: number): Task =>
    aTask({ crashCount: 4, status: { state, runningAtMs: ranMs === 0 ? 0 : 1_000_000 - ranMs } })
  t.equal(crashesAfter(ended(TaskState.FAILED, 100), 1_000_000), 5)
  t.equal(crashesAfter(ended(TaskState.REJECTED, 0), 1_000_000), 5, 'never ran')
  t.equal(
    crashesAfter(ended(TaskState.FAILED, STABLE_RUN_MS), 1_000_000),
    1,
    'a long run resets the count',
  )
  t.equal(
    crashesAfter(ended(TaskState.COMPLETE, 100), 1_000_000),
    0,
    'a successful exit resets the count',
  )
  t.equal(crashesAfter(ended(TaskState.SHUTDOWN, 100), 1_000_000), 4, 'stopped by managers')
  t.equal(crashesAfter(ended(TaskState.RUNNING, 100), 1_000_000), 4, 'lost with its node')
})

t.test('describes a crash loop with its restart count, next attempt and last error', async t => {
  const waiting = aTask({
    id: 'new',
    createdOrder: 9,
    crashCount: 7,
    startAfterMs: 1_160_000,
    desiredState: TaskState.READY,
    status: { state: TaskState.READY },
  })
  const failed = (more: object, createdOrder = 8, slot = 1): Task =>
    aTask({ createdOrder, slot, status: { state: TaskState.FAILED, ...more } })
  const tasks = [
    failed({ container: { exitCode: 9 } }, 7),
    failed({ container: { exitCode: 1, lastLogLines: ['starting', 'no such table '] } }),
    failed({ container: { exitCode: 5 } }, 8, 2),
    waiting,
  ]
  const text = 'CrashLoop, 7 restarts, next in 2m40s: exit 1: no such table'
  t.equal(crashLoopText(waiting, tasks, 1_000_000), text)
  t.equal(crashLoopText(waiting, tasks, 1_160_000), undefined, 'no text once the restart is due')
  t.equal(
    crashLoopText({ ...waiting, crashCount: 1 }, tasks, 0),
    undefined,
    'a single failure is not a crash loop',
  )
  t.equal(
    crashLoopText({ ...waiting, desiredState: TaskState.SHUTDOWN }, tasks, 0),
    undefined,
    'no text for a task that is no longer desired',
  )
  const oom = failed({ container: { exitCode: 137, oomKilled: true } })
  t.match(crashLoopText(waiting, [oom], 1_000_000), /2m40s: out of memory$/)
  const image = failed({ error: 'image nope:1: not found' })
  t.match(crashLoopText(waiting, [image], 1_000_000), /2m40s: image nope:1: not found$/)
})
