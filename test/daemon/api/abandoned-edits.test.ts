// Goal: the leader recovers an edit only after its holder has stopped renewing it.
// Method: run the watcher on a simulated clock, with a record whose step count the test changes.
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { watchAbandonedEdits } from '../../../daemon/api/abandoned-edits.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { silentLog } from '../../../runtime/log.ts'
import { systemRandom } from '../../../runtime/random.ts'

t.test('a renewed edit is left alone, and a failed recovery is repeated', async t => {
  const clock = new SimClock()
  let [steps, attempts] = [0, 0]
  watchAbandonedEdits({
    clock,
    random: systemRandom,
    log: silentLog,
    containers: () => [make(v1.StandaloneContainer, { id: 'c', edit: { steps } })],
    recover: () =>
      ++attempts === 1 ? Promise.reject(new Error('failed')) : new Promise(() => undefined),
  })
  const run = async (seconds: number, renewals = 0): Promise<number> => {
    for (let at = 0; at < seconds; at++, steps += renewals) {
      clock.advance(1_000)
      await setImmediate()
    }
    return attempts
  }
  t.equal(await run(60, 1), 0)
  t.equal(await run(14), 0)
  t.equal(await run(60), 2, 'a recovery that is still running is not started again')
})
