// Decides which of a service's tasks keep and inherit anonymous volumes.
import { NodeState, type Task } from '../../../proto/index.ts'
import {
  inheritsVolumes,
  isRenewedSpec,
  keptVolumesOf,
  withRenewal,
} from '../../../services/model/kept-volumes.ts'
import { isRolloutHeld } from '../../../services/model/rollout.ts'
import { createdAtMs, isActive } from '../../../services/model/task.ts'
import type { PlanDraft } from './draft.ts'

/** How long a task waits for a node that cannot start tasks. Enough for an engine upgrade. */
const UNABLE_LIMIT_MS = 120_000

export function reconcileKeptVolumes(draft: PlanDraft): void {
  const { service } = draft
  if (!service.keptVolumes) return
  if (!isRolloutHeld(service) && !isRenewedSpec(service, service.spec?.task))
    draft.setService(withRenewal(service, 0))
  for (const task of draft.tasks.filter(isActive)) {
    if (!task.storage?.keepsVolumes) draft.setStorage(task, { keepsVolumes: true })
    else if (task.nodeId === '' && inheritsVolumes(task)) limitWait(draft, task)
  }
}

/** Lets a pending task start elsewhere if the node with its volumes does not recover. */
function limitWait(draft: PlanDraft, task: Task): void {
  const status = draft.node(keptVolumesOf(draft.service, task, task.spec)?.nodeId ?? '')?.status
  // Keep checking, because a node's change only wakes the services that have tasks there.
  const sinceMs = status?.state === NodeState.UNABLE ? status.sinceMs : draft.nowMs
  const limitMs = Math.max(sinceMs, createdAtMs(task)) + UNABLE_LIMIT_MS
  if (draft.nowMs < limitMs) draft.due(limitMs)
  else draft.setStorage(task, { inheritedVolumes: {} })
}
