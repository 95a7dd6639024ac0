import type { Service, ServiceSpec } from '../../proto/index.ts'
import { Failure, usage } from '../failure.ts'
import { applyFlags } from './apply.ts'
import { draftOf } from './draft.ts'
import type { Flags } from './flags.ts'
import type { References } from './references.ts'
import { desiredReplicas } from '../../services/service/service.ts'

/**
 * Builds the spec for `service update` by applying the flags to the current spec.
 * @throws Failure (usage) if a flag's value is invalid
 */
export function updateSpec(
  service: Service,
  flags: Flags,
  references: References,
  env: readonly string[],
): ServiceSpec {
  if (service.spec === null) throw new Failure(`service ${service.id} has no spec`)
  const spec = draftOf(service.spec)
  if (flags.has('replicas') && flags.text('autoscale') !== undefined)
    throw usage('--replicas cannot be combined with --autoscale, which keeps the current count')
  // The tasks that the autoscaler added keep running.
  if (flags.bool('autoscale') === false && spec.mode === 'replicated')
    spec.replicated.replicas = desiredReplicas(service.spec, service.scaling) ?? 1
  applyFlags(spec, flags, references, env)
  if (flags.bool('force') === true && spec.task !== null) spec.task.forceUpdate += 1
  return spec
}
