// Goal: retention keeps what its rules promise, and never expires the backups of other data.
// Method: apply the rules to lists of times, once or after each backup of a schedule.
import * as fc from 'fast-check'
import t from 'tap'
import { HELD_RETENTION } from '../../../manager/data/volumes/backup/retention.ts'
import {
  type DatedBackup,
  retainedBackups,
  retentionSettings,
} from '../../../services/backup/retention.ts'

const MINUTE = 60_000
const DAY = 1_440 * MINUTE

t.test('each rule keeps the last backup of its periods', async t => {
  const times = [
    '2024-06-01T00:00',
    '2025-12-30T10:00',
    '2026-01-31T10:00',
    '2026-02-01T23:59',
    '2026-02-02T00:00',
    '2026-02-03T08:10',
    '2026-02-03T09:10',
    '2026-02-03T09:20',
  ]
  const backups = times.map((time, index) => ({ atMs: Date.parse(`${time}Z`), index }))
  for (const [rules, expected] of [
    [{}, [0, 1, 2, 3, 4, 5, 6, 7]],
    [{ last: 2 }, [6, 7]],
    [{ withinMs: 70 * MINUTE }, [5, 6, 7]],
    [{ hourly: 3 }, [4, 5, 7]],
    [{ daily: 2 }, [4, 7]],
    [{ weekly: 2 }, [3, 7]],
    [{ monthly: 2 }, [2, 7]],
    [{ yearly: 2, last: 2 }, [1, 6, 7]],
  ] as const)
    t.strictSame(
      retainedBackups(backups, retentionSettings(rules)).map(({ index }) => index),
      expected,
      JSON.stringify(rules),
    )
})

t.test('with the default and a backup every minute, history reaches back 7 days', async t => {
  let kept: readonly DatedBackup[] = []
  let [most, gaps] = [0, 0]
  for (let atMs = 0; atMs < 12 * DAY; atMs += MINUTE) {
    kept = retainedBackups([...kept, { atMs }], HELD_RETENTION)
    most = Math.max(most, kept.length)
    if ((kept[0]?.atMs ?? Infinity) > Math.max(0, atMs - 7 * DAY)) gaps++
  }
  t.equal(gaps, 0)
  t.ok(most < 100, `at most ${most} backups`)
})

t.test('a partial copy keeps other data, and all that the full history would keep', async t => {
  const backup = fc.record({
    atMs: fc.nat(20 * DAY),
    dataId: fc.constantFrom('', 'old', 'new'),
    isCopied: fc.boolean(),
  })
  const rules = fc.record({ last: fc.nat(3), daily: fc.nat(9), withinMs: fc.nat(DAY) })
  const property = fc.property(fc.array(backup, { size: 'medium' }), rules, (backups, rule) => {
    const all = backups.toSorted((a, b) => a.atMs - b.atMs)
    const scope = { ...retentionSettings(rule), dataId: 'new' }
    const kept = retainedBackups(
      all.filter(({ isCopied }) => isCopied),
      scope,
    )
    const needed = [...retainedBackups(all, scope), ...all.filter(({ dataId }) => dataId !== 'new')]
    return needed.every(each => !each.isCopied || kept.includes(each))
  })
  await t.resolves(fc.assert(property, { seed: 1 }))
})
