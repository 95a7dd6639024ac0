// Tells apart the backups of unrelated data that share a repository.
import type { VolumeSnapshot } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'

const SHORT_ID = 8
const LISTED_MAX = 5

type Backup = Pick<VolumeSnapshot, 'id' | 'atMs' | 'dataId'>

export function hasMixedData(backups: readonly Backup[]): boolean {
  return new Set(backups.map(({ dataId = '' }) => dataId)).size > 1
}

/**
 * After a loss, the newest backup may be of an empty volume. Months later, the earlier data may be
 * obsolete. Only the user knows which is the case.
 * @param currentId the identity of the volume's data, if the volume exists
 * @throws StatusError FailedPrecondition, which lists the choices, unless all are of the same data
 */
export function requireSameData(
  volume: string,
  backups: readonly Backup[],
  currentId?: string,
): void {
  if (!hasMixedData(backups)) return
  const oldestFirst = backups.toSorted((a, b) => a.atMs - b.atMs)
  const choices = [...new Map(oldestFirst.map(each => [each.dataId ?? '', each]))]
    .toSorted(([, a], [, b]) => b.atMs - a.atMs)
    .slice(0, LISTED_MAX)
    .map(([dataId, { id, atMs }], at) => {
      const isLast = currentId === undefined && at === 0
      const data = dataId === currentId ? 'the current' : isLast ? 'the most recent' : 'earlier'
      return `--snapshot ${id.slice(0, SHORT_ID)} (${data} data, ${new Date(atMs).toISOString()})`
    })
  throw new StatusError(
    'FailedPrecondition',
    `volume ${volume} was recreated or its data was replaced, so its backups are of different data; choose one with ${choices.join(' or ')}`,
  )
}
