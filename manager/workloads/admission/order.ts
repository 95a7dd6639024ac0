import type { RolloutConfig, ServiceSpec } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'

/**
 * Returns the rollout config in its stored form, with the exact names of the services it depends
 * on.
 */
export function resolveRollout(tx: ReadTx, rollout: RolloutConfig | null): RolloutConfig | null {
  if (rollout === null) return null
  const dependsOn = rollout.dependsOn.map(each => {
    const found = tx.byName('service', each.service)[0]?.spec?.annotations
    return found ? { ...each, service: found.name } : each
  })
  return { ...rollout, dependsOn }
}

/**
 * Rejects a service with a circular dependency. For a stack, call this after all of its services
 * have been written.
 * @throws StatusError InvalidArgument, with the cycle in the message
 */
export function checkOrder(tx: ReadTx, spec: ServiceSpec): void {
  const own = specName(spec)
  const seen = new Set<string>()
  const follow = (name: string, path: readonly string[]): void => {
    const at = [...path, name]
    if (name.toLowerCase() === own.toLowerCase())
      throw objectError(
        'InvalidArgument',
        `service ${own}`,
        `depends_on has a dependency cycle: ${[own, ...at].join(' → ')}`,
      )
    if (seen.has(name)) return
    seen.add(name)
    const other = tx.byName('service', name)[0]?.spec
    for (const { service } of other?.rollout?.dependsOn ?? []) follow(service, at)
  }
  for (const { service } of spec.rollout?.dependsOn ?? []) follow(service, [])
}
