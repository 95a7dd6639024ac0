// Adds the option that continues a deploy to the errors of its migrations and hooks.
import type { Service } from '../../proto/index.ts'
import {
  hasHookExited,
  IGNORE_ERRORS_FLAG,
  migrationNames,
} from '../../services/release/migrations.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import { Exit, Failure } from '../failure.ts'
import { hasHookBefore } from '../../services/release/pre-start.ts'

const ADVICE = `to continue despite the error of a migration or hook, deploy again with ${IGNORE_ERRORS_FLAG}`
/** With these codes, the wait has ended before a task failed. */
const UNFINISHED: readonly Exit[] = [Exit.TIMEOUT, Exit.INTERRUPTED, Exit.UNPLACEABLE]

/** @param failures by service name */
export async function hasFailedMigration(
  api: Api,
  services: readonly Service[],
  failures: ReadonlyMap<string, Failure>,
): Promise<boolean> {
  const migrations = migrationNames(services.flatMap(({ spec }) => spec ?? []))
  for (const service of services) {
    const name = displayName(service)
    const failure = failures.get(name)
    if (!failure || UNFINISHED.includes(failure.exit)) continue
    if (migrations.has(name) || (await hasFailedHook(api, service))) return true
  }
  return false
}

/** Changes the last failure, which is printed last. */
export function withMigrationAdvice(failures: readonly Failure[]): readonly Failure[] {
  const last = failures.at(-1)
  if (!last) return failures
  const { message, why, next, exit, cause } = last
  return failures.with(-1, new Failure(message, { why, exit, cause, next: [...next, ADVICE] }))
}

async function hasFailedHook({ control }: Api, { id, spec }: Service): Promise<boolean> {
  if (!hasHookBefore(spec) && !spec?.rollout?.after) return false
  // The deploy's own error matters more than one from this query.
  const response = await control.getService({ id }).catch(() => undefined)
  const { reason, reports = [] } = response?.service?.rollout ?? {}
  return [reason, ...reports].some(hasHookExited)
}
