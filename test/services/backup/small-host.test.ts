// Goal: restic's threads are limited only on hosts that have little memory for their CPUs.
// Method: a table of the sizes that hosts report, which are a little below their nominal ones.
import t from 'tap'
import { toolThreads } from '../../../services/backup/small-host.ts'

for (const [mib, cpus, threads] of [
  [220, 4, 1],
  [460, 2, 1],
  [960, 2, undefined],
  [960, 64, 2],
  [7_900, 8, undefined],
] as const)
  t.equal(toolThreads(mib * 2 ** 20, cpus), threads, `${mib} MiB, ${cpus} CPUs`)
