// Records an empty home for a slot whose node is lost. No file is changed.
// @see docs/design/groups.md#lost-members
import { type Node, type Volume, v1 } from '../../../proto/index.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { isSameSlot, taskName } from '../../../services/task/task.ts'
import { setAsideLeftVolumes } from '../../state/left-volumes.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { withUser } from '../paths/record.ts'
import { releaseDirectory } from '../volumes/directories/release.ts'
import { withOtherData } from '../volumes/identity.ts'
import { marksExcept } from '../volumes/marks.ts'
import { withSupersededCopy } from '../volumes/superseded.ts'
import { type LostSlotData, slotCopy } from './slot-data.ts'

const { MISSING, EMPTY } = v1.PathCopy.State

interface NewHome {
  readonly nodeId: string
  readonly dataId: string
  readonly nowMs: number
}

/** Returns why the slot would not start with empty storage of its own on the node, or ''. */
export function newHomeObstacle(tx: ReadTx, { volumes, paths }: LostSlotData, node: Node): string {
  const isThere = ({ nodeId }: { readonly nodeId: string }): boolean => nodeId === node.id
  for (const volume of volumes)
    if ([...volume.copies, ...volume.leftovers].some(isThere))
      return `${nodeName(node)} already has data for volume ${nameOf(volume)}`
  for (const { path, mayCreate } of paths) {
    const { state = MISSING, users = [] } = tx.get('path', path)?.copies.find(isThere) ?? {}
    if (users.length > 0 || (state !== MISSING && state !== EMPTY))
      return `${nodeName(node)} already has data at ${path}`
    if (state === MISSING && !mayCreate) return `${path} does not exist on ${nodeName(node)}`
  }
  return ''
}

export function abandonData(tx: Tx, lost: LostSlotData, home: NewHome): void {
  abandonAnonymousVolumes(tx, lost, home.nowMs)
  for (const volume of lost.volumes) {
    tx.update('volume', withNewHome(tx, volume, lost, home))
    releaseDirectory(tx, volume.id, home.nowMs)
  }
  for (const volume of pathBackups(tx, lost)) {
    const directory = volume.directory && { ...volume.directory, nodeId: home.nodeId }
    tx.update('volume', { ...withNewHome(tx, volume, lost, home), directory })
  }
  const slot = taskName(lost.task)
  for (const record of lost.paths.flatMap(({ path }) => tx.get('path', path) ?? [])) {
    const copies = withUser(record.copies, slot, home.nodeId).map(copy =>
      copy.nodeId === lost.nodeId ? { ...copy, users: [], outdatedFor: slot } : copy,
    )
    tx.update('path', { ...record, copies, marks: marksExcept(record, lost.nodeId) })
  }
}

function abandonAnonymousVolumes(tx: Tx, { task, nodeId }: LostSlotData, nowMs: number): void {
  const service = tx.get('service', task.serviceId)
  const kept = service?.keptVolumes?.slots.find(each => isSameSlot(each, task))
  if (!service?.keptVolumes || kept?.nodeId !== nodeId) return
  const slots = service.keptVolumes.slots.filter(each => each !== kept)
  tx.update('service', { ...service, keptVolumes: { ...service.keptVolumes, slots } })
  setAsideLeftVolumes(tx, task, kept, nowMs)
}

/** Returns the volumes through which the slot's absolute paths are backed up. */
export function pathBackups(tx: ReadTx, { paths, nodeId }: LostSlotData): readonly Volume[] {
  return tx
    .list('volume')
    .filter(({ directory }) => directory?.backupOnly)
    .filter(volume => paths.some(({ path }) => path === directoryOn(volume, nodeId)))
}

function withNewHome(tx: ReadTx, volume: Volume, lost: LostSlotData, home: NewHome): Volume {
  const { nodeId, task } = lost
  const { dataId, nowMs } = home
  const own = slotCopy(volume, task)
  const copies = volume.copies.map(copy =>
    copy === own || (copy.nodeId === nodeId && copy.owner === '' && !copy.unclaimed)
      ? { ...copy, nodeId: home.nodeId, usedAtMs: nowMs }
      : copy,
  )
  const after = { ...withOtherData(volume, dataId, nowMs), copies }
  // Another replica may still return to the lost node.
  if (copies.some(copy => copy.nodeId === nodeId)) return after
  const unmarked = { ...after, marks: marksExcept(volume, home.nodeId) }
  return withSupersededCopy(tx, unmarked, { nodeId, moveId: dataId, sinceMs: nowMs })
}
