// Finds the data that a stack's earlier backups may have, but that its next backup will not.
// @see docs/design/volume-data.md#stack-backups
import { make } from '../../../../proto/codec.ts'
import { type CheckpointData, type Stack, v1, type Volume } from '../../../../proto/index.ts'
import { lastSuccessMs } from '../../../../services/backup/destinations.ts'
import { PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { serviceVolumes } from '../../../../services/data/selections.ts'
import { setAsideOf, setAsideOrigin } from '../../../../services/data/set-aside.ts'
import { isAnonymousVolumeName } from '../../../../services/data/volume-title.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { revisionsOf, servicesOf } from '../../../revisions/stacks.ts'
import { volumesOfSlot } from '../../../state/kept-volume-objects.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { type BackedUpVolume, stableName } from './data.ts'

/** Returns one volume for each repository that none of the `current` volumes uses. */
export function formerData(
  tx: ReadTx,
  stack: Stack,
  current: readonly BackedUpVolume[],
): readonly BackedUpVolume[] {
  const keyOf = (data: BackedUpVolume): string => data.repositoryName ?? nameOf(data.volume)
  const used = new Set(current.map(keyOf))
  const candidates = [...namedVolumes(tx, stack), ...slotVolumes(tx, nameOf(stack))]
    .filter(each => !used.has(keyOf(each)))
    .toSorted(
      ({ volume: a }, { volume: b }) =>
        lastSuccessMs(b) - lastSuccessMs(a) || setAsideOf(b).atMs - setAsideOf(a).atMs,
    )
  return [...Map.groupBy(candidates, keyOf).values()].flatMap(([latest]) => latest ?? [])
}

/** These volumes keep their destinations when they leave the stack's backups. */
function namedVolumes(tx: ReadTx, stack: Stack): readonly BackedUpVolume[] {
  const mounted = new Set(
    revisionsOf(tx, stack.id).flatMap(each => each.stack?.services.flatMap(serviceVolumes) ?? []),
  )
  return tx
    .list('volume')
    .filter(each => each.backup && !isAnonymousVolumeName(nameOf(each)))
    .filter(each => storedOwner(each) === nameOf(stack) || mounted.has(nameOf(each)))
    .map(volume => {
      const name = volume.spec?.annotations?.labels[PATH_LABEL] ?? nameOf(volume)
      return { volume, name, repositoryName: undefined, location: locationOf(volume, { name }) }
    })
}

/** An anonymous volume is set aside when its slot is removed, and stays in it if it is covered. */
function slotVolumes(tx: ReadTx, stack: string): readonly BackedUpVolume[] {
  const setAside = tx.list('volume').flatMap(volume => {
    const origin = setAsideOrigin(volume)
    if (origin?.kind !== 'slot' || storedOwner(volume) !== stack) return []
    const [, service, slot] = /^(.+)\.(\d+)$/.exec(origin.slot) ?? []
    return service ? ofSlot(volume, { service, slot: Number(slot), target: origin.target }) : []
  })
  const kept = servicesOf(tx, stack).flatMap(service =>
    (service.keptVolumes?.slots ?? []).flatMap(slot =>
      Object.entries(slot.volumes).flatMap(([target, name]) =>
        volumesOfSlot(tx, { ...slot, service, volumes: { [target]: name } }).map(volume =>
          ofSlot(volume, { service: nameOf(service), slot: slot.slot, target }),
        ),
      ),
    ),
  )
  return [...setAside, ...kept].filter(({ location }) => location.nodeId !== '')
}

function ofSlot(
  volume: Volume,
  slot: Pick<CheckpointData, 'service' | 'slot' | 'target'>,
): BackedUpVolume {
  const name = `${slot.service}:${slot.target}`
  const location = locationOf(volume, { ...slot, name })
  return { volume, name, repositoryName: stableName(location), location }
}

function locationOf(volume: Volume, data: Partial<CheckpointData>): CheckpointData {
  const [nodeId = ''] = homeNodeIds(volume)
  return make(v1.CheckpointData, { ...data, volume: nameOf(volume), nodeId })
}
