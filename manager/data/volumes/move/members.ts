// Finds the volumes that belong to one move, including the anonymous volumes of its tasks.
import { v1, type Volume } from '../../../../proto/index.ts'
import { mountedVolumes, serviceVolumes } from '../../../../services/data/selections.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isDesired } from '../../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { keptSlots } from '../anonymous.ts'
import { type KeptSlot, volumesOfSlot, isKeptVolume } from '../../../state/kept-volume-objects.ts'
import { isOn, movingWith, volumesTogether } from '../together.ts'
import { beginMove } from './request.ts'
import { endSuccessors } from './successors.ts'

/** Like volumesTogether(), with anonymous volumes. Those without `meta` are not stored yet. */
export function volumesToMove(
  tx: ReadTx,
  names: readonly string[],
  nodeId: string,
): readonly Volume[] {
  const slots = keptSlots(tx)
    .filter(slot => slot.nodeId === nodeId)
    .map(slot => mountedBySlot(tx, slot))
  const reached = new Map<string, Volume>()
  const open = new Set(names)
  for (const name of open) {
    const linked = [
      ...tx.byName('volume', name).flatMap(volume => volumesTogether(tx, volume, nodeId)),
      ...slots.filter(volumes => volumes.some(volume => nameOf(volume) === name)).flat(),
    ]
    for (const volume of linked) {
      reached.set(volume.id, volume)
      open.add(nameOf(volume))
    }
  }
  return [...reached.values()]
}

/** Like volumesToMove(), for a user's request. The mover adds the others (see completeMove()). */
export function storedVolumesToMove(tx: ReadTx, volume: Volume, nodeId: string): readonly Volume[] {
  return volumesToMove(tx, [nameOf(volume)], nodeId).filter(({ meta }) => meta)
}

/** Returns the anonymous volumes that the volume's move would leave behind. */
export function omittedVolumes(tx: ReadTx, volume: Volume): readonly Volume[] {
  const { move } = volume
  if (!move || move.restore || move.phase === v1.VolumeMove.Phase.SETTLING) return []
  return volumesToMove(tx, [nameOf(volume)], move.fromNodeId).filter(
    each => isKeptVolume(each) && !each.move && !move.together.includes(each.id),
  )
}

/** Adds the omitted volumes to a move. */
export function completeMove(tx: Tx, volumeId: string, id: string, nowMs: number): void {
  const volume = tx.get('volume', volumeId)
  const omitted = volume ? omittedVolumes(tx, volume) : []
  if (!volume?.move || omitted.length === 0) return
  const { fromNodeId, toNodeId, keepSource, forDrain = false } = volume.move
  const moving = [volume, ...movingWith(tx, volume.move)]
  const order = { id, fromNodeId, toNodeId, keepSource, forDrain, startedAtMs: nowMs }
  const all = [...moving, ...beginMove(tx, omitted, order)]
  for (const each of all.flatMap(each => tx.get('volume', each.id) ?? [])) {
    if (!each.move) continue
    const ids = new Set([...each.move.together, ...all.map(other => other.id)])
    ids.delete(each.id)
    tx.update('volume', { ...each, move: { ...each.move, together: [...ids] } })
    // A container that has been prepared already would not mount the added volumes.
    endSuccessors(tx, each, 'it has anonymous volumes that were not known yet', nowMs)
  }
}

function mountedBySlot(tx: ReadTx, kept: KeptSlot): readonly Volume[] {
  const { service, slot, nodeId } = kept
  const tasks = tx.tasksOfService(service.id).filter(task => task.slot === slot && isDesired(task))
  const anonymous = volumesOfSlot(tx, kept)
  // The volumes of a stopped slot are stored unless they are empty.
  if (tasks.length === 0 && !anonymous.some(({ meta }) => meta)) return []
  const names = tasks.flatMap(task => mountedVolumes(task)).map(({ name }) => name)
  const named = [...names, ...serviceVolumes(service.spec)].flatMap(name =>
    tx.byName('volume', name),
  )
  return [...anonymous, ...named.filter(volume => isOn(volume, nodeId))]
}
