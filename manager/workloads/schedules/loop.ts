import { nextRunMs } from '../../../services/schedule/ticks.ts'
import { ObjectController } from '../../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import { decideTicks } from './decide.ts'

/** Starts job runs according to their schedules. */
export function scheduleReconciler(deps: LoopDeps): LeaderLoop {
  return new ObjectController(deps, {
    name: 'schedules',
    kind: 'service',
    select: ({ spec }) => Boolean(spec?.schedule),
    decide(tx, service, nowMs) {
      const next = decideTicks(service, nowMs)
      if (next !== service) tx.update('service', next)
      return { dueMs: nextRunMs(next) }
    },
  })
}
