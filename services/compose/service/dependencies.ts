import {
  DependencyCondition,
  type RolloutConfig,
  type ServiceSpecInit,
} from '../../../proto/index.ts'
import type { ComposeContext } from '../context.ts'
import { DEPENDENCY } from '../keys.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { serviceName } from '../stack.ts'
import type { ComposeKeyMap } from '../write/names.ts'
import { explicit, type ComposeMapping } from '../write/values.ts'
import { isJobSection } from './jobs.ts'

/** Compose's condition names, in the order of the DependencyCondition enum. */
const CONDITIONS = ['service_started', 'service_healthy', 'service_completed_successfully']

/** Reads `depends_on:`, a list of services or a mapping with conditions. */
export function readDependencies(
  service: ComposeReader,
  context: ComposeContext,
): Pick<ServiceSpecInit, 'rollout'> {
  const reader = service.get('depends_on')
  if (reader === undefined) return {}
  const named = reader.isList
    ? reader.items().map(item => [item.text(), item] as const)
    : reader.entries()
  const dependsOn = named.flatMap(([name, how]) => {
    const long = how.isMap ? how.only(DEPENDENCY) : undefined
    const isRequired = long?.get('required')?.boolean() ?? true
    if (context.services?.has(name) !== true) {
      if (isRequired)
        how.remark(`ignored because service "${name}" is not defined or its profile is not active`)
      return []
    }
    const isJob = isJobSection(context.services.get(name))
    if (isJob && !isJobSection(service)) {
      how.reportError(
        `a service cannot depend on job "${name}", which no deploy runs; use pre_start instead`,
      )
      return []
    }
    const condition = long?.given('condition')?.word(CONDITIONS)
    return {
      service: serviceName(context.stack, name),
      // A run always awaits the other job's completion. That condition would make it a migration.
      condition: (isJob ? undefined : condition) ?? DependencyCondition.DEPENDENCY_STARTED,
      optional: !isRequired,
      restart: long?.get('restart')?.boolean() ?? false,
    }
  })
  return dependsOn.length === 0 ? {} : { rollout: { dependsOn } }
}

/** Builds the `depends_on:` section for an exported compose file. */
export function dependencies(config: RolloutConfig | null, names: ComposeKeyMap): ComposeMapping {
  return Object.fromEntries(
    (config?.dependsOn ?? []).map(({ service, condition, optional, restart }) => [
      names.service(service),
      {
        condition: CONDITIONS[condition],
        required: optional ? explicit(false) : undefined,
        restart: restart || undefined,
      },
    ]),
  )
}
