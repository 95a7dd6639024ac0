// Another node as the source of a data operation. Its data changes while tasks are running, so it
// is copied in passes until little is left. A new leader at worst has to compare the data again.
import type { VolumeMove } from '../../../proto/index.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import type { OperationContext } from '../../controller/operations.ts'
import { nameOf } from '../../state/store/kinds.ts'
import type { Tx } from '../../state/store/types.ts'
import { requireRecreatable } from '../volumes/container-data.ts'
import { markOn } from '../volumes/marks.ts'
import { type NodeLoopDeps, openOffer, orderNode } from '../volumes/node-orders.ts'
import type { DataSource, MemberProgress } from './operation.ts'
import type { VolumeMember } from './volume-members.ts'

/** If a pass finishes within this time, little data is assumed to remain for the final pass. */
const SHORT_PASS_MS = 2_000
/** This limit is reached if tasks write to the volume faster than the data can be copied. */
const PASSES_MAX = 6
/**
 * Maximum number of passes once replacement tasks have been prepared. Preparing them can be slow,
 * and changes accumulate in the meantime.
 */
const PREPARED_PASSES_MAX = 12
/** If the last pass is older than this, another pass runs before the tasks stop. */
const FRESH_MS = 2_000

export function peerSource(deps: NodeLoopDeps, member: VolumeMember): DataSource {
  const { clock } = deps
  return {
    async stage(context, before) {
      const beganMs = clock.monotonic()
      const { endedMs, ...found } = await copyData(deps, member, { before, last: false }, context)
      const passes = before.passes + 1
      return {
        ...found,
        passes,
        isStaged: endedMs - beganMs <= SHORT_PASS_MS || passes >= PASSES_MAX,
        staleAtMs: passes >= PREPARED_PASSES_MAX ? Infinity : endedMs + FRESH_MS,
      }
    },
    async swap(context, before) {
      await copyData(deps, member, { before, last: true }, context)
      return {}
    },
  }
}

interface PassResult extends Pick<MemberProgress, 'isReserved' | 'isSolid'> {
  /** On the monotonic clock. */
  readonly endedMs: number
}

/** Copies the changed data from the source node. The `last` pass also puts it in place. */
async function copyData(
  deps: NodeLoopDeps,
  { volume, move }: VolumeMember,
  { before, last }: { readonly before: MemberProgress; readonly last: boolean },
  context: OperationContext,
): Promise<PassResult> {
  const { id: moveId, fromNodeId, toNodeId } = move
  const { signal } = context
  const order = { moveId, volume: nameOf('volume', volume) }
  const save = (tx: Tx, change: Partial<VolumeMove>): void => {
    const now = tx.get('volume', volume.id)
    if (now?.move?.id === moveId) tx.update('volume', { ...now, move: { ...now.move, ...change } })
  }
  if (!last && !move.force) await requireRecreatable(deps, [order.volume], fromNodeId, 'move')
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
    const fetch = { fromNodeId, offer, last, ...(directory && { fromDirectory: true }) }
    await orderNode(deps, toNodeId, { ...order, kind: 'fetch', fetch }, signal, report => {
      isReserved ||= report.reserved
      const copiedBytes = Math.min(report.copiedBytes, totalBytes)
      if (!last && totalBytes > 0) context.progress(tx => save(tx, { copiedBytes, totalBytes }))
    })
  } finally {
    opened.close()
  }
  const endedMs = deps.clock.monotonic()
  if (!last) await context.write(tx => save(tx, { copiedBytes: totalBytes, totalBytes }))
  return { endedMs, isReserved, isSolid: offer.solid }
}
