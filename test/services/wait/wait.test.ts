// Goal: every wait has a text and a way out, and survives managers of other releases.
// Method: call the pure functions.
import t from 'tap'
import { WaitReason } from '../../../proto/index.ts'
import { WAIT_REASONS } from '../../../services/wait/reasons.ts'
import { waitOf, waitText, waitToStore } from '../../../services/wait/wait.ts'

const dependent = waitOf(WaitReason.WAIT_DEPENDENT, {
  subject: 'web.1',
  progressAtMs: 1_000,
  deadlineMs: 121_000,
})

t.test('every reason has its own code and a way out', async t => {
  const all = Object.values(WAIT_REASONS)
  t.equal(new Set(all.map(({ code }) => code)).size, all.length)
  const names = { service: 'web', subject: 'web.1', count: '2' }
  t.same(
    all.filter(({ override }) => override(names) === '').map(({ code }) => code),
    ['other'],
  )
})

t.test('the time that is left is shown only on request, and only until the deadline', async t => {
  t.match(waitText(dependent, 1_000), /to stop \(at most 2m0s more\); /)
  t.notMatch(waitText(dependent), /at most/)
  t.equal(waitText(dependent, 121_000), waitText(dependent))
})

t.test('a wait is stored once its subject has stalled, and a routine one never', async t => {
  t.equal(waitToStore(dependent, 20_999), null)
  t.same(waitToStore(dependent, 21_000), { ...dependent, progressAtMs: 0 })
  t.equal(waitToStore(waitOf(WaitReason.WAIT_TURN, { subject: 'web.2' }), 1e9), null)
})

t.test('a reason of a later release is still printed', async t => {
  const wait = { ...dependent, reason: 999 as WaitReason, override: 'do this' }
  t.equal(waitText(wait), 'waiting for web.1; do this')
})
