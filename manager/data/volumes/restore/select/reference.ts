import { make } from '../../../../../proto/codec.ts'
import { v1, type Volume, type VolumeRestore } from '../../../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../../../runtime/errors.ts'
import { nameOf } from '../../../../state/store/kinds.ts'
import type { ReadTx } from '../../../../state/store/types.ts'
import { backupSources } from '../../backup/sources.ts'
import {
  CLUSTER_REPOSITORY,
  parseTargetReference,
} from '../../../../../services/backup/repository.ts'
import { resolveRepository } from '../../backup/repository.ts'

/**
 * Returns the repository and snapshot that a request refers to.
 * @param source the volume whose settings are used; undefined if the request specifies a repository
 */
export function restoreOf(
  tx: ReadTx,
  request: Readonly<Record<'id' | 'repository' | 'secret' | 'snapshot', string>>,
  source: Volume | undefined,
): VolumeRestore {
  const { repository = '', secret = '' } = (source ? source.backup : request) ?? {}
  const volume = source ? nameOf('volume', source) : request.id
  if (repository === '')
    throw failedPrecondition(
      `volume ${volume} has never been backed up; specify a repository with --from`,
    )
  if (parseTargetReference(repository)?.stack === '')
    throw new StatusError(
      'InvalidArgument',
      `specify the stack that created the backup: --from ${repository.slice(0, 100)}/STACK`,
    )
  const { repositoryName } = source?.backup ?? {}
  const restore = make(v1.VolumeRestore, {
    repository,
    snapshot: request.snapshot,
    secret,
    volume,
    ...(repositoryName && { repositoryName }),
  })
  resolveRepository(tx, restore, volume)
  return source && repository === CLUSTER_REPOSITORY ? withHolder(tx, restore, source) : restore
}

/**
 * Selects the node to restore from when several nodes store the backups. Each node has its own
 * snapshot IDs. If no node's recorded snapshot matches the requested ID, as with an older backup,
 * the first node is used.
 */
function withHolder(tx: ReadTx, restore: VolumeRestore, source: Volume): VolumeRestore {
  const sources = backupSources(tx, source)
  const holder = sources.find(({ snapshot }) => snapshot.startsWith(restore.snapshot)) ?? sources[0]
  if (!holder)
    throw failedPrecondition(`no ready node has a verified backup of volume ${restore.volume}`)
  return { ...restore, volumeId: source.id, holderId: holder.holderId }
}
