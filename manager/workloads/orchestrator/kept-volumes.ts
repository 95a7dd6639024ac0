// Decides which of a service's tasks keep and inherit anonymous volumes.
import { isRenewedSpec, withRenewal } from '../../../services/model/kept-volumes.ts'
import { isRolloutHeld } from '../../../services/model/rollout.ts'
import { isActive } from '../../../services/model/task.ts'
import type { PlanDraft } from './draft.ts'

export function reconcileKeptVolumes(draft: PlanDraft): void {
  const { service } = draft
  if (!service.keptVolumes) return
  if (!isRolloutHeld(service) && !isRenewedSpec(service, service.spec?.task))
    draft.setService(withRenewal(service, 0))
  for (const task of draft.tasks.filter(isActive))
    if (!task.storage?.keepsVolumes) draft.setStorage(task, { keepsVolumes: true })
}
