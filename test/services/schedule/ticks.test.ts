// Goal: schedules run at the times that users expect, even across daylight saving changes.
// Method: check both daylight saving transitions explicitly, and compare random time spans with
// step-by-step iteration.
import t from 'tap'
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { checkTimes, latestTick, nextTick } from '../../../services/schedule/ticks.ts'

const at = (text: string): number => Date.parse(text)
const berlin = (cron: string) => ({ cron, timeZone: 'Europe/Berlin' })

function ticks(schedule: ReturnType<typeof berlin>, from: string, until: string): string[] {
  const found: string[] = []
  for (let tick = nextTick(schedule, at(from)); tick; tick = nextTick(schedule, tick)) {
    if (tick > at(until)) break
    found.push(new Date(tick).toISOString().slice(5, 16))
  }
  return found
}

t.test('a daily job runs once on each daylight saving transition', async t => {
  // 02:30 does not exist on 29 March: the clock goes from 02:00 to 03:00.
  t.same(ticks(berlin('30 2 * * *'), '2026-03-28T00:00Z', '2026-03-31T00:00Z'), [
    '03-28T01:30',
    '03-29T01:00',
    '03-30T00:30',
  ])
  // Daylight saving time ends on 25 October, so 02:30 occurs twice.
  t.same(ticks(berlin('30 2 * * *'), '2026-10-24T00:00Z', '2026-10-27T00:00Z'), [
    '10-24T00:30',
    '10-25T00:30',
    '10-26T01:30',
  ])
})

t.test(
  'each fixed time runs once on each daylight saving transition, however it is written',
  async t => {
    const spring = (cron: string) => ticks(berlin(cron), '2026-03-28T23:45Z', '2026-03-29T04:00Z')
    const autumn = (cron: string) => ticks(berlin(cron), '2026-10-24T22:45Z', '2026-10-25T04:00Z')
    for (const cron of ['30 2,4 * * *', '30 2-4/2 * * *', '30 2/2 * * *', '0 30 2,4 * * *']) {
      t.same(spring(cron), ['03-29T01:00', '03-29T02:30'], cron)
      t.same(autumn(cron), ['10-25T00:30', '10-25T03:30'], cron)
    }
    t.same(spring('30 1-3 * * *'), ['03-29T00:30', '03-29T01:00', '03-29T01:30'])
    t.same(autumn('30 1-3 * * *'), ['10-24T23:30', '10-25T00:30', '10-25T02:30'])
    t.same(spring('0,30 2,3 * * *'), ['03-29T01:00', '03-29T01:30'], 'skipped times share one run')
    t.same(autumn('0/30 2 * * *'), ['10-25T00:00', '10-25T00:30'])
    t.equal(nextTick(berlin('30 2,4 * * *'), at('2026-10-25T01:10Z')), at('2026-10-25T03:30Z'))
    // As in Vixie cron, a schedule whose minute or hour field begins with `*` follows the wall
    // clock without adjusting for daylight saving changes.
    t.same(spring('30 */2 * * *'), ['03-29T02:30'])
    t.same(autumn('30 */2 * * *'), ['10-25T00:30', '10-25T01:30', '10-25T03:30'])
    t.same(spring('*/30 2 * * *'), [])
  },
)

/** Returns the days on which a schedule runs in January 2027. That month starts on a Friday. */
const days = (fields: string): number[] =>
  ticks(berlin(`0 12 ${fields}`), '2027-01-01T00:00Z', '2027-02-01T00:00Z').map(tick =>
    Number(tick.slice(3, 5)),
  )

t.test('a day matches either day field, unless one of them begins with *', async t => {
  t.same(days('1,15 * mon'), [1, 4, 11, 15, 18, 25])
  t.same(days('*/2 * mon'), [11, 25])
  t.same(days('*/10,4 * mon'), [4, 11])
  t.same(days('1-31/10 * mon'), [1, 4, 11, 18, 21, 25, 31])
  t.same(days('1/10 * mon'), [1, 4, 11, 18, 21, 25, 31])
  t.same(days('1-7 * */7'), [3], 'the first Sunday')
  t.same(days('*/10 * *'), [1, 11, 21, 31])
})

t.test('days and months have full or abbreviated names, and Sunday is 0 or 7', async t => {
  t.same(days('* January Monday'), [4, 11, 18, 25])
  t.same(days('* jan,APRIL tues,THURSDAY'), [5, 7, 12, 14, 19, 21, 26, 28])
  t.same(days('* february-december *'), [])
  t.same(days('* * monday#2,fridayL'), [11, 29])
  t.same(days('* * FRIL'), [29])
  for (const weekend of ['saturday-sunday', '6-7', '6-0', '0,6', '7/6'])
    t.same(days(`* * ${weekend}`), [2, 3, 9, 10, 16, 17, 23, 24, 30, 31], weekend)
  t.same(days('* * monday/3').slice(0, 4), [4, 7, 11, 14])
})

