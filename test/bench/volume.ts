// Measures what Skein does with a volume's data. `--only` takes a list of parts, file systems and
// sizes, such as `backup,undo,xfs,500MB`. Each row is printed as soon as it has been measured.
import { ensurePackages } from '../lab/install.ts'
import type { FileSystem } from '../lab/layout.ts'
import { type Benchmark, report, type Row } from './report.ts'
import { onLab } from './system.ts'
import { copyBenchmark } from './volume/copy.ts'
import { measureBackup, measureClone, measureFailover, measureUndo } from './volume/parts.ts'
import { Site } from './volume/site.ts'

/** A failover comes last, because it powers the data's host off. */
const PARTS = {
  backup: measureBackup,
  clone: measureClone,
  undo: measureUndo,
  failover: measureFailover,
} as const
const FILE_SYSTEMS: readonly FileSystem[] = ['ext4', 'xfs', 'btrfs']
const SIZE = /^([1-9]\d*)([MG])B$/

export const volumeBenchmark: Benchmark = async options => {
  const { only, log } = options
  const words = only?.split(',') ?? []
  const allParts = ['copy', ...Object.keys(PARTS)]
  const unknown = words.find(
    word => ![...allParts, ...FILE_SYSTEMS].includes(word) && !SIZE.test(word),
  )
  if (unknown !== undefined)
    throw new Error(
      `unknown --only value "${unknown}": use ${[...allParts, ...FILE_SYSTEMS].join(', ')}, or a size such as 500MB`,
    )
  const orElse = <T>(given: readonly T[], usual: readonly T[]) => (given.length > 0 ? given : usual)
  const parts = orElse(
    words.filter(word => allParts.includes(word)),
    allParts,
  )
  const types = orElse<FileSystem>(
    FILE_SYSTEMS.filter(type => words.includes(type)),
    ['ext4', 'xfs'],
  )
  const sizes = orElse(
    words.filter(word => SIZE.test(word)),
    ['500MB', '5GB'],
  )

  const rows: Row[] = []
  const add = (row: Row): void => {
    rows.push(row)
    log(
      report([{ what: row.what, unit: row.unit, skein: row.skein, peer: row.peer }]).split(
        '\n',
      )[1] ?? '',
    )
  }
  if (parts.includes('copy')) for (const row of await copyBenchmark(options)) add(row)
  const measures = Object.entries(PARTS).flatMap(([name, act]) => (parts.includes(name) ? act : []))
  if (measures.length === 0) return rows
  await ensurePackages(['restic', 'openssl'], log)
  for (const size of sizes)
    for (const engineFileSystem of types) {
      const megabytes = Number.parseInt(size, 10) * (size.endsWith('GB') ? 1_000 : 1)
      // The disk holds the volume, a restored copy or a checkpoint, and the reserves.
      const disk = { engineFileSystem, engineDiskMiB: 3 * megabytes + 8_192 }
      const addCase = (row: Row): void =>
        add({ ...row, what: `${size} on ${engineFileSystem}: ${row.what}` })
      await onLab(
        async lab => {
          const site = await Site.up(lab, megabytes, engineFileSystem !== 'ext4')
          for (const measure of measures) await measure(site, addCase)
        },
        () => undefined,
        2,
        disk,
      )
    }
  return rows
}
