// A volume's previous data is set aside under the volume's name with a suffix.
import type { Volume, VolumeLeftover } from '../../../../proto/index.ts'
import { setAsideFrom, setAsideName } from '../../../../services/model/set-aside.ts'
import { ownerOf } from '../../../state/owner.ts'
import { setAside, type SetAsideData } from '../../../state/set-aside.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { Tx } from '../../../state/store/types.ts'

type SetAsideLocation = Pick<VolumeLeftover, 'nodeId' | 'moveId'>

export function recordSetAside(
  tx: Tx,
  volume: Volume,
  { nodeId, moveId }: SetAsideLocation,
  details: Omit<SetAsideData, 'name' | 'nodeId' | 'from' | 'owner'>,
): void {
  const from = nameOf('volume', volume)
  const owner = ownerOf(tx, 'volume', volume)
  setAside(tx, { ...details, name: setAsideName(from, moveId), nodeId, from, owner })
}

/** Records that the node no longer has the old data that a restore set aside. */
export function removeSetAsideRecord(tx: Tx, volume: Volume, location: SetAsideLocation): void {
  const original = nameOf('volume', volume)
  const [known] = tx.byName('volume', setAsideName(original, location.moveId))
  if (!known || setAsideFrom(known) !== original) return
  const copies = known.copies.filter(({ nodeId }) => nodeId !== location.nodeId)
  if (copies.length > 0) tx.update('volume', { ...known, copies })
  else tx.delete('volume', known.id)
}
