// Suppose that a group member is broken, and its fix depends on a service whose update waits for
// that member to recover. Each would wait forever, so the rollout skips such a dependency.
// @see docs/design/groups.md#the-check
import { RolloutStage, type Service } from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { isHeldBy } from '../../gate/group.ts'
import { referencedService } from '../../state/name-binding.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Whether the service, or a dependency that its rollout awaits, is waiting for the member. */
export function waitsForMember(tx: ReadTx, first: Service, memberServiceId: string): boolean {
  const awaited = new Map([[first.id, first]])
  for (const service of awaited.values()) {
    if (tx.tasksOfService(service.id).some(task => isHeldBy(tx, task, memberServiceId))) return true
    if (rolloutOf(service).stage !== RolloutStage.STAGE_WAITING) continue
    for (const dependency of service.spec?.rollout?.dependsOn ?? []) {
      const next = referencedService(tx, service, dependency.service)
      if (next) awaited.set(next.id, next)
    }
  }
  return false
}
