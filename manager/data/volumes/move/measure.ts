// Asks the nodes how much space a move or restore needs, and how much its destination has.
import assert from 'node:assert'
import { make } from '../../../../proto/codec.ts'
import { type RestoreOrder, type RestoreSpace, v1, type Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { directoryOn } from '../../../../services/data/bound-volume.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { orderNode } from '../node-orders.ts'
import { type RestoreOrderDeps, setAsideSource, withBackup } from '../restore/order.ts'

/** @throws StatusError see orderNode() */
export async function measureMove(
  deps: RestoreOrderDeps,
  volume: Volume,
  signal: AbortSignal,
): Promise<RestoreSpace> {
  assert(volume.move, 'the volume is not being moved or restored')
  const { fromNodeId, toNodeId, restore } = volume.move
  let space: RestoreSpace | undefined
  const measureDestination = (details: Partial<RestoreOrder>, until: AbortSignal) => {
    const measure = { ...make(v1.RestoreOrder, {}), ...details }
    const order = { moveId: '', volume: '', kind: 'measure', measure } as const
    return orderNode(deps, toNodeId, order, until, report => {
      space ??= report.space
    })
  }
  let bytes: number | undefined
  if (restore && !restore.setAside)
    await withBackup(deps, volume, { toNodeId, restore }, signal, measureDestination)
  else {
    const [nodeId, sizeOf] = restore?.setAside
      ? [toNodeId, setAsideSource(deps, restore.setAside)]
      : [fromNodeId, directoryOn(volume, fromNodeId) ?? nameOf(volume)]
    const order = { moveId: '', volume: '', kind: 'sizeOf', sizeOf } as const
    await orderNode(deps, nodeId, order, signal, report => {
      bytes ??= report.sizeBytes
    })
    await measureDestination({}, signal)
  }
  if (space) return { ...space, bytes: bytes ?? space.bytes }
  throw new StatusError('Internal', 'the node did not report its disk space')
}
