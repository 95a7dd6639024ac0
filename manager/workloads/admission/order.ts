import type { RolloutConfig, ServiceSpec } from '../../../proto/index.ts'
import { ROLLOUT_FORMAT } from '../../../proto/log-format.ts'
import { objectError } from '../../../runtime/errors.ts'
import { specName } from '../../../services/model/object-names.ts'
import { mayWrite, requireFormat } from '../../state/store/log-format.ts'
import type { ReadTx } from '../../state/store/types.ts'

/**
 * Returns the rollout config in its stored form, with the exact names of the services it depends
 * on. Until a cluster upgrade is finished, `depends_on` is ignored, as it was in release 0.1.
 * @throws StatusError FailedPrecondition if hooks or canaries are used before the upgrade is
 * finished
 */
export function resolveRollout(tx: ReadTx, rollout: RolloutConfig | null): RolloutConfig | null {
  const [cluster] = tx.list('cluster')
  if (rollout === null) return null
  if (!mayWrite(cluster, ROLLOUT_FORMAT)) {
    const { before, after, canary } = rollout
    if (cluster && (before || after || canary))
      requireFormat(cluster, ROLLOUT_FORMAT, 'hooks and canaries')
    return null
  }
  const dependsOn = rollout.dependsOn.map(each => {
    const found = tx.byName('service', each.service)[0]?.spec?.annotations
    return found ? { ...each, service: found.name } : each
  })
  return { ...rollout, dependsOn }
}

/**
 * Returns a warning if any of the specs uses `depends_on` while the cluster still ignores that
 * field.
 */
export function orderWarnings(tx: ReadTx, specs: readonly ServiceSpec[]): readonly string[] {
  const hasDependencies = specs.some(
    ({ rollout }) => rollout !== null && rollout.dependsOn.length > 0,
  )
  if (!hasDependencies || mayWrite(tx.list('cluster')[0], ROLLOUT_FORMAT)) return []
  return [
    'depends_on is ignored until the cluster upgrade is finished; run: skein upgrade --finish',
  ]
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
