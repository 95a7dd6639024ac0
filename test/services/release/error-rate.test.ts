// Goal: only lasting errors that the working revision did not have fail a new revision.
// Method: judge a minute of samples, one per second, and note the first verdict.
import t from 'tap'
import { NO_RESPONSES } from '../../../manager/workloads/rollout/responses.ts'
import { failingResponses } from '../../../services/release/error-rate.ts'
import type { ResponseCounts } from '../../../proto/index.ts'

function failsAt(during: (second: number) => Partial<ResponseCounts>, baseline = {}) {
  const counts = { ...NO_RESPONSES }
  const samples = [{ atMs: 0, counts: NO_RESPONSES, warm: NO_RESPONSES }]
  for (let second = 1; second <= 60; second++) {
    for (const [key, more] of Object.entries(during(second)))
      counts[key as keyof ResponseCounts] += more
    samples.push({ atMs: second * 1_000, counts: { ...counts }, warm: { ...counts } })
    if (failingResponses(samples, { ...NO_RESPONSES, ...baseline })) return second
  }
  return undefined
}

const BROKEN = { total: 10, errors: 10 }
const FINE = { total: 10 }

t.test('fails a revision that returns mostly errors', async t => {
  t.equal(
    failsAt(() => BROKEN, { othersTotal: 5_000, othersErrors: 20 }),
    16,
  )
  t.equal(
    failsAt(second => (second > 30 ? BROKEN : FINE)),
    46,
    'after a good start',
  )
  t.equal(
    failsAt(second => (second % 3 ? {} : { total: 1, errors: 1 })),
    30,
    'on a quiet site',
  )
})

t.test('keeps any other revision', async t => {
  t.notOk(
    failsAt(second => (second <= 12 ? BROKEN : FINE)),
    'a slow start',
  )
  t.notOk(
    failsAt(() => ({ total: 10, errors: 3 })),
    'a minority of errors',
  )
  t.notOk(
    failsAt(second => (second % 10 ? {} : { total: 1, errors: 1 })),
    'an idle site',
  )
  t.notOk(
    failsAt(() => ({ total: 10, errors: 7 }), { othersTotal: 1_000, othersErrors: 600 }),
    'similar errors before',
  )
  t.notOk(
    failsAt(() => ({ ...BROKEN, othersTotal: 9, othersErrors: 9 })),
    'old tasks fail too',
  )
})
