import { type Volume, type VolumeMove, v1 } from '../../../../proto/index.ts'
import type { StatusError } from '../../../../runtime/errors.ts'
import { directoryOn } from '../../../../services/model/bound-volume.ts'
import type { LeaderOperation, OperationContext } from '../../../loops/operations.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { Tx } from '../../../state/store/types.ts'
import { requireRecreatable } from '../container-data.ts'
import { markOn } from '../marks.ts'
import { isTransient, type NodeLoopDeps, openOffer, orderNode } from '../node-orders.ts'
import { orderRestore } from '../restore/order.ts'
import { INITIAL_PROGRESS, type VolumeMoveProgress } from './step.ts'

const RETRY_MS = 1_000

/** This leader's in-memory state for one volume move. */
export interface MoveJob {
  progress: VolumeMoveProgress
}

/**
 * Runs one pass of copying a volume's data to the destination node. The result or failure is
 * recorded in `job` for the next step.
 * @param last whether this is the final pass, during which the volume's tasks are stopped
 */
export function copyOperation(
  deps: NodeLoopDeps,
  volume: Volume,
  move: VolumeMove,
  job: MoveJob,
  last: boolean,
): LeaderOperation<void> {
  return {
    key: move.id,
    subject: { kind: 'volume', id: volume.id },
    isUrgent: last,
    async run(context) {
      job.progress = move.restore
        ? await restoreData(deps, volume, move, context)
        : await copyData(deps, volume, move, { before: job.progress, last }, context)
    },
    retryInMs: error => recordFailure(deps, volume, job, error),
  }
}

/** Records the error for the move's next step, and returns the delay before the next attempt. */
export function recordFailure(
  deps: NodeLoopDeps,
  volume: Volume,
  job: MoveJob,
  error: StatusError,
): number {
  const { message } = error
  const sinceMs = job.progress.failure?.sinceMs ?? deps.clock.monotonic()
  job.progress = {
    ...job.progress,
    failure: { message, isTransient: isTransient(error), sinceMs },
  }
  deps.log.warn('failed to copy volume', { volume: nameOf('volume', volume), error: message })
  return RETRY_MS
}

async function restoreData(
  deps: NodeLoopDeps,
  volume: Volume,
  move: VolumeMove,
  { signal }: OperationContext,
): Promise<VolumeMoveProgress> {
  await orderRestore(deps, volume, move, v1.RestoreOrder.Step.CREATE, signal)
  return { ...INITIAL_PROGRESS, isSettled: true }
}

/** Copies the changed data from the source node. */
async function copyData(
  deps: NodeLoopDeps,
  volume: Volume,
  { id: moveId, fromNodeId, toNodeId }: VolumeMove,
  { before, last }: { readonly before: VolumeMoveProgress; readonly last: boolean },
  context: OperationContext,
): Promise<VolumeMoveProgress> {
  const { clock } = deps
  const { signal } = context
  const beganMs = clock.monotonic()
  const order = { moveId, volume: nameOf('volume', volume) }
  const save = (tx: Tx, change: Partial<VolumeMove>): void => {
    const now = tx.get('volume', volume.id)
    if (now?.move?.id === moveId) tx.update('volume', { ...now, move: { ...now.move, ...change } })
  }
  if (!last && !volume.move?.force)
    await requireRecreatable(deps, [order.volume], fromNodeId, 'move')
  const directory = directoryOn(volume, fromNodeId)
  const offering = {
    ...order,
    kind: 'offer',
    offer: {
      toNodeId,
      ...(directory && { directory }),
      dataMark: markOn(volume, fromNodeId),
      last,
    },
  } as const
  const opened = await openOffer(deps, fromNodeId, offering, signal)
  // Scanning for sparse files in the final pass would prolong the downtime.
  const solid = last ? before.isSolid : opened.offer.solid
  const labels = (directory && volume.spec?.annotations?.labels) || opened.offer.labels
  const offer = { ...opened.offer, solid, labels }
  const { totalBytes } = offer
  let { isReserved } = before
  try {
    const changedSinceMs =
      deps.store.view(tx => tx.get('volume', volume.id)?.move?.checkedAtMs) ?? 0
    const fetch = {
      fromNodeId,
      offer,
      changedSinceMs,
      last,
      ...(directory && { fromDirectory: true }),
    }
    await orderNode(deps, toNodeId, { ...order, kind: 'fetch', fetch }, signal, report => {
      isReserved ||= report.reserved
      const copiedBytes = Math.min(report.copiedBytes, totalBytes)
      if (!last && totalBytes > 0) context.progress(tx => save(tx, { copiedBytes, totalBytes }))
    })
  } finally {
    opened.close()
  }
  const copiedAtMs = clock.monotonic()
  const checked = { checkedAtMs: offer.atMs, copiedBytes: totalBytes, totalBytes }
  if (!last) await context.write(tx => save(tx, checked))
  return {
    passes: before.passes + (last ? 0 : 1),
    lastPassMs: copiedAtMs - beganMs,
    copiedAtMs,
    isReserved,
    isSolid: offer.solid,
    isSettled: last,
    failure: undefined,
  }
}
