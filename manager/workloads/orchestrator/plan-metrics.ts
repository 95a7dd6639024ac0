import { displayName } from '../../../services/kinds/object-names.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import { duration, incrementCounter } from '../../metrics/instruments.ts'
import { type Service, UpdateState } from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import type { ReconcilePlan } from './plan.ts'
import { LONG } from '../../../runtime/instruments.ts'
import { countVerdict } from '../rollout/loop.ts'

/** Metric label values for the final update states. */
const UPDATE_RESULTS: Readonly<Partial<Record<UpdateState, string>>> = {
  [UpdateState.UPDATE_PAUSED]: 'paused',
  [UpdateState.UPDATE_COMPLETED]: 'completed',
  [UpdateState.ROLLBACK_STARTED]: 'rolled_back',
  [UpdateState.ROLLBACK_PAUSED]: 'rollback_paused',
  [UpdateState.ROLLBACK_COMPLETED]: 'rollback_completed',
}

/**
 * Records the metrics and the log entry for a plan that has been committed.
 * @param before the service as it was before the plan was applied
 */
export function countPlan(deps: LoopDeps, plan: ReconcilePlan, before: Service): void {
  const { clock, registry, log } = deps
  for (const cause of plan.causes)
    incrementCounter(registry, 'skein_task_restarts_total', { cause })
  if (plan.rolledBack && plan.service && rolloutOf(before).open) countVerdict(deps, plan.service)
  const [was, is] = [before.updateStatus, plan.service?.updateStatus]
  if (!is || was?.state === is.state) return
  const service = displayName(before)
  log.info('update status changed', { service, message: is.message })
  const result = UPDATE_RESULTS[is.state]
  if (result === undefined) return
  const kind = result.startsWith('rollback') ? 'rollback' : 'update'
  incrementCounter(registry, 'skein_updates_total', {
    kind,
    result: result.replace('rollback_', ''),
  })
  duration(registry, 'skein_update_duration_seconds', LONG, { result }).observe(
    (clock.now() - (was?.startedAtMs ?? clock.now())) / 1_000,
  )
}
