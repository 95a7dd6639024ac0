// Repeats a failed migration, and applies a deploy's option to ignore the errors of migrations and
// hooks. A rollback implies that option, because an older migration may reject the newer schema.
// @see docs/design/stacks.md
import type { Service } from '../../../../proto/index.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { hasCrashed } from '../../../../services/task/crash.ts'
import { isExecuting, withoutIgnoredErrors } from '../../../../services/release/migrations.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { hasCompleted, byAge } from '../../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { hasHookBefore } from '../../../../services/release/pre-start.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import { isRollback } from '../../../../services/release/update.ts'
import { hasFailedRevision } from '../../../../services/release/working-revision.ts'
import { replacesTasks } from '../../../../services/spec/diff.ts'
import { isMigration } from '../model/migrations.ts'

/**
 * Marks the services whose errors this deploy ignores, and clears the marks of earlier deploys.
 * @param ids the declared services, which have been written to `tx`
 * @returns a warning that lists them
 */
export function deployIgnoredErrors(
  tx: Tx,
  declared: DeclaredStack,
  ids: readonly string[],
): readonly string[] {
  const marked: string[] = []
  for (const service of ids.flatMap(id => tx.get('service', id) ?? [])) {
    const hasHooks = hasHookBefore(service.spec) || service.spec?.rollout?.after
    const own = ignoresOwnErrors(declared, service)
    const hooks = Boolean(declared.ignoresMigrationErrors && hasHooks)
    if (own) marked.push(nameOf(service))
    if (hooks) marked.push(`the hooks of ${nameOf(service)}`)
    if (own === !!service.ignoresFailure && hooks === !!service.ignoresHookFailure) continue
    tx.update('service', {
      ...withoutIgnoredErrors(service),
      ...(own && { ignoresFailure: true }),
      ...(hooks && { ignoresHookFailure: true }),
    })
  }
  if (marked.length === 0 || declared.isRollback) return []
  return [
    `this deploy ignores migration errors: it continues even if ${namesText(marked)} should fail, whatever the cause`,
  ]
}

/**
 * Whether a deploy runs a migration again although its tasks are unchanged, because it has not
 * completed. A running attempt is interrupted only so that its error can be ignored.
 */
export function repeatsMigration(
  tx: ReadTx,
  declared: DeclaredStack,
  stored: Service,
  next: Service = stored,
): boolean {
  if (declared.isRollback || !isMigration(declared, next) || isRolloutHeld(next)) return false
  if (!stored.spec || !next.spec || replacesTasks(stored.spec, next.spec)) return false
  const tasks = tx.tasksOfService(stored.id).toSorted(byAge)
  if (tasks.some(isExecuting) && !declared.ignoresMigrationErrors) return false
  if (hasFailedRevision(stored)) return true
  const iteration = stored.jobStatus?.iteration ?? 0
  return [...Map.groupBy(tasks, task => task.slot || task.nodeId).values()].some(slot => {
    const last = slot.findLast(task => task.jobIteration === iteration && !isDirty(task, stored))
    if (!last) return isRollback(stored)
    return !hasCompleted(last) && (hasCrashed(last) || last.crashCount > 0)
  })
}

function ignoresOwnErrors(declared: DeclaredStack, service: Service): boolean {
  const isIgnoring = declared.ignoresMigrationErrors || declared.isRollback
  return Boolean(isIgnoring) && isMigration(declared, service)
}
