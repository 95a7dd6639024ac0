// Decides which of a service's tasks keep and inherit anonymous volumes.
import { isRenewedSpec, withRenewal } from '../../../services/model/kept-volumes.ts'
import { isRolloutHeld } from '../../../services/model/rollout.ts'
import { isActive } from '../../../services/model/task.ts'
import { isRunning } from './slots.ts'
import type { PlanDraft } from './draft.ts'

export function reconcileKeptVolumes(draft: PlanDraft): void {
  const { service } = draft
  if (!service.keptVolumes) return
  if (!isRolloutHeld(service) && !isRenewedSpec(service, service.spec?.task))
    draft.setService(withRenewal(service, 0))
  // A task that does not run yet may still have to be exchanged. See noData().
  for (const task of draft.tasks.filter(each => isActive(each) && isRunning(each)))
    if (!task.storage?.keepsVolumes) draft.setStorage(task, { keepsVolumes: true })
}
