// Checks that an application will be able to use the backup that a restore has selected.
import type { RestoreVolumeRequest, Volume } from '../../../../proto/index.ts'
import { backupMode } from '../../../../services/model/backup-mode.ts'
import { nameOf, nodeName } from '../../../../services/model/object-names.ts'
import { needsForce } from '../../../data/risks.ts'
import { rootIdsOf } from '../../../data/volumes/id-ranges.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isLatest, type ListedBackup } from './choose-data.ts'

interface RestoreSelection {
  readonly request: RestoreVolumeRequest
  /** The volume that was backed up, if it exists. */
  readonly source: Volume | undefined
  /** Newest first. Empty if the repository was not read. */
  readonly backups: readonly ListedBackup[]
}

interface BackupFlaw {
  readonly text: string
  /** Set if the flaw rejects the restore. */
  readonly remedy?: string
}

/**
 * @param volume the volume whose restore the transaction has begun
 * @returns warnings
 * @throws StatusError FailedPrecondition if the user must decide
 */
export function checkSelected(
  tx: ReadTx,
  volume: Volume,
  selection: RestoreSelection,
): readonly string[] {
  const snapshot = volume.move?.restore?.snapshot ?? ''
  const backup = selection.backups.find(
    ({ id }) => isLatest({ snapshot }) || id.startsWith(snapshot),
  )
  const flaws = [...wrongOwners(tx, volume, backup, selection), ...inconsistency(backup, selection)]
  // `--force` accepts all of them, so the user has to see them together.
  const fatal = flaws.flatMap(({ text, remedy }) => (remedy ? `${text}; ${remedy}` : []))
  if (fatal.length > 0 && !selection.request.force)
    throw needsForce(fatal.join('\n'), 'skein volume restore --force VOLUME')
  return flaws.map(({ text }) => text)
}

export function wrongOwners(
  tx: ReadTx,
  volume: Volume,
  backup: ListedBackup | undefined,
  { source }: Partial<RestoreSelection>,
): readonly BackupFlaw[] {
  const to = tx.get('node', volume.move?.toNodeId ?? '')
  const home = source && tx.get('node', homeNodeIds(source)[0] ?? '')
  const before = backup?.rootIds ?? (source && rootIdsOf(tx, source, home))
  const after = rootIdsOf(tx, volume, to)
  if (!to || !before || !after || before === after) return []
  const problem = `volume ${nameOf(volume)} gets files with the wrong owners, because a container's root user is ${before} in the backup but ${after} on ${nodeName(to)}`
  const remedy =
    'choose a node with the same userns-remap ranges with --to, or change the owners afterwards'
  return [{ text: problem, remedy }]
}

function inconsistency(
  backup: ListedBackup | undefined,
  { request, source, backups }: RestoreSelection,
): readonly BackupFlaw[] {
  const isDefault = isLatest(request)
  if (!(backup ? backup.torn : isDefault && source?.backup?.torn)) return []
  const problem = `the ${isDefault ? 'latest' : 'selected'} backup may be inconsistent, because a database changed while it was read`
  const good = backups.find(each => !each.torn && each.dataId === backup?.dataId)
  if (!backup || !good) return [{ text: problem }]
  const other = `the last backup without this warning is ${flagFor(good)}`
  const isAccepted = source?.backup && backupMode(source.backup) === 'live'
  const text = `${problem}; ${other}`
  if (!isDefault || isAccepted) return [{ text }]
  return [{ text, remedy: `this one is ${flagFor(backup)}` }]
}

function flagFor({ id, atMs }: ListedBackup): string {
  return `--snapshot ${id.slice(0, 8)} (${new Date(atMs).toISOString()})`
}
