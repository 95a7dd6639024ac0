// The one record of data that Skein has stopped using and keeps until a user removes it.
// @see docs/design/volumes.md#set-aside-data
import { make } from '../../proto/codec.ts'
import { type SetAside, v1 } from '../../proto/index.ts'
import { SET_ASIDE_LABEL, setAsideFrom } from '../../services/data/set-aside.ts'
import { isKeptVolume } from './kept-volume-objects.ts'
import type { Tx } from './store/types.ts'

export interface SetAsideData extends Partial<SetAside> {
  /** The ID for a new record. The volume inventory may have created one already. */
  readonly id: string
  /** The engine volume that holds the data. No live data may have this name on any node. */
  readonly name: string
  readonly nodeId: string
  /** The volume that the data came from, or for an anonymous volume, "WORKLOAD:TARGET". */
  readonly from: string
  /** The label on the engine's volume, which the inventory records, if it differs from `from`. */
  readonly engineLabel?: string
  /** The owner of that volume or workload, whose users can see, restore and remove the data. */
  readonly owner: string
  readonly reason: string
  readonly atMs: number
}

/**
 * Lists an engine volume as set aside. No file is changed, so the node may be down. Calling it
 * again changes nothing, and a user's volume that happens to have the name is left alone.
 */
export function setAside(tx: Tx, data: SetAsideData): void {
  const { id, name, nodeId, from, engineLabel = from, owner, ...details } = data
  const [known] = tx.byName('volume', name)
  const isListed = known !== undefined && [from, engineLabel].includes(setAsideFrom(known) ?? '')
  if (known && !isListed && !isKeptVolume(known)) return
  const others = isListed ? known.copies.filter(copy => copy.nodeId !== nodeId) : []
  if (isListed && known.setAside?.reason && others.length < known.copies.length) return
  const checkpointCopies = { ...known?.setAside?.checkpointCopies, ...details.checkpointCopies }
  const record = {
    spec: make(v1.VolumeSpec, { annotations: { name, labels: { [SET_ASIDE_LABEL]: from } } }),
    owner: known?.owner || owner,
    copies: [...others, make(v1.VolumeCopy, { nodeId, unclaimed: true })],
    marks: [],
    setAside: make(v1.SetAside, { ...details, checkpointCopies }),
  }
  if (known) tx.update('volume', { ...known, ...record })
  else tx.create('volume', { ...make(v1.Volume, { id }), ...record })
}
