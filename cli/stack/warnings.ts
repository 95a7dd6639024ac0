import { groupBy } from '../../runtime/collections.ts'
import type { StackStep } from '../../proto/index.ts'
import { supports } from '../../proto/log-format.ts'
import type { Stack } from '../../services/compose/stack.ts'
import type { CommandContext } from '../context.ts'
import type { Api } from '../connection.ts'

/**
 * Prints compose file warnings. A warning that applies to several services is printed once, with a
 * count.
 */
export function printWarnings(context: CommandContext, warnings: readonly string[]): void {
  const groups = groupBy(warnings, warning =>
    warning.replace(/^\S+:\d+:\d+: (?:\S*?([^.\s[\]]+)(?:\[\d+\])*: )?/, '$1: '),
  )
  for (const [first = '', ...others] of groups.values()) {
    const more = others.length === 0 ? '' : ` (and ${others.length} more like this)`
    context.stderr.write(`Warning: ${first}${more}\n`)
  }
}

/**
 * Warns about volume backup policies that were ignored. Managers running an earlier release ignore
 * the volumes in a request and return no plan steps for them.
 */
export function ignoredPolicies(
  { volumes }: Stack,
  steps: readonly StackStep[],
): readonly string[] {
  return [...volumes.values()]
    .filter(volume => !volume.external && volume.spec.policy?.backup)
    .filter(volume => !steps.some(({ kind, name }) => kind === 'volume' && name === volume.name))
    .map(
      ({ name }) =>
        `volume ${name} will not be backed up: x-skein on a volume requires upgrading the managers`,
    )
}

/** A leader of release 0.3 applies only the first of a volume's backup destinations. */
export async function ignoredDestinations(
  api: Api,
  { volumes }: Stack,
): Promise<readonly string[]> {
  const affected = [...volumes.values()].filter(
    each => !each.external && each.spec.policy?.otherBackups.length,
  )
  if (affected.length === 0) return []
  const { cluster } = await api.control.getCluster({})
  if (supports(cluster, 'backupDestinations')) return []
  return affected.map(
    ({ name }) =>
      `volume ${name} will be backed up only to its first destination: several destinations require upgrading the managers`,
  )
}
