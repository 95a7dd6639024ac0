// Selects the destination that a listing or restore reads. The volumes that these functions return
// are narrowed to that destination.
import type { Volume } from '../../../../../proto/index.ts'
import { StatusError } from '../../../../../runtime/errors.ts'
import { mountedVolumes, serviceVolumes } from '../../../../../services/data/selections.ts'
import {
  defaultBackup,
  destinationNames,
  findDestination,
  narrowedTo,
} from '../../../../../services/backup/destinations.ts'
import { nameOf } from '../../../../../services/kinds/object-names.ts'
import { keptSlots } from '../../anonymous.ts'
import { homeNodeId } from '../state.ts'
import { isOn, volumesTogether } from '../../together.ts'
import type { ReadTx } from '../../../../state/store/types.ts'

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
  return withAnonymousVolumes(tx, source).map(each =>
    narrowedTo(each, findDestination(each, name) ?? defaultBackup(each)),
  )
}

/**
 * Extends volumesTogether() by the anonymous volumes that have backups. Without them, a task that
 * follows its named volumes to another node would start with empty ones.
 */
function withAnonymousVolumes(tx: ReadTx, source: Volume): readonly Volume[] {
  const homeId = homeNodeId(source)
  const slots = keptSlots(tx)
    .filter(({ nodeId }) => nodeId === homeId)
    .map(({ service, slot, volumes }) => {
      const tasks = tx.tasksOfService(service.id).filter(task => task.slot === slot)
      const named = tasks.flatMap(task => mountedVolumes(task)).map(({ name }) => name)
      const hasBackup = (name: string): boolean => Boolean(tx.byName('volume', name)[0]?.backup)
      const anonymous = Object.values(volumes).filter(hasBackup)
      return anonymous.length > 0 ? [...serviceVolumes(service.spec), ...named, ...anonymous] : []
    })
  const reached = new Map([[source.id, source]])
  for (const volume of reached.values()) {
    const ofSlots = slots
      .filter(names => names.includes(nameOf(volume)))
      .flatMap(names => names.flatMap(name => tx.byName('volume', name)))
    for (const other of [...volumesTogether(tx, volume, homeId), ...ofSlots])
      if (!reached.has(other.id) && isOn(other, homeId)) reached.set(other.id, other)
  }
  return [...reached.values()]
}
