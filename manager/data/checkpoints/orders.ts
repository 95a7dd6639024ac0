// Builds and sends the nodes' parts of a step.
import { make } from '../../../proto/codec.ts'
import {
  type CheckpointData,
  type CheckpointOrder,
  type CheckpointSource,
  v1,
  type VolumeOrder,
} from '../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { nodeName, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { markOn } from '../volumes/marks.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** A volume on a node, and the engine volumes that a step uses for it. */
export type DataCopies = CheckpointData & Partial<Pick<CheckpointSource, 'aside'>>

/**
 * Returns the orders by node ID.
 * @param yields see CheckpointOrder.yields
 */
export function checkpointOrders(
  tx: ReadTx,
  step: CheckpointOrder['step'],
  data: readonly DataCopies[],
  yields = false,
): ReadonlyMap<string, VolumeOrder> {
  const sourceOf = ({
    volume,
    nodeId,
    copy,
    aside = '',
    leftAt,
    scope,
  }: DataCopies): CheckpointSource => {
    const [stored] = tx.byName('volume', volume)
    const directory = directoryOn(stored, nodeId) ?? ''
    const labels = stored?.spec?.annotations?.labels ?? {}
    return {
      volume,
      directory,
      dataMark: markOn(stored, nodeId),
      copy,
      aside,
      labels,
      ...(leftAt && { leftAt }),
      ...(scope && { scope }),
    }
  }
  const byNode = [...Map.groupBy(data, ({ nodeId }) => nodeId)]
  return new Map(
    byNode.map(([nodeId, own]) => [nodeId, checkpointOrder(step, own.map(sourceOf), yields)]),
  )
}

export function checkpointOrder(
  step: CheckpointOrder['step'],
  sources: readonly Partial<CheckpointSource>[],
  yields = false,
): VolumeOrder {
  const checkpoint = make(v1.CheckpointOrder, { step, sources, ...(yields && { yields }) })
  return { moveId: '', volume: '', kind: 'checkpoint', checkpoint }
}

/** Returns why a node cannot work with this data now, or ''. */
export function nodeObstacle(tx: ReadTx, { name, nodeId }: CheckpointData): string {
  const node = tx.get('node', nodeId)
  if (!node) return `the node that had ${name} was removed`
  return isEngineUp(node) ? '' : `${name} is on node ${nodeName(node)}, which is not available`
}

export function nodesObstacle(tx: ReadTx, data: readonly CheckpointData[]): string {
  return data.map(each => nodeObstacle(tx, each)).find(Boolean) ?? ''
}

export function onNodeError(tx: ReadTx, nodeId: string, cause: unknown): StatusError {
  const { code, message } = toStatusError(cause)
  return new StatusError(code, `node ${nodeNameOf(tx, nodeId)}: ${message}`, { cause })
}
