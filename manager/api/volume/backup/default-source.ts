// A restore uses the volume's default destination, unless another may have what the user wants.
import type { RestoreVolumeRequest, Volume } from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { failedPrecondition, messageOf } from '../../../../runtime/errors.ts'
import {
  backupsByInterval,
  destinationName,
  destinationNames,
  lastSuccessMs,
  narrowedTo,
} from '../../../../services/backup/destinations.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { backupSources } from '../../../data/volumes/backup/sources.ts'
import { dataIdOf } from '../../../data/volumes/identity.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { ControlDeps } from '../../deps.ts'
import { isLatest } from '../../../data/volumes/restore/select/data.ts'
import { listVolumeBackups } from './list.ts'

/** @throws StatusError FailedPrecondition if the default destination is unavailable or behind */
export function requireCurrentDefault(tx: ReadTx, request: RestoreVolumeRequest): void {
  const volume = undecided(tx, request)
  const [usual] = volume ? backupsByInterval(volume) : []
  if (!volume || !usual) return
  const name = destinationName(volume, usual)
  if (backupSources(tx, narrowedTo(volume, usual)).length === 0)
    throw mustChoose(volume, `no backup is available in ${name}`)
  if (lastSuccessMs(volume) > usual.succeededAtMs + 2 * usual.everyMs)
    throw mustChoose(volume, `another destination has a newer backup than ${name}`)
}

/**
 * After the loss of a cluster and a new deploy, the default destination may have only backups of
 * the new, empty volume.
 * @returns notes for the user
 * @throws StatusError FailedPrecondition if another destination has backups of other data
 */
export async function checkOtherDestinations(
  deps: ControlDeps,
  request: RestoreVolumeRequest,
  caller: Caller,
): Promise<readonly string[]> {
  const volume = deps.store.view(tx => undecided(tx, request))
  if (!volume) return []
  const [usual, ...others] = backupsByInterval(volume).map(each => destinationName(volume, each))
  const notes = [`restoring from ${usual}; --from selects another destination`]
  const check = async (repository: string): Promise<void> => {
    const listed = await listVolumeBackups(deps, { ...request, repository }, caller).catch(
      (error: unknown) => {
        notes.push(`${repository} was not checked for backups of earlier data: ${messageOf(error)}`)
      },
    )
    if (listed?.backups.some(({ dataId }) => dataId !== dataIdOf(volume)))
      throw mustChoose(volume, `${repository} has backups of earlier data`)
  }
  if (!volume.dataRestored) await Promise.all(others.map(check))
  return notes
}

/** Returns the volume if it has several destinations and the request selects no backup. */
function undecided(tx: ReadTx, request: RestoreVolumeRequest): Volume | undefined {
  if (request.repository !== '' || !isLatest(request)) return undefined
  const volume = tx.resolve('volume', request.id)
  return volume.otherBackups.length > 0 ? volume : undefined
}

function mustChoose(volume: Volume, reason: string): Error {
  const choices = destinationNames(volume).map(name => `--from ${name}`)
  return failedPrecondition(`volume ${nameOf(volume)}: ${reason}; specify ${choices.join(' or ')}`)
}
