// Resolves where backups are stored. A volume's settings contain either a restic repository or a
// reference to a backup target, "<target>/<stack>". A reference is resolved each time it is used,
// so changes to the target apply to existing schedules.
import type { BackupTarget, RestoreRecord, VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import {
  CLUSTER_REPOSITORY,
  environmentOf,
  locationOf,
  parseTargetReference,
  type TargetReference,
} from '../../../../services/backup/repository.ts'
import { matches } from '../../../../services/permissions/permissions.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { environmentFrom } from './secret-environment.ts'
import { lineageOf } from '../../../../services/backup/lineage.ts'
import { disabledInDrill, isDrill } from '../../../../services/node/drill.ts'

/** Stack and volume names are used as directory names, so they must not allow path traversal. */
const DIRECTORY = /^[a-zA-Z0-9][\w.-]{0,254}$/
/**
 * This directory name is not a valid volume name, so it cannot collide with a repository that is
 * specified directly.
 */
const STACKS_DIRECTORY = '_stacks'

/** The location and environment that restic needs to open a repository. */
export interface OpenRepository {
  readonly repository: string
  readonly environment: Readonly<Record<string, string>>
}

/**
 * Within a backup target, each volume of each stack has a separate restic repository. As a result,
 * no restic command can read or prune another stack's snapshots, even if a volume name is reused.
 * @throws StatusError NotFound if the secret is missing or the stack is not allowed to use the
 * target
 */
export function resolveRepository(
  tx: ReadTx,
  settings: Pick<VolumeBackup, 'repository' | 'secret' | 'repositoryName'>,
  volumeName: string,
): OpenRepository {
  const { repository, secret, repositoryName: volume = volumeName } = settings
  if (repository === CLUSTER_REPOSITORY && secret !== '')
    throw new StatusError(
      'InvalidArgument',
      'backups on other nodes do not use a secret; omit --secret',
    )
  const reference = parseTargetReference(repository)
  if (!reference) {
    // Normalize the restore source, which is stored as the user typed it. Otherwise, restic would
    // interpret the bucket as a host name.
    const address = repository.startsWith('s3://') ? locationOf(repository) : repository
    return { repository: address, environment: environmentFrom(tx, secret) }
  }
  if (secret !== '')
    throw new StatusError('InvalidArgument', 'a backup target has its own secret; omit --secret')
  const invalid = [reference.stack, volume].find(name => !DIRECTORY.test(name))
  if (invalid !== undefined)
    throw new StatusError(
      'InvalidArgument',
      `${JSON.stringify(invalid.slice(0, 100))} is not a valid stack or volume name for a backup target`,
    )
  const target = targetFor(tx, reference)
  const path = `${STACKS_DIRECTORY}/${reference.stack.toLowerCase()}/${volume}`
  return {
    repository: `${target.repository}/${path}`,
    environment: environmentOfTarget(tx, target),
  }
}

/**
 * Returns the repository that this cluster's backups are written to.
 * @throws StatusError FailedPrecondition in a drill
 */
export function writableRepository(tx: ReadTx, configured: string): string {
  requireBackupsEnabled(tx)
  return lineageOf(restoresOf(tx), configured)[0]?.repository ?? configured
}

export function requireBackupsEnabled(tx: ReadTx): void {
  if (isDrill(tx)) throw disabledInDrill('backups')
}

export function restoresOf(tx: ReadTx): readonly RestoreRecord[] {
  return tx.list('cluster')[0]?.restores ?? []
}

/**
 * Returns the volume's repository under a directory or bucket.
 * @throws StatusError see locationOf()
 */
export function repositoryOf(location: string, volume: string): string {
  return `${locationOf(location)}/${volume}`
}

/**
 * Looks up the backup target. If the lookup fails, the error does not reveal whether the target
 * exists for other stacks.
 */
function targetFor(tx: ReadTx, { target, stack }: TargetReference): BackupTarget {
  const usable = tx
    .cluster()
    .backupTargets.filter(({ stacks }) => stacks.some(pattern => matches(pattern, stack)))
  const found = usable.find(({ name }) => name === target)
  if (found) return found
  const names = usable.map(({ name }) => name).join(', ') || 'none'
  throw new StatusError(
    'NotFound',
    `backup target ${target.slice(0, 100)} not found for stack ${stack} (available: ${names}); to use a directory, specify an absolute path`,
  )
}

/**
 * Looks up the secret by ID, so that a secret created later with the same name cannot configure
 * restic.
 */
function environmentOfTarget(
  tx: ReadTx,
  { name, secretId }: BackupTarget,
): OpenRepository['environment'] {
  if (secretId === '') return {}
  const data = tx.get('secret', secretId)?.spec?.data
  if (!data) throw new StatusError('NotFound', `the secret of backup target ${name} was removed`)
  return environmentOf(data)
}
