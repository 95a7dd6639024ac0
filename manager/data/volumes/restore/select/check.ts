// Checks that an application will be able to use the backup that a restore has selected.
import type { RestoreVolumeRequest, Volume } from '../../../../../proto/index.ts'
import { failedPrecondition } from '../../../../../runtime/errors.ts'
import {
  inconsistencyText,
  MAY_BE_INCONSISTENT,
  requireConsistent,
} from '../../../../../services/backup/inconsistent.ts'
import { nameOf, nodeName } from '../../../../../services/kinds/object-names.ts'
import { needsForce } from '../../../risks.ts'
import { rootIdsOf } from '../../id-ranges.ts'
import { homeNodeIds } from '../state.ts'
import type { ReadTx } from '../../../../state/store/types.ts'
import { restoreSettingsWarnings } from '../../used-with.ts'
import { isLatest, type ListedBackup } from './data.ts'
import { volumeRestoreCommand } from '../../../../../services/backup/restore-command.ts'

interface RestoreSelection {
  readonly request: RestoreVolumeRequest
  /** The volume that was backed up, if it exists. */
  readonly source: Volume | undefined
  /** Newest first. Empty if the repository was not read. */
  readonly backups: readonly ListedBackup[]
  readonly mayView: (stack: string) => boolean
}

interface BackupFlaw {
  readonly text: string
  readonly remedy: string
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
  const warnings = inconsistency(backup, selection)
  const flaws = wrongOwners(tx, volume, backup, selection)
  const fatal = flaws.map(({ text, remedy }) => `${text}; ${remedy}`)
  if (fatal.length > 0 && !selection.request.force)
    throw needsForce(fatal.join('\n'), `skein volume restore --force ${nameOf(volume)}`)
  const changes = restoreSettingsWarnings(tx, volume, backup?.revision, selection.mayView)
  return [...flaws.map(({ text }) => text), ...warnings, ...changes]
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

/**
 * @returns warnings
 * @throws StatusError FailedPrecondition if the user must choose a backup
 */
function inconsistency(
  backup: ListedBackup | undefined,
  { request, source, backups }: RestoreSelection,
): readonly string[] {
  const isDefault = isLatest(request)
  const commandFor = (id: string): string => volumeRestoreCommand(request, id)
  if (backup) {
    if (isDefault) requireConsistent(backup, backups, commandFor)
    return backup.torn ? [inconsistencyText(backup, backups)] : []
  }
  if (!isDefault || !source?.backup?.torn) return []
  const problem = `the latest backup ${MAY_BE_INCONSISTENT}`
  // The repository could not be listed, so it may have a good backup.
  throw failedPrecondition(
    `${problem}; to list the others, run: skein volume backups ${nameOf(source)}; to restore this one anyway, run: ${commandFor(source.backup.snapshot)}`,
  )
}
