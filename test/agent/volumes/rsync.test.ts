// Goal: a move reports its progress with every supported version of rsync.
// Method: parse progress lines in the formats that these versions print.
import t from 'tap'
import { progressOf } from '../../../agent/volumes/rsync.ts'

t.test('reads the last byte count, with or without a unit', async t => {
  for (const unit of ['', 'B']) {
    const line = (count: string) => `\r      ${count}${unit}  45%  100.00MB/s    0:00:01  `
    t.equal(progressOf(line('32,768') + line('1,234,567')), 1_234_567)
  }
  t.equal(progressOf('receiving incremental file list\n'), undefined)
})
