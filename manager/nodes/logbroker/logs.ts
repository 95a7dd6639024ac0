import type { Registry } from 'prom-client'
import { ResourcePool } from '../../../runtime/resources.ts'
import { instruments } from '../../../runtime/instruments.ts'
import type { HandlersOf } from '../../../proto/service.ts'
import { resolveHistoryTargets, wantsHistory } from './named-targets.ts'
import { LogSubscription, type SubscriptionDeps } from './subscription.ts'
import { resolveTargets } from './targets.ts'

export interface LogsDeps extends SubscriptionDeps {
  readonly registry: Registry
}

/**
 * Creates the handlers for the Logs gRPC service. Log lines are relayed from the nodes to the
 * reader; managers do not store them.
 */
export function logsHandlers(deps: LogsDeps): HandlersOf<'Logs'> {
  const subscriptions = new ResourcePool(deps.registry, 'log_subscriptions')
  const { counter, gauge } = instruments(deps.registry)
  const relayed = counter('skein_log_broker_bytes_total', 'Log bytes relayed')
  const clients = gauge('skein_stream_clients', 'Open live streams', ['kind'])
  return {
    subscribe(request, outlet) {
      const targets = deps.store.view(tx =>
        wantsHistory(request)
          ? resolveHistoryTargets(tx, request)
          : resolveTargets(tx, request.targets, request.resumed),
      )
      outlet.onEnd(subscriptions.acquire())
      const subscription = new LogSubscription(deps, targets, request.query, outlet, bytes =>
        relayed.inc(bytes),
      )
      clients.inc({ kind: 'logs' })
      outlet.onEnd(() => {
        clients.dec({ kind: 'logs' })
        subscription.stop()
      })
      subscription.start()
    },
  }
}
