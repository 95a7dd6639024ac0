import type { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import type { Node } from '../../../proto/index.ts'

/**
 * Returns the largest difference in a service's task count between eligible zones, or between
 * eligible racks in a zone.
 * @throws Error if a node is overcommitted
 */
export function judge(nodes: readonly Node[], view: ClusterView): number {
  const labels = new Map<string, { readonly zone: string; readonly rack: string }>()
  for (const { id, spec } of nodes) {
    const info = view.nodes.get(id)
    if (info && (info.freeCpus < 0 || info.freeMemory < 0))
      throw new Error(`node ${id} holds more than it has: ${-info.freeCpus}, ${-info.freeMemory}`)
    const { zone = '', rack = '', disk } = spec?.annotations?.labels ?? {}
    if (disk === 'ssd') labels.set(id, { zone, rack })
  }
  const zones = new Set([...labels.values()].map(({ zone }) => zone))
  const racks = new Map([...labels.values()].map(({ zone, rack }) => [rack, zone]))
  const counts = new Map<string, Map<string, number>>()
  for (const { serviceId, nodeId } of view.tasks()) {
    const at = labels.get(nodeId)
    if (!at) continue
    const of = counts.get(serviceId) ?? new Map<string, number>()
    counts.set(serviceId, of)
    for (const key of [at.zone, at.rack]) of.set(key, (of.get(key) ?? 0) + 1)
  }
  let most = 0
  for (const of of counts.values()) {
    most = Math.max(most, spread([...zones].map(zone => of.get(zone) ?? 0)))
    for (const zone of zones) {
      const own = [...racks].filter(([, of]) => of === zone).map(([rack]) => rack)
      most = Math.max(most, spread(own.map(rack => of.get(rack) ?? 0)))
    }
  }
  return most
}

function spread(counts: readonly number[]): number {
  return Math.max(...counts) - Math.min(...counts)
}
