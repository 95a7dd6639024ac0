// Goal: a deploy keeps waiting for a service that is failing only because another service is not up
// yet.
// Method: report the states of several services in a fixed order.
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import { ServiceWaitGroup } from '../../cli/wait/wait-group.ts'

t.test(
  'a failing service may recover while other services are starting, and shortly afterwards',
  async t => {
    const both = new ServiceWaitGroup(['db', 'app'])
    t.ok(both.mayRecover('app', 15_000), 'the database is still starting')
    both.up('db', 30_000)
    t.ok(both.mayRecover('app', 45_000))
    t.notOk(both.mayRecover('app', 50_000))
  },
)

t.test('stops waiting when all services fail, or when the only service fails', async t => {
  const both = new ServiceWaitGroup(['db', 'app'])
  t.ok(both.mayRecover('app', 15_000))
  t.notOk(both.mayRecover('db', 16_000))
  t.notOk(both.mayRecover('app', 17_000))
  t.notOk(new ServiceWaitGroup(['app']).mayRecover('app', 15_000))
})

t.test('stops waiting for a service whose dependency has failed', async t => {
  const { FAILED: REFUSED, UNPLACEABLE } = Exit
  const all = new ServiceWaitGroup(['db', 'cache', 'app'])
  t.equal(all.waits('app', true), undefined)
  all.failed('db', UNPLACEABLE)
  t.equal(all.waits('app', true), undefined, 'the cache is still starting')
  t.notOk(all.mayRecover('cache', 15_000), 'the cache cannot recover by waiting for the app')
  t.equal(all.waits('app', true), UNPLACEABLE)
  t.equal(all.waits('app', false), undefined)
  all.failed('app', REFUSED)
})

t.test('waits for a retry if the last crash preceded the start of another service', async t => {
  const all = new ServiceWaitGroup(['db', 'web', 'worker'])
  all.up('db', 3_000, 946_000)
  all.up('web', 4_000, 100_000)
  t.ok(all.mayRecover('worker', 30_000, 930_000))
  t.notOk(all.mayRecover('worker', 32_000, 975_000))
})
