// Detects services whose data is split across several nodes, and builds the deploy warning for
// them.
import type { Service } from '../../../proto/index.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { ClusterView } from '../cluster-view.ts'
import { memberOf } from './member.ts'
import { describeSplit, type SplitData, splitData } from './split.ts'

export function splitAdvice(tx: ReadTx, service: Service): readonly string[] {
  const found = splitOf(tx, service)
  return found ? [`its tasks cannot be scheduled: ${describeSplit(found.split, found.view)}`] : []
}

/**
 * Describes how the service's data is split across nodes. Returns undefined if a single node holds
 * all of the data.
 */
export function splitOf(
  tx: ReadTx,
  service: Service,
): { readonly split: SplitData; readonly view: ClusterView } | undefined {
  const member = memberOf(service)
  if (!member || !spansNodes(tx, service)) return undefined
  const view = ClusterView.of(tx)
  const split = splitData(member.model, view)
  return split && { split, view }
}

/**
 * Whether the service mounts at least one volume and has volume or host path data on more than one
 * node. Unlike splitOf(), this check does not read the whole cluster.
 */
export function spansNodes(tx: ReadTx, service: Service): boolean {
  const member = memberOf(service)
  if (!member || member.volumes.length === 0) return false
  const copies = [
    ...member.volumes.flatMap(name => tx.byName('volume', name)[0]?.copies ?? []),
    ...member.paths.flatMap(({ path }) => tx.get('path', path)?.copies ?? []),
  ]
  return new Set(copies.map(({ nodeId }) => nodeId)).size > 1
}
