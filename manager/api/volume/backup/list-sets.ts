import type { Caller } from '../../../../proto/service.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { backupSources } from '../../../data/volumes/backup/sources.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/backup/repository.ts'
import { hasHadOtherSettings } from '../../../data/volumes/used-with.ts'
import type { ControlDeps } from '../../deps.ts'
import { listVolumeBackups } from './list.ts'
import {
  isLatest,
  type ListedBackup,
  withOwnData,
} from '../../../data/volumes/restore/select/data.ts'
import type { RestoreVolumeRequest, Volume } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { destinationNames } from '../../../../services/backup/destinations.ts'
import { sourcesTogether, sourceVolume } from '../../../data/volumes/restore/select/source.ts'

/**
 * Lists the backups of a volume, newest first and keyed by volume name. For an in-place restore,
 * this includes the other volumes that tasks mount with it. The repositories are queried because
 * the store records only the latest backup set, which may be of other data, and is outdated after
 * `cluster restore`. The result is empty if a repository cannot be read in time. In that case, the
 * restore uses the backup set recorded in the store.
 * @param volume undefined if the volume does not exist
 * @param holderId the node that the backups of a removed volume are read from
 * @param warn receives the warnings about repositories outside the cluster
 */
export async function listSets(
  deps: ControlDeps,
  request: RestoreVolumeRequest,
  { volume, holderId }: { readonly volume: Volume | undefined; readonly holderId: string },
  caller: Caller,
  warn: (warning: string) => void,
): Promise<ReadonlyMap<string, readonly ListedBackup[]>> {
  const members = deps.store.view(tx => {
    if (!volume || !sourceVolume(tx, request))
      return [
        { id: request.id, name: request.id, repository: request.repository, holderId, volume },
      ]
    const together = request.name === '' ? sourcesTogether(tx, volume) : [volume]
    // The store already records the latest backup on each node that holds backups. A copy selects
    // its backup from the listing.
    const isRecorded = volume.backup?.repository === CLUSTER_REPOSITORY && isLatest(request)
    const isDoubtful = (each: Volume): boolean =>
      Boolean(each.dataChangedAtMs) ||
      backupSources(tx, each).some(({ torn }) => torn) ||
      hasHadOtherSettings(tx, each)
    if (isRecorded && !request.replace && !together.some(isDoubtful)) return []
    return together
      .filter(({ backup }) => backup !== null)
      .map(each => ({
        id: each.id,
        name: nameOf(each),
        repository: destinationNames(each)[0] ?? '',
        holderId: backupSources(tx, each)[0]?.holderId ?? '',
        volume: each,
      }))
  })
  const list = async (member: (typeof members)[number]) => {
    const { id, name, repository, volume: owner } = member
    const { backups, warnings } = await listVolumeBackups(
      deps,
      { ...request, id, repository },
      caller,
    )
    if (member.holderId === '') for (const warning of warnings) warn(warning)
    const own = withOwnData(backups, owner)
    return [name, own.map(backup => ({ ...backup, holderId: member.holderId }))] as const
  }
  return Promise.all(members.map(list)).then(
    lists => new Map(lists),
    (error: unknown) => {
      deps.log.warn('failed to list the backups for a restore', { error: messageOf(error) })
      return new Map()
    },
  )
}
