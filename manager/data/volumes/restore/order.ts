import { make } from '../../../../proto/codec.ts'
import {
  type RestoreOrder,
  v1,
  type Volume,
  type VolumeMove,
  type VolumeReport,
  type VolumeRestore,
} from '../../../../proto/index.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { orderNode, type NodeLoopDeps } from '../node-orders.ts'
import { resolveRepository, restoresOf } from '../backup/repository.ts'
import { withRepositoryLink } from '../backup/repository-link.ts'
import { dataIdOf } from '../identity.ts'
import { nodeLister } from '../backup/node-lister.ts'
import { locateSnapshot } from './locate.ts'
import { isDrill } from '../../../../services/node/drill.ts'

export type RestoreOrderDeps = Pick<NodeLoopDeps, 'clock' | 'random' | 'store' | 'openStream'>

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
  else if (restore.setAside)
    await send({ setAside: setAsideSource(deps, restore.setAside) }, signal)
  else await withBackup(deps, volume, { toNodeId, restore }, signal, send)
  return result
}

/** Returns the engine volume or host path that has a set-aside volume's data. */
export function setAsideSource({ store }: RestoreOrderDeps, name: string): string {
  return store.view(tx => tx.byName('volume', name))[0]?.setAside?.path || name
}

/** Calls `send` with the details that let the node read the backup. */
export async function withBackup(
  deps: RestoreOrderDeps,
  volume: Volume,
  { toNodeId, restore }: { readonly toNodeId: string; readonly restore: VolumeRestore },
  signal: AbortSignal,
  send: (details: Partial<RestoreOrder>, until: AbortSignal) => Promise<void>,
): Promise<void> {
  const { repository: configured, environment } = deps.store.view(tx =>
    resolveRepository(tx, restore, restore.volume),
  )
  const { holderId, volumeId } = restore
  const dataId = volumeId === volume.id ? (restore.dataId ?? dataIdOf(volume)) : undefined
  const repository = await locateSnapshot(
    deps.store.view(restoresOf),
    { ...restore, repository: configured },
    dataId,
    nodeLister(deps, toNodeId, { volume: restore.volume, environment, link: null }, signal),
  )
  const options = { ...(dataId && { dataId }), ...(deps.store.view(isDrill) && { noLock: true }) }
  await withRepositoryLink(deps, { holderId, volumeId, toNodeId }, signal, (link, either) =>
    send({ restore: { ...restore, repository }, environment, link, ...options }, either),
  )
}
