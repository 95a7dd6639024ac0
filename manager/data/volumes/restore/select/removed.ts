// Finds the backups that other nodes keep of a removed volume.
import { make } from '../../../../../proto/codec.ts'
import { type RemovedVolume, v1, type VolumeRestore } from '../../../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../../../runtime/errors.ts'
import { REMOVED_SOURCE, UNUSED_BACKUP_DAYS } from '../../../../../services/backup/holders.ts'
import { CLUSTER_REPOSITORY } from '../../../../../services/backup/repository.ts'
import { isAgentUp } from '../../../../../services/node/node.ts'
import { nodeNameOf } from '../../../../../services/kinds/object-names.ts'
import type { Principal } from '../../../../access/principal.ts'
import { requireEverywhere } from '../../../../access/require.ts'
import { removedVolumes } from '../../holders/removed.ts'
import type { ReadTx } from '../../../../state/store/types.ts'

export interface RemovedSource {
  readonly restore: VolumeRestore
  readonly owner: string
  readonly warnings: readonly string[]
}

type Request = Readonly<Record<'id' | 'repository' | 'secret', string>> & {
  readonly snapshot?: string
}

/**
 * Authorizes a request whose repository is not a destination of an existing volume.
 * @returns undefined if the request is for a repository outside the cluster
 * @throws StatusError NotFound, or FailedPrecondition if no holder is available
 */
export function removedSource(
  tx: ReadTx,
  user: Principal | undefined,
  { id, repository, secret, snapshot = '' }: Request,
  nowMs: number,
): RemovedSource | undefined {
  if (repository !== REMOVED_SOURCE && repository !== CLUSTER_REPOSITORY) return undefined
  const [volume, ...earlier] = permitted(tx, user, id, nowMs)
  if (!volume)
    throw new StatusError(
      'NotFound',
      `no removed volume ${id.slice(0, 100)} has backups on other nodes; they are kept for ${UNUSED_BACKUP_DAYS} days`,
    )
  if (user && volume.isHostPath) requireEverywhere(user, 'host', 'restoring a host path')
  if (secret !== '')
    throw new StatusError('InvalidArgument', 'backups on other nodes do not use a secret')
  const namesOf = (ids: readonly string[]): string =>
    ids.map(each => nodeNameOf(tx, each)).join(', ')
  const holderId = volume.holderIds.find(each => isAgentUp(tx.get('node', each)))
  if (holderId === undefined)
    throw failedPrecondition(
      `the nodes that store the backups of volume ${volume.name} are not available: ${namesOf(volume.holderIds)}`,
    )
  const skipped = volume.holderIds.slice(0, volume.holderIds.indexOf(holderId))
  const location = { repository: CLUSTER_REPOSITORY, volumeId: volume.id, holderId }
  return {
    restore: make(v1.VolumeRestore, { ...location, volume: id, snapshot }),
    owner: volume.owner,
    warnings: [
      ...skipped.map(each => `${namesOf([each])} is not available, and may have newer backups`),
      ...earlier.map(
        each =>
          `another volume named ${each.name} was removed earlier, at ${new Date(each.removedAtMs).toISOString()}; to restore that one, run: skein volume restore ${each.id} --from ${REMOVED_SOURCE} --as NAME`,
      ),
    ],
  }
}

/** @throws StatusError NotFound, with the command that restores it, if the volume was removed */
export function requireNotRemoved(
  tx: ReadTx,
  user: Principal | undefined,
  name: string,
  nowMs: number,
): void {
  if (tx.byName('volume', name).length > 0 || permitted(tx, user, name, nowMs).length === 0) return
  throw new StatusError(
    'NotFound',
    `volume ${name} was removed; to restore it from other nodes, add --from ${REMOVED_SOURCE}`,
  )
}

function permitted(
  tx: ReadTx,
  user: Principal | undefined,
  reference: string,
  nowMs: number,
): readonly RemovedVolume[] {
  return removedVolumes(tx, nowMs)
    .filter(({ id, name }) => reference === id || reference === name)
    .filter(({ owner }) => user?.rights.allows('deploy', owner) ?? true)
}
