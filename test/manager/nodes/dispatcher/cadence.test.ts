// Goal: changes are batched into few messages in a large, busy cluster, and sent immediately
// otherwise.
// Method: test the pure rule.
import t from 'tap'
import { Cadence } from '../../../../runtime/cadence.ts'
import {
  batchDelayAfter,
  reportDelayMs,
  ASSIGNER_PAUSE,
} from '../../../../manager/nodes/dispatcher/cadence.ts'

function after(messages: number, tookMs = 0): Cadence {
  const cadence = new Cadence(ASSIGNER_PAUSE)
  cadence.passed(-tookMs, 0, batchDelayAfter(messages))
  return cadence
}

t.test('a small cluster only pauses for three times the duration of the last pass', async t => {
  const cadence = after(20, 2)
  cadence.changed(1)
  t.equal(cadence.dueMs, 6)
  t.equal(after(20, 5_000).dueMs, 1_000)
})

t.test('a large pass waits for a pause in the changes, up to a limit', async t => {
  const medium = after(220)
  medium.changed(100)
  t.equal(medium.dueMs, 150)
  const cadence = after(1_020)
  cadence.changed(100)
  t.equal(cadence.dueMs, 200)
  cadence.changed(1_990)
  t.equal(cadence.dueMs, 2_000)
  const huge = after(10_000)
  huge.changed(3_990)
  t.equal(huge.dueMs, 4_000)
})

t.test('a change after an idle period is sent immediately', async t => {
  const cadence = after(2_000, 300)
  cadence.changed(10_000)
  t.ok(cadence.dueMs <= 10_000)
})

t.test(
  'agents delay status reports only when many agents receive tasks at the same time',
  async t => {
    t.same([1, 50, 100, 2_000].map(reportDelayMs), [0, 0, 1_000, 2_000])
  },
)
