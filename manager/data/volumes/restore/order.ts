import { make } from '../../../../proto/codec.ts'
import {
  type RestoreOrder,
  v1,
  type Volume,
  type VolumeMove,
  type VolumeReport,
} from '../../../../proto/index.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { orderNode, type NodeLoopDeps } from '../node-orders.ts'
import { resolveRepository } from '../backup/repository.ts'
import { withRepositoryLink } from '../backup/repository-link.ts'
import { dataIdOf } from '../identity.ts'

/**
 * Instructs the destination node to execute one step of a restore.
 * @throws StatusError see orderNode()
 */
export async function orderRestore(
  deps: NodeLoopDeps,
  volume: Volume,
  { id: moveId, toNodeId, restore }: VolumeMove,
  step: RestoreOrder['step'],
  signal: AbortSignal,
): Promise<Pick<VolumeReport, 'snapshot' | 'setAside'>> {
  const result = { snapshot: '', setAside: false }
  const send = (details: Partial<RestoreOrder>, until: AbortSignal): Promise<void> => {
    const order = { moveId, volume: nameOf('volume', volume), kind: 'restore' } as const
    const all = { ...make(v1.RestoreOrder, { step }), ...details }
    return orderNode(deps, toNodeId, { ...order, restore: all }, until, report => {
      result.snapshot ||= report.snapshot
      result.setAside ||= report.setAside
    })
  }
  if (!restore || step === v1.RestoreOrder.Step.SWAP) await send({ spec: volume.spec }, signal)
  else {
    const { repository, environment } = deps.store.view(tx =>
      resolveRepository(tx, restore, restore.volume),
    )
    const { holderId, volumeId } = restore
    const data = volumeId === volume.id && { dataId: restore.dataId ?? dataIdOf(volume) }
    await withRepositoryLink(deps, { holderId, volumeId, toNodeId }, signal, (link, either) =>
      send({ restore: { ...restore, repository }, environment, link, ...data }, either),
    )
  }
  return result
}
