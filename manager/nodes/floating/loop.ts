import { ObjectController } from '../../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import { servingNodes } from '../../routes/routed-workloads.ts'
import { assignFloating } from './decide.ts'

const DEBOUNCE_MS = 20

/** Records the holder of the floating address in the cluster object. */
export function floatingAssigner(deps: LoopDeps): LeaderLoop {
  return new ObjectController(deps, {
    name: 'floating-address',
    debounceMs: DEBOUNCE_MS,
    kind: 'cluster',
    select: ({ spec, floating }) => Boolean(spec?.proxy?.floatingAddress || floating),
    decide(tx, cluster) {
      const floating = assignFloating({
        address: cluster.spec?.proxy?.floatingAddress ?? '',
        current: cluster.floating,
        nodes: tx.list('node'),
        serving: servingNodes(tx),
      })
      if (floating === cluster.floating) return {}
      tx.update('cluster', { ...cluster, floating })
      if (!floating) return {}
      return { committed: () => deps.log.info('floating address assigned', { ...floating }) }
    },
  })
}
