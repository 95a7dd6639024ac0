// The wording of a sealed copy's plan and progress, for the CLI and the console.
import type { CloneStackResponse, StackClone, UncoveredData } from '../../proto/index.ts'
import { coveredText, UNCOVERED_REASONS, uncoveredReason } from './checkpoint.ts'
import { humanDuration } from './duration.ts'
import { humanSize } from './size.ts'

/** The first line is the summary. */
export function cloneLines(
  { name, source }: { readonly name: string; readonly source: string },
  plan: CloneStackResponse,
  nowMs: number,
): readonly string[] {
  const { revision, backup, services, copied, restored, empty } = plan
  const age = backup && humanDuration(nowMs - backup.atMs).toLowerCase()
  const lines = [
    `${name} is a sealed copy of ${source}, revision ${revision}`,
    `services: ${services.join(', ')}`,
    backup &&
      `data of backup ${backup.id.slice(0, 8)} (${timeText(backup.atMs)}, ${age} ago): ${coveredText(restored)}`,
    copied.length > 0 && `data as it is now: ${coveredText(copied)}`,
    !backup && copied.length + empty.length === 0 && `${source} has no data to copy`,
    empty.length > 0 &&
      `starts empty: ${empty.map(each => `${each.name} (${emptyReason(each)})`).join('; ')}`,
    plan.pausesSource && `the containers of ${source} that write to this data are paused briefly`,
  ]
  return lines.filter(line => typeof line === 'string')
}

/** Says what a copy's preparation is doing, and what it is waiting for. */
export function cloneProgress({ preparation, problem, dataAtMs }: StackClone): string {
  const bytes = preparation?.copiedBytes ? ` (${humanSize(preparation.copiedBytes)} so far)` : ''
  const copying = dataAtMs ? 'restoring the backup' : `copying the data${bytes}`
  const step = preparation?.phase ? 'creating the volumes' : copying
  return problem ? `${step}: ${problem}; retrying` : step
}

export function timeText(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`
}

function emptyReason({ reason }: UncoveredData): string {
  if (UNCOVERED_REASONS[reason] === 'added-later') return 'no backup of it was found'
  return UNCOVERED_REASONS[reason] === 'excluded'
    ? 'excluded from checkpoints; to copy it, add --with-excluded'
    : uncoveredReason(reason)
}
