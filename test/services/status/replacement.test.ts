// Goal: a replacement that cannot finish has a reason, and one that takes its course has none.
// Method: describe hand-built slots at different times.
import t from 'tap'
import { TaskState } from '../../../proto/index.ts'
import { stalledReplacement } from '../../../services/status/replacement.ts'
import { aService, aTask, aTaskSpec } from '../../manager/world.ts'

const DB = aService('db', { task: aTaskSpec({ container: { image: 'db', stopGraceMs: 180_000 } }) })
const next = (state: TaskState, error = '') =>
  aTask(DB, { desiredState: TaskState.READY, meta: { createdAtMs: 0 }, status: { state, error } })

t.test('reports a successor that has failed or cannot be prepared', async t => {
  const old = aTask(DB)
  t.match(stalledReplacement([old, next(TaskState.REJECTED, 'no image')], 0), /failed: no image/)
  const limited = [old, next(TaskState.PREPARING, 'rate limit')]
  t.equal(stalledReplacement(limited, 5_000), undefined)
  t.match(stalledReplacement(limited, 25_000), /cannot be prepared: rate limit/)
  t.equal(stalledReplacement([old, next(TaskState.PREPARING)], 300_000), undefined, 'a long pull')
})

t.test('reports a predecessor only once it has outlasted its grace period', async t => {
  const slot = [aTask(DB, { desiredState: TaskState.SHUTDOWN }), next(TaskState.READY)]
  t.equal(stalledReplacement(slot, 180_000), undefined)
  t.match(stalledReplacement(slot, 205_000), /waiting for the old one/)
})
