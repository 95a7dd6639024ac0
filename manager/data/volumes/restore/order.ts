import assert from 'node:assert'
import { make } from '../../../../proto/codec.ts'
import {
  type RestoreOrder,
  type RestoreSpace,
  v1,
  type Volume,
  type VolumeMove,
  type VolumeReport,
  type VolumeRestore,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { orderNode, type NodeLoopDeps } from '../node-orders.ts'
import { resolveRepository, restoresOf } from '../backup/repository.ts'
import { withRepositoryLink } from '../backup/repository-link.ts'
import { dataIdOf } from '../identity.ts'
import { nodeLister } from '../backup/node-lister.ts'
import { locateSnapshot } from './locate.ts'
import { isDrill } from '../../../../services/model/drill.ts'

type RestoreOrderDeps = Pick<NodeLoopDeps, 'clock' | 'random' | 'store' | 'openStream'>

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
  else if (restore.setAside) {
    const [source] = deps.store.view(tx => tx.byName('volume', restore.setAside ?? ''))
    await send({ setAside: source?.setAside?.path || restore.setAside }, signal)
  } else await withBackup(deps, volume, { toNodeId, restore }, signal, send)
  return result
}

/**
 * Asks the destination node how much space the volume's restore needs.
 * @throws StatusError see orderNode()
 */
export async function measureRestore(
  deps: RestoreOrderDeps,
  volume: Volume,
  signal: AbortSignal,
): Promise<RestoreSpace> {
  const { toNodeId = '', restore } = volume.move ?? {}
  assert(restore, 'the volume is not being restored')
  let space: RestoreSpace | undefined
  await withBackup(deps, volume, { toNodeId, restore }, signal, (details, until) => {
    const measure = { ...make(v1.RestoreOrder, {}), ...details }
    const order = { moveId: '', volume: '', kind: 'measure', measure } as const
    return orderNode(deps, toNodeId, order, until, report => {
      space ??= report.space
    })
  })
  if (space) return space
  throw new StatusError('Internal', 'the node did not report its disk space')
}

/** Calls `send` with the details that let the node read the backup. */
async function withBackup(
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
