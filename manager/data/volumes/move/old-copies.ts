// A move sets the data on the source node aside. This loop deletes that copy once the volume's
// tasks work on the new node. In any other case, the copy stays until a user removes it.
import { type OldCopy, v1, type Volume } from '../../../../proto/index.ts'
import { make } from '../../../../proto/codec.ts'
import { hasCrashed } from '../../../../services/task/crash.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import {
  ObjectController,
  type Decision,
  type ObjectOperation,
} from '../../../controller/controller.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { predatesData } from '../identity.ts'
import { type NodeLoopDeps, orderNode } from '../node-orders.ts'
import { HealthyTimer, PROBATION_MS } from '../restore/healthy-timer.ts'
import { homeNodeIds } from '../restore/state.ts'
import { tasksThatUsed } from '../users.ts'

const RETRY_MS = 5_000

export function oldCopyCleaner(deps: NodeLoopDeps): LeaderLoop {
  const timer = new HealthyTimer()

  const decide = (tx: Tx, copy: Volume, nowMs: number): Decision<boolean> | void => {
    const { id, oldCopy: old } = copy
    const running = loop.active(id)
    if (running) return { operations: [running] }
    const volume = old && tx.get('volume', old.volumeId)
    const nodeId = volume && nodeOfMovedData(tx, volume, old, nowMs)
    if (!volume || !nodeId) return keep(tx, id)
    const deleteAtMs = timer.passedAtMs(tx, volume, id, nowMs, nodeId)
    const endMs = old.sinceMs + PROBATION_MS
    if (deleteAtMs === Infinity) return nowMs < endMs ? { dueMs: endMs } : keep(tx, id)
    if (deleteAtMs > nowMs) return { dueMs: deleteAtMs }
    return { operations: isRemovable(tx, copy) ? [removal(deps, copy, old, nameOf(volume))] : [] }
  }

  const loop: ObjectController<'volume', boolean> = new ObjectController(deps, {
    name: 'old-copies',
    resource: 'old_copy_removals',
    kind: 'volume',
    select: ({ oldCopy }) => Boolean(oldCopy),
    decide,
    forget: id => timer.forget(id),
  })
  return loop
}

/**
 * Returns the node on which working tasks prove that the moved data is good. There is none if other
 * data has taken its place, or if the data has moved on after a task crashed on it.
 */
export function nodeOfMovedData(
  tx: ReadTx,
  volume: Volume,
  { nodeId, sinceMs }: OldCopy,
  nowMs: number,
): string | undefined {
  const { move, lastMove, restoringStack } = volume
  if (move?.restore || lastMove?.restored || restoringStack) return undefined
  if (predatesData(volume, sinceMs, nowMs)) return undefined
  const homes = homeNodeIds(volume)
  if (homes.includes(nodeId)) return nodeId
  if (tasksThatUsed(tx, [nameOf(volume)], nodeId).some(hasCrashed)) return undefined
  return homes.find(id => id === lastMove?.toNodeId && lastMove.error === '')
}

function isRemovable(tx: ReadTx, { copies, move, leftovers }: Volume): boolean {
  const nodes = copies.flatMap(({ nodeId }) => tx.get('node', nodeId) ?? [])
  return !move && leftovers.length === 0 && nodes.every(isEngineUp)
}

/** The result is true if a container refers to the copy, so that the node has kept it. */
function removal(
  deps: NodeLoopDeps,
  { id, copies }: Volume,
  { moveId }: OldCopy,
  volume: string,
): ObjectOperation<boolean> {
  const remove = make(v1.VolumeLeftover, { moveId, kind: v1.VolumeLeftover.Kind.REPLACED })
  return {
    key: id,
    async run({ signal }) {
      const nodes = deps.store.view(tx => copies.filter(({ nodeId }) => tx.get('node', nodeId)))
      let isKept = false
      for (const { nodeId } of nodes)
        await orderNode(
          deps,
          nodeId,
          { moveId, volume, kind: 'remove', remove },
          signal,
          report => {
            isKept ||= report.setAside
          },
        )
      return isKept
    },
    retryInMs({ message: error }) {
      deps.log.warn("failed to delete a moved volume's old copy; will retry", { volume, error })
      return RETRY_MS
    },
    store(tx, outcome) {
      if ('error' in outcome || outcome.result) keep(tx, id)
      else if (tx.get('volume', id)) tx.delete('volume', id)
      return true
    },
  }
}

function keep(tx: Tx, id: string): void {
  const copy = tx.get('volume', id)
  if (!copy?.oldCopy) return
  const { oldCopy: _, ...kept } = copy
  tx.update('volume', kept)
}
