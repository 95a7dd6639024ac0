// Goal: snapshots are attributed to the right data, even if an earlier release made them.
// Method: evaluate lists of tagged and untagged snapshots.
import t from 'tap'
import {
  expiredSnapshots,
  historyTags,
  snapshotsOfData,
} from '../../../../agent/volumes/restic/history.ts'
import type { ResticSnapshot } from '../../../../agent/volumes/restic/snapshots.ts'
import { retentionSettings } from '../../../../services/backup/retention.ts'

const HOUR = 3_600_000
const untagged = (id: string, atMs: number): ResticSnapshot => ({
  id,
  time: new Date(atMs).toISOString(),
  tags: [],
})
const tagged = (id: string, atMs: number, dataId = 'new', setAtMs = atMs): ResticSnapshot => ({
  ...untagged(id, atMs),
  tags: historyTags({ dataId, dataSinceMs: 100 }, setAtMs),
})
const ids = (snapshots: readonly ResticSnapshot[]): string => snapshots.map(({ id }) => id).join('')

t.test('untagged snapshots expire only if the volume had its data at the time', async t => {
  const all = [untagged('a', 98), untagged('b', 99), untagged('c', 101), tagged('d', 102)]
  t.equal(ids(expiredSnapshots(all, { keep: 1, dataId: 'new' }, [])), 'c')
  t.equal(ids(expiredSnapshots(all.slice(0, 3), { keep: 1 }, [])), 'ab', 'for a 0.3 manager')
})

t.test('the latest snapshot of some data is never one of other data', async t => {
  const all = [untagged('a', 1), tagged('b', 101, 'old'), tagged('c', 102), untagged('d', 103)]
  t.equal(ids(snapshotsOfData(all, 'old')), 'b')
  t.equal(ids(snapshotsOfData(all, 'new')), 'cd')
  t.equal(ids(snapshotsOfData(all.slice(0, 3), 'third')), '')
  t.equal(ids(snapshotsOfData(all.slice(0, 1), 'new')), 'a')
})

t.test('a set that spans the full hour is kept for all of its volumes', async t => {
  const scope = { ...retentionSettings({ hourly: 2 }), dataId: 'new' }
  for (const atMs of [HOUR - 1, HOUR + 1]) {
    const all = [tagged('a', 200), tagged('b', atMs, 'new', HOUR - 2), tagged('c', HOUR + 200)]
    t.equal(ids(expiredSnapshots(all, scope, [])), 'a')
  }
})

t.test('a snapshot that is dated in the future does not expire recent ones', async t => {
  const all = [tagged('a', 200), tagged('b', 300), tagged('c', 99 * HOUR)]
  const scope = { ...retentionSettings({ withinMs: HOUR }), dataId: 'new' }
  t.equal(ids(expiredSnapshots(all, scope, ['b'])), '')
})

t.test("a stack's sets and a volume's own backups do not expire each other", async t => {
  const inSet = (id: string, atMs: number): ResticSnapshot => {
    const snapshot = tagged(id, atMs)
    return { ...snapshot, tags: [...snapshot.tags, `set=${id}-of-2`] }
  }
  const all = [inSet('A', 200), tagged('b', 300), inSet('C', 400), tagged('d', 500)]
  const scope = { keep: 1, dataId: 'new' }
  t.equal(ids(expiredSnapshots(all, scope, ['d'])), 'b')
  t.equal(ids(expiredSnapshots(all, scope, ['C'])), 'A')
})