t.test('a step may start at any value', async t => {
  const times = (cron: string) => ticks(berlin(cron), '2027-01-01T00:00Z', '2027-01-01T01:00Z')
  t.same(times('0/30 * * * *'), ['01-01T00:30', '01-01T01:00'])
  t.same(times('7,20/25 * * * *'), ['01-01T00:07', '01-01T00:20', '01-01T00:45'])
  t.equal(nextTick(berlin('50/5 * * * * *'), 50_000), 55_000)
  t.same(ticks(berlin('0 12 1 march/6 *'), '2027-01-01T00:00Z', '2028-01-01T00:00Z'), [
    '03-01T11:00',
    '09-01T10:00',
  ])
})

t.test('@every counts elapsed time from its origin', async t => {
  const schedule = berlin('@every 1h30m')
  const origin = at('2026-10-24T23:10:00.400Z')
  t.equal(nextTick(schedule, origin), at('2026-10-25T00:40Z'))
  t.equal(nextTick(schedule, at('2026-10-25T00:40Z'), origin), at('2026-10-25T02:10Z'))
  t.equal(latestTick(schedule, origin, at('2026-10-25T03:39Z')), at('2026-10-25T02:10Z'))
  t.equal(latestTick(schedule, origin, at('2026-10-25T00:39Z')), undefined)
})

t.test('an hourly job runs every hour during both daylight saving transitions', async t => {
  const hours = (date: string) => ticks(berlin('0 * * * *'), `${date}T22:30Z`, `${date}T23:30Z`)
  t.equal(hours('2026-03-28').length, 1)
  for (const [from, until] of [
    ['2026-03-28T22:30Z', '2026-03-29T04:30Z'],
    ['2026-10-24T22:30Z', '2026-10-25T04:30Z'],
  ] as const)
    t.equal(ticks(berlin('0 * * * *'), from, until).length, 6)
})

t.test('the latest tick in a span matches the last one found by iteration', async () => {
  const schedules = ['*/5 * * * * *', '0 3 * * *', '*/20 1-4 * * *', '30 2 29 3 *', '@hourly']
  const spans = fc.record({
    cron: fc.constantFrom(...schedules),
    startMs: fc.integer({ min: at('2026-03-28T20:00Z'), max: at('2026-03-29T06:00Z') }),
    lengthMs: fc.integer({ min: 0, max: 120_000 }),
  })
  await fc.assert(
    fc.property(spans, ({ cron, startMs, lengthMs }) => {
      const schedule = berlin(cron)
      let last: number | undefined
      for (let next = nextTick(schedule, startMs); next; next = nextTick(schedule, next)) {
        if (next > startMs + lengthMs) break
        last = next
      }
      assert.equal(latestTick(schedule, startMs, startMs + lengthMs), last)
    }),
    { numRuns: 30 },
  )
})

t.test('rejects an invalid expression with an explanation', async t => {
  for (const [cron, timeZone, message] of [
    ['61 * * * *', '', /Invalid value for minute: 61/],
    ['0 3 * *', '', /must have five fields/],
    ['2026-12-24T03:00:00', '', /must have five fields/],
    ['0 3 ? * *', '', /"\?" is not supported/],
    ['0 0 * * mondays', '', /has to stand alone/],
    ['0 0 * monday *', '', /illegal characters/],
    ['0/0 * * * *', '', /illegal stepping: 0/],
    ['@every', '', /requires an interval/],
    ['@every day', '', /invalid duration "day"/],
    ['@every 0s', '', /whole number of seconds from 1s/],
    ['@every -1h', '', /whole number of seconds from 1s/],
    ['@every 1500ms', '', /whole number of seconds from 1s/],
    ['@every 87601h', '', /to 87600h/],
    ['0 0 30 2 *', '', /would never run/],
    ['0 3 * * *', 'Mars/Olympus', /unknown time zone "Mars\/Olympus"/],
  ] as const)
    t.throws(() => checkTimes({ cron, timeZone }), { message })
  for (const cron of ['*/5 * * * * *', '0 3 * * MON-FRI', '@daily', '0 0 L * *', '@every 1h'])
    t.doesNotThrow(() => checkTimes({ cron, timeZone: 'Europe/Berlin' }))
})
