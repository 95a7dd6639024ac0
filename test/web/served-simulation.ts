// Serves the console of a cluster that the real CLI can deploy to.
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { consoleSite } from '../../daemon/api/console/site.ts'
import { ok } from '../../daemon/api/http/response.ts'
import { controlHandlers } from '../../manager/api/control.ts'
import { systemClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import type { SimulatedCluster } from '../histories/cluster.ts'
import { documents } from '../support/documents.ts'
import { servedHost } from './served.ts'

/** Returns the console's host and port. Time passes until the test ends and closes the cluster. */
export function servedSimulation(t: Test, cluster: SimulatedCluster): Promise<string> {
  const handlers = controlHandlers({
    ...cluster.deps,
    registry: new Registry(),
    nodeId: () => 'n1',
    openStream: (nodeId, request) => cluster.dispatcher.openStream(nodeId, request),
  }) as unknown as Record<string, (...args: readonly unknown[]) => never>
  const site = consoleSite({
    documents,
    registry: new Registry(),
    clock: systemClock,
    log: silentLog,
    calls: {
      precheck: () => undefined,
      unary: async (_service, method, request, caller) => handlers[method]?.(request, caller),
      stream: (_service, method, request, outlet, caller) =>
        handlers[method]?.(request, outlet, caller),
      docker: async () => ok({}),
    },
  })
  let isRunning = true
  const running = (async () => {
    while (isRunning)
      await Promise.all([cluster.run(200), new Promise(done => setTimeout(done, 50))])
  })()
  return servedHost(t, {
    site,
    async stop() {
      isRunning = false
      site.close()
      await running
      await cluster.close()
    },
  })
}
