import { NodeAvailability, NodeRole, NodeState, type Node } from '../../../proto/index.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'

/** One element of a Prometheus http_sd response. */
export interface TargetGroup {
  readonly targets: readonly string[]
  readonly labels: Readonly<Record<string, string>>
}

/**
 * Returns a Prometheus target for every node that has reported a metrics address. Nodes that are
 * down are included, so that their `up` series drops to 0 instead of disappearing. Only removed
 * nodes are omitted.
 * @see https://prometheus.io/docs/prometheus/latest/http_sd/
 */
export function discoverTargets(
  nodes: readonly Node[],
  clusterName: string,
): readonly TargetGroup[] {
  return nodes.flatMap(node => {
    const address = node.description?.metricsAddress
    if (!address) return []
    return [
      {
        targets: [address],
        labels: {
          cluster: clusterName,
          node: nodeName(node),
          node_id: node.id,
          role: node.role === NodeRole.MANAGER ? 'manager' : 'agent',
          __meta_skein_status:
            NodeState[node.status?.state ?? 0]?.toLowerCase().replace('node_', '') ?? '',
          __meta_skein_availability:
            NodeAvailability[node.spec?.availability ?? 0]?.toLowerCase() ?? '',
          ...nodeLabels(node),
        },
      },
    ]
  })
}

function nodeLabels(node: Node): Record<string, string> {
  const labels = Object.entries(node.spec?.annotations?.labels ?? {})
  return Object.fromEntries(
    labels.map(([key, value]) => [
      `__meta_skein_node_label_${key.replace(/[^a-zA-Z0-9_]/g, '_')}`,
      value,
    ]),
  )
}
