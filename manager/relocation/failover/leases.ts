// Fencing for volume failover. A node has a `VolumeLease` for each of its volumes that has a
// failover policy, and its agent confirms the lease ID in the node description
// (agent/leased-volumes.ts). If a lost node had confirmed the lease, the volume's containers have
// stopped by the time the node is marked `fenced`.
import { addTo } from '../../../runtime/collections.ts'
import type { Node, Volume, VolumeLease } from '../../../proto/index.ts'
import { nameOf } from '../../state/store/kinds.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import { homeNodeIds } from '../../data/volumes/restore/state.ts'

export type LeasedData = Omit<VolumeLease, 'id'>

/**
 * Returns the leased volumes by node ID. The destination of a move receives the lease
 * before the data, so that the volume is protected from its first write on that node.
 */
export function leasedVolumes(
  volumes: readonly Volume[],
): ReadonlyMap<string, readonly LeasedData[]> {
  const byNode = new Map<string, LeasedData[]>()
  for (const volume of volumes) {
    if (!volume.failover) continue
    const nodeIds = new Set([
      ...homeNodeIds(volume),
      ...(volume.move ? [volume.move.toNodeId] : []),
    ])
    for (const id of nodeIds) {
      const directory = directoryOn(volume, id)
      addTo(byNode, id, { volume: nameOf('volume', volume), ...(directory && { directory }) })
    }
  }
  return byNode
}

export function hasLeases({ volumeLeases }: Node, wanted: readonly LeasedData[]): boolean {
  return (
    volumeLeases.length === wanted.length &&
    volumeLeases.every(lease => wanted.some(data => isSame(lease, data)))
  )
}

/** Returns the node with one lease per volume. Unchanged leases keep their IDs. */
export function withLeases(node: Node, wanted: readonly LeasedData[], newId: () => string): Node {
  const volumeLeases = wanted.map(
    (data): VolumeLease =>
      node.volumeLeases.find(lease => isSame(lease, data)) ?? { id: newId(), ...data },
  )
  return { ...node, volumeLeases }
}

const isSame = (a: LeasedData, b: LeasedData): boolean =>
  a.volume === b.volume && a.directory === b.directory
