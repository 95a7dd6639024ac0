import { nextRunMs } from '../../../services/schedule/ticks.ts'
import { ObjectController } from '../../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import { decideTicks } from '../schedules/decide.ts'
import { decideDependencies } from './dependencies.ts'

/** Starts job runs according to their schedules, and requested ones after their dependencies. */
export function scheduleReconciler(deps: LoopDeps): LeaderLoop {
  return new ObjectController(deps, {
    name: 'schedules',
    kind: 'service',
    select: ({ spec }) => Boolean(spec?.schedule),
    decide(tx, service, nowMs) {
      const { job: next, dueMs } = decideDependencies(tx, decideTicks(service, nowMs), nowMs)
      if (next !== service) tx.update('service', next)
      const tickMs = nextRunMs(next)
      return { dueMs: dueMs === undefined ? tickMs : Math.min(dueMs, tickMs ?? Infinity) }
    },
  })
}
