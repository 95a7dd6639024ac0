// A volume's previous data is set aside under the volume's name with a suffix.
import type { Volume, VolumeLeftover } from '../../../../proto/index.ts'
import {
  isSetAsideFrom,
  setAsideFrom,
  setAsideName,
  slotVolumeName,
} from '../../../../services/data/set-aside.ts'
import { ownerOf } from '../../../state/owner.ts'
import { setAside, type SetAsideData } from '../../../state/set-aside.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { allKeptSlots } from '../anonymous.ts'
import { ANONYMOUS } from '../discovery.ts'

type SetAsideLocation = Pick<VolumeLeftover, 'nodeId' | 'moveId'>

export function recordSetAside(
  tx: Tx,
  volume: Volume,
  { nodeId, moveId }: SetAsideLocation,
  details: Omit<SetAsideData, 'name' | 'nodeId' | 'from' | 'owner'>,
): void {
  const engineLabel = nameOf('volume', volume)
  const [name, from] = [setAsideName(engineLabel, moveId), originOf(tx, volume)]
  const owner = ownerOf(tx, 'volume', volume)
  setAside(tx, { ...details, name, nodeId, from, engineLabel, owner })
}

/** An anonymous volume is identified by its slot, which gets another volume in a new stack. */
function originOf(tx: ReadTx, volume: Volume): string {
  const name = nameOf('volume', volume)
  for (const { service, slot, volumes } of allKeptSlots(tx))
    for (const [target, kept] of Object.entries(volumes))
      if (kept === name) return slotVolumeName(nameOf('service', service), slot, target)
  // The slot may be gone by the time a lost node returns with its data.
  return (ANONYMOUS.test(name) && setAsideFrom(volume)) || name
}

/** Records that the node no longer has the old data that a restore set aside. */
export function removeSetAsideRecord(tx: Tx, volume: Volume, location: SetAsideLocation): void {
  const original = nameOf('volume', volume)
  const [known] = tx.byName('volume', setAsideName(original, location.moveId))
  if (!known || !isSetAsideFrom(known, original)) return
  const copies = known.copies.filter(({ nodeId }) => nodeId !== location.nodeId)
  if (copies.length > 0) tx.update('volume', { ...known, copies })
  else tx.delete('volume', known.id)
}
