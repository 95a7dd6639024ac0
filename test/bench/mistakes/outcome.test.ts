// Goal: `bench mistakes --check` fails for every way of missing a target.
// Method: judge written-out requests, one each second.
import t from 'tap'
import { CASES } from './cases.ts'
import type { PageVisit } from './client.ts'
import { meetsTarget, outageOf } from './outcome.ts'

const FAILED = { body: '', error: 'status 503' }

/** Judges a minute in which the first `seconds` requests differ from good ones by `change`. */
function meets(stack: string, seconds: number, change: Partial<PageVisit>, alertSeconds?: number) {
  const visits = Array.from({ length: 60 }, (_, at) => {
    const good = { fromMs: at * 1_000, toMs: at * 1_000, body: 'good', error: '' }
    return at < seconds ? { ...good, ...change } : good
  })
  const found = CASES.find(each => each.stack === stack)
  if (!found) throw new Error(`there is no case ${stack}`)
  return meetsTarget(found, { ...outageOf(visits), exitCode: 0, alertSeconds })
}

t.test('no request may fail while the old task can keep running', async t => {
  for (const stack of ['image-volume', 'crash-one', 'listen-port-global']) {
    t.ok(meets(stack, 0, FAILED), stack)
    t.notOk(meets(stack, 1, FAILED), stack)
  }
})

t.test('an outage includes held requests, and must end', async t => {
  t.ok(meets('crash-volume', 29, FAILED))
  t.notOk(meets('crash-volume', 30, FAILED))
  t.notOk(meets('crash-volume', 30, { toMs: 33_000 }))
  t.notOk(meets('late-crash-one', 60, { body: 'late-crash' }), 'between two crashes')
})

t.test('a new image on data requires an alert', async t => {
  t.ok(meets('image-crash-volume', 60, FAILED, 45))
  t.notOk(meets('image-crash-volume', 60, FAILED, 46))
  t.notOk(meets('image-crash-volume', 60, FAILED))
})
