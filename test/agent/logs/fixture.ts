// A log archive in a temporary directory.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { LogArchive, type LogArchiveDeps } from '../../../agent/logs/archive.ts'
import { LogCopier } from '../../../agent/logs/copy.ts'
import type { ArchivedLine, SegmentLabel } from '../../../agent/logs/segment.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemLargeFiles } from '../../../runtime/large-files.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'

/** The time from which the lines' offsets count. */
export const START_MS = Date.now() - 3_600_000

export function aLine(offsetMs: number, text: string): ArchivedLine {
  return { timeMs: START_MS + offsetMs, timeSubNs: 7, stderr: false, data: Buffer.from(text) }
}

export function aLabel(id: string, name = 'web', owner = name): SegmentLabel {
  return { id, source: { kind: 'task', id: `id-of-${name}`, name, owner }, taskName: `${name}.1` }
}

export function archiveFor(t: Test, options: Partial<LogArchiveDeps> = {}) {
  const directory = options.directory ?? mkdtempSync(join(tmpdir(), 'skein-logs-'))
  const { clock = systemClock, log = silentLog } = options
  const archive = new LogArchive({
    clock,
    log,
    random: seededRandom(1),
    fs: systemFs,
    largeFiles: systemLargeFiles,
    directory,
    retentionMs: 86_400_000,
    maxBytes: 2 ** 30,
    isUnderPressure: () => false,
    ...options,
  })
  t.teardown(async () => {
    await archive.stop()
    if (!options.directory) rmSync(directory, { recursive: true, force: true })
  })
  const copier = new LogCopier({ archive, clock, log })
  const keep = (label: SegmentLabel, lines: readonly ArchivedLine[]): Promise<void> =>
    copier.copy({
      label,
      async *lines(tail, _signal, sinceMs) {
        yield* (tail < 0 ? lines : lines.slice(-tail)).filter(({ timeMs }) => timeMs >= sinceMs)
      },
    })
  return { archive, copier, directory, keep }
}
