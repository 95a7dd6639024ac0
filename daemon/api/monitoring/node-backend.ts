import type { Clock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import type { SkeinNode } from '../../node/node.ts'
import type { DaemonConfig } from '../../options.ts'
import { parseTrustedClients } from './access.ts'
import { clusterMetrics } from './cluster-metrics.ts'
import { discoverTargets } from './discovery.ts'
import { type HttpBackend, NO_SESSION } from './server.ts'

/** Connects the monitoring server to a node, whose membership and role can change at any time. */
export function nodeBackend(
  node: SkeinNode,
  { clock, config }: { readonly clock: Clock; readonly config: DaemonConfig },
): HttpBackend {
  return {
    clock,
    trusted: parseTrustedClients(config.metricsOpenTo),
    membership: () => node.membership,
    registry: () => node.registry,
    clusterMetrics: clusterMetrics(() => node.membership?.managing?.manager, clock),
    targets: () => {
      const store = node.membership?.managing?.manager.store
      if (!store)
        throw new StatusError(
          'Unavailable',
          'this node is not a manager; send the request to a manager',
        )
      return store.view(tx => {
        const [cluster] = tx.list('cluster')
        return discoverTargets(tx.list('node'), specName(cluster?.spec))
      })
    },
    notReady: () => {
      const { membership, error } = node
      if (!membership) return error ?? 'the node is not in a cluster'
      return membership.working?.agent.status().connected ? undefined : NO_SESSION
    },
  }
}
