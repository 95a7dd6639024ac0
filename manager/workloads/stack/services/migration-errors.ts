// Applies a deploy's option to ignore the errors of migrations and hooks. A rollback implies it,
// because an older migration may reject the newer schema.
// @see docs/design/stacks.md
import type { Service } from '../../../../proto/index.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { hasCrashed } from '../../../../services/model/crash.ts'
import { migrationNames, withoutIgnoredErrors } from '../../../../services/model/migrations.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { isDirty } from '../../../../services/model/outdated.ts'
import { isJob } from '../../../../services/model/service.ts'
import { hasCompleted } from '../../../../services/model/task.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { hasHookBefore } from '../../../../services/model/pre-start.ts'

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

/** The option must also work for a file that is deployed again, after its migration has failed. */
export function repeatsFailedMigration(
  tx: ReadTx,
  declared: DeclaredStack,
  service: Service,
): boolean {
  if (declared.isRollback || !ignoresOwnErrors(declared, service)) return false
  const current = tx.tasksOfService(service.id).filter(task => !isDirty(task, service))
  return current.some(hasCrashed) && !current.some(hasCompleted)
}

function ignoresOwnErrors(declared: DeclaredStack, service: Service): boolean {
  const { spec } = service
  if (!declared.ignoresMigrationErrors && !declared.isRollback) return false
  if (!spec || spec.schedule) return false
  const runsOnce = isJob(spec) || Boolean(spec.task?.restart?.condition)
  return runsOnce && migrationNames(declared.services.map(each => each.spec)).has(nameOf(service))
}
