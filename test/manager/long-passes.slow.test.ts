// Goal: when there are many objects, the leader scans them in time slices, and scans less often as
// their number grows.
// Method: use an in-memory store and a clock that the test advances.
import t from 'tap'
import { loopDeps } from '../../manager/controller/loop.ts'
import { Reconciler } from '../../manager/controller/reconciler.ts'
import { inTransactions } from '../../manager/state/store/batch.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { SECOND, World } from './world.ts'

t.test(
  'a read-only transaction yields after one time slice so that other work can run',
  async t => {
    const { store } = new World()
    const order: (number | 'other')[] = []
    let nowMs = 0
    const clock: Clock = {
      now: () => nowMs,
      monotonic: () => nowMs,
      after: () => () => undefined,
      soon: resume => {
        order.push('other')
        resume()
      },
    }
    const change = (_: unknown, item: number): void => {
      nowMs += 10
      order.push(item)
    }
    for await (const _ of inTransactions(store, [1, 2, 3, 4, 5, 6, 7], { change, clock })) continue
    t.same(order, [1, 2, 3, 'other', 4, 5, 6, 'other', 7])
  },
)

t.test('scans all objects once a minute, limited to 10,000 tasks per minute', async t => {
  const resets = async (tasks: number): Promise<number> => {
    const w = new World()
    const ids = Array.from({ length: tasks }, (_, n) => `t${n}`)
    await w.store.batch(ids, (tx, id) => tx.create('task', make(v1.Task, { id, serviceId: id })))
    let count = 0
    const loop = new Reconciler(loopDeps(w.deps), {
      name: 'test',
      notice: () => false,
      reset: () => (count += 1),
      pass: async () => undefined,
    })
    loop.start()
    await w.run(370 * SECOND)
    await loop.stop()
    return count - 1
  }
  t.same([await resets(10), await resets(25_000)], [6, 2])
})
