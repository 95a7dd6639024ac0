// Selects the destination that a listing or restore reads. The volumes that these functions return
// are narrowed to that destination.
import type { Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import {
  defaultBackup,
  destinationNames,
  findDestination,
  narrowedTo,
} from '../../../../services/model/backup-destinations.ts'
import { homeNodeId } from '../../../data/volumes/restore/state.ts'
import { volumesTogether } from '../../../data/volumes/together.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/** Returns undefined if the request specifies a repository instead of one of the destinations. */
export function sourceVolume(
  tx: ReadTx,
  { id, repository }: { readonly id: string; readonly repository: string },
): Volume | undefined {
  try {
    const volume = tx.resolve('volume', id)
    const backup = repository === '' ? defaultBackup(volume) : findDestination(volume, repository)
    return backup === undefined ? undefined : narrowedTo(volume, backup)
  } catch (error) {
    // A repository can be read after its volume was removed.
    if (repository !== '' && error instanceof StatusError) return undefined
    throw error
  }
}

/** Returns the source and the volumes mounted with it, at the same destination if they have it. */
export function sourcesTogether(tx: ReadTx, source: Volume): readonly Volume[] {
  const [name = ''] = destinationNames(source)
  return volumesTogether(tx, source, homeNodeId(source)).map(each =>
    narrowedTo(each, findDestination(each, name) ?? defaultBackup(each)),
  )
}
