// Goal: a replacement that cannot finish has a reason, and one that takes its course has none.
// Method: describe hand-built slots at different times.
import t from 'tap'
import { type Task, TaskState, WaitReason } from '../../../proto/index.ts'
import { stalledReplacement } from '../../../services/status/replacement.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../manager/world.ts'

const DB = aService('db', { task: aTaskSpec({ container: { image: 'db', stopGraceMs: 180_000 } }) })
const next = (state: TaskState, error = '') =>
  aTask(DB, { desiredState: TaskState.READY, meta: { createdAtMs: 0 }, status: { state, error } })
const NODES = new Map([['n1', aNode('n1', { description: { hostname: 'alpha' } })]])
const stalled = (slot: readonly Task[], nowMs: number) => stalledReplacement(slot, NODES, nowMs)

t.test('reports a successor that has failed or cannot be prepared', async t => {
  const old = aTask(DB)
  t.match(stalled([old, next(TaskState.REJECTED, 'no image')], 0), {
    wait: { reason: WaitReason.WAIT_NEW_TASK },
    output: 'no image',
  })
  t.match(stalled([{ ...old, slot: 0 }, next(TaskState.FAILED)], 0)?.wait.subject, 'db.alpha')
  const limited = [old, next(TaskState.PREPARING, 'rate limit')]
  t.equal(stalled(limited, 5_000), undefined)
  t.match(stalled(limited, 25_000)?.wait, { subject: 'alpha', detail: /rate limit/ })
  t.equal(stalled([old, next(TaskState.PREPARING)], 300_000), undefined, 'a long pull')
})

t.test('reports a predecessor only once it has outlasted its grace period', async t => {
  const slot = [aTask(DB, { desiredState: TaskState.SHUTDOWN }), next(TaskState.READY)]
  t.equal(stalled(slot, 180_000), undefined)
  t.equal(stalled(slot, 205_000)?.wait.reason, WaitReason.WAIT_OLD_TASK)
})
