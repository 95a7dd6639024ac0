// Predicts the data that an update leaves behind because its image declares other volumes. That is
// possible only if a node has the image. Otherwise, an event reports it when the new task starts.
import { make } from '../../proto/codec.ts'
import { type Service, v1 } from '../../proto/index.ts'
import { holdsDatabase, setsDataDirectory, storedRecords } from '../../services/data/databases.ts'
import { type ImageVolumeChange, imageVolumeChanges } from '../../services/data/image-volumes.ts'
import {
  droppedVolumeText,
  dropsAnonymousMount,
  isRenewedSpec,
  keptVolumesOf,
  mountsByName,
} from '../../services/data/kept-volumes.ts'
import { nameOf, nodeNameOf } from '../../services/kinds/object-names.ts'
import { byAge } from '../../services/task/task.ts'
import type { ResolvedImages } from '../nodes/engines/image-id.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { DataRisk } from './risks.ts'

/** Call this after the service has been written. */
export function imageVolumeRisks(
  tx: ReadTx,
  before: Service,
  images: ResolvedImages | undefined,
): readonly DataRisk[] {
  return changesOf(tx, before, images)
    .filter(change => change.emptiesDatabase)
    .map(({ text }) => ({ service: nameOf(before), kind: 'empty-database', text }))
}

/** Describes the changes that imageVolumeRisks() does not return. */
export function imageVolumeWarnings(
  tx: ReadTx,
  before: Service,
  images: ResolvedImages | undefined,
): readonly ImageVolumeChange[] {
  return changesOf(tx, before, images).filter(change => !change.emptiesDatabase)
}

/**
 * Describes the anonymous volumes whose mount a change removes, or gives another target. Unlike
 * those that an image drops, the user has edited these, so they are never a reason for a rejection.
 */
export function droppedVolumeWarnings(
  tx: ReadTx,
  before: Service,
  images: ResolvedImages | undefined,
): readonly string[] {
  const after = tx.get('service', before.id)
  if (!after || after.spec === before.spec) return []
  const spec = after.spec?.task
  const image = images?.get(nameOf(before))
  const declared = image?.pinnedVolumeTargets ?? image?.volumeTargets ?? []
  const described = new Set(changesOf(tx, before, images).map(({ mount }) => mount.source))
  const texts = (after.keptVolumes?.slots ?? []).flatMap(slot =>
    Object.entries(keptVolumesOf(after, slot)?.volumes ?? {})
      .filter(([at]) => dropsAnonymousMount(before.spec?.task, spec, at) && !declared.includes(at))
      .filter(([, name]) => !described.has(name) && !mountsByName(spec, name))
      .map(([target, name]) => {
        const text = droppedVolumeText(name, target, nodeNameOf(tx, slot.nodeId))
        return image?.pinnedVolumeTargets
          ? text
          : `${text}, unless the image declares VOLUME ${target}`
      }),
  )
  // After a change of mode, the records of both modes name the same volume.
  return [...new Set(texts)]
}

function changesOf(
  tx: ReadTx,
  before: Service,
  images: ResolvedImages | undefined,
): readonly (ImageVolumeChange & { readonly emptiesDatabase: boolean })[] {
  const targets = images?.get(nameOf(before))?.pinnedVolumeTargets
  const after = tx.get('service', before.id)
  if (!targets || !after || after.spec === before.spec) return []
  const spec = after.spec?.task
  if (!isRenewedSpec(after, before.spec?.task)) return []
  const reported = tx.tasksOfService(before.id).filter(({ status }) => status?.anonymousVolumes)
  const latest = new Map(reported.toSorted(byAge).map(task => [task.slot || task.nodeId, task]))
  const changes = [...latest.values()].flatMap(earlier => {
    const kept = keptVolumesOf(after, earlier)?.volumes ?? {}
    const nodeName = nodeNameOf(tx, earlier.nodeId)
    // A return to an earlier image finds the volumes that the slot had then.
    const had = earlier.status?.anonymousVolumes?.names ?? {}
    const returns = targets.some(at => at in kept && !(at in had))
    return imageVolumeChanges({ earlier, nodeName, spec, targets, kept }).map(change => ({
      ...change,
      emptiesDatabase:
        !(returns && change.mount.target in had) && bypassesDatabase(tx, before, change),
    }))
  })
  return [...new Map(changes.map(change => [change.text, change])).values()]
}

function bypassesDatabase(tx: ReadTx, before: Service, change: ImageVolumeChange): boolean {
  const mount = make(v1.Mount, change.mount)
  const task = tx.get('service', before.id)?.spec?.task
  const isMounted = task?.container?.mounts.some(({ source }) => source === mount.source)
  if (!change.isEvident || (isMounted && setsDataDirectory(task))) return false
  return holdsDatabase(before.spec?.task, mount, storedRecords(tx, before.id))
}
