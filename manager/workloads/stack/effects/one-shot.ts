// Says whether a deploy or rollback runs a service that completes, such as a migration or a seed.
import { type Service, type ServiceEffects, v1 } from '../../../../proto/index.ts'
import { staysCompleted } from '../../../../services/task/completion.ts'
import { lastHolder } from '../../../../services/task/restart.ts'
import { behavesAlike } from '../../../../services/release/same-tasks.ts'
import { isJob } from '../../../../services/service/service.ts'
import { byAge } from '../../../../services/task/task.ts'
import { generatesFiles } from '../../../data/generated-files.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { isMigration } from '../model/migrations.ts'

const { Order, OnFailure } = v1.ServiceEffects

interface OneShotEffects {
  readonly effects: Partial<ServiceEffects>
  readonly detail: string
}

/**
 * Returns undefined for any other service, and if its tasks are not replaced.
 * @param own the effects that a service which keeps running would have
 */
export function oneShotEffects(
  tx: ReadTx,
  declared: DeclaredStack,
  old: Service,
  service: Service,
  own: ServiceEffects,
): OneShotEffects | undefined {
  if (!service.spec || own.order === Order.NO_RESTART || own.order === Order.STOP) return undefined
  const migrates = isMigration(declared, service)
  if (!migrates && (isJob(service.spec) || !hasFinished(tx, old))) return undefined
  // It has no task that could keep serving, so the lack of a working revision is no risk.
  const isUnwatched = own.onFailure === OnFailure.NO_WORKING_REVISION
  const effects = isUnwatched ? { onFailure: OnFailure.NOT_WATCHED } : {}
  if (!declared.isRollback) {
    const isRepeated = migrates && behavesAlike(old.spec, service.spec) && !hasFinished(tx, old)
    return { effects, detail: isRepeated ? 'runs again, because it has not completed' : '' }
  }
  if (isJob(service.spec)) return { effects, detail: 'runs again, because it is a job' }
  if (generatesFiles(tx, service))
    return { effects, detail: 'runs again, because other services read the files that it writes' }
  return {
    effects: { order: Order.NO_RESTART, orderReason: '', onFailure: OnFailure.NOT_WATCHED },
    detail: 'does not run again in a rollback',
  }
}

/** Whether the service has tasks, all of which have completed and are not restarted. */
export function hasFinished(tx: ReadTx, { id, spec }: Service): boolean {
  const slots = Map.groupBy(tx.tasksOfService(id).toSorted(byAge), task => task.slot || task.nodeId)
  const last = [...slots.values()].flatMap(slot => lastHolder(slot) ?? [])
  return last.length > 0 && last.every(task => staysCompleted(task, spec))
}
