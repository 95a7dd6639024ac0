// The autoscaling checks that need the stored service or the derived routes. The others are in
// services/spec/validate-autoscale.ts.
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { runningReplicas } from '../../../services/service/autoscale.ts'
import { suspensionNotice } from '../../../services/service/autoscale-text.ts'
import { keptVolumesOf } from '../../../services/data/kept-volumes.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { activeAutoscale, desiredReplicas } from '../../../services/service/service.ts'
import { routePortsOf } from '../../../services/routes/servers.ts'
import { failFor } from '../../../services/spec/check.ts'

/**
 * Completes the spec of an update from a client that may not know about autoscaling. Missing
 * settings are kept, empty settings turn autoscaling off, and a new count suspends it.
 */
export function withStoredAutoscale(spec: ServiceSpec, stored: ServiceSpec | null): ServiceSpec {
  if (spec.autoscale && !Object.values(spec.autoscale).some(Boolean))
    return { ...spec, autoscale: null }
  const autoscale = stored?.autoscale
  if (!autoscale || (spec.autoscale && !equal(spec.autoscale, autoscale))) return spec
  const suspended = autoscale.suspended || !equal(spec.replicated, stored.replicated)
  return { ...spec, autoscale: { ...autoscale, suspended } }
}

/**
 * @param spec a spec whose routes have been resolved
 * @throws StatusError InvalidArgument
 */
export function checkAutoscale(spec: ServiceSpec, stored?: Service): void {
  const fail = failFor(`service ${specName(spec)}`)
  if (spec.autoscale?.requests && routePortsOf(spec.routes).length === 0)
    fail('autoscale.requests', 'requires a route, because only the proxy counts requests')
  const range = activeAutoscale(spec)
  // A volume that appeared after autoscaling began stops the autoscaler, but not later updates.
  const isChanged = !stored?.spec || range?.max !== activeAutoscale(stored.spec)?.max
  const target = stored && range && isChanged && keptTarget(stored, spec)
  if (target)
    fail(
      'autoscale',
      `cannot be used with the anonymous volume at ${target}, which scaling down would delete; mount a tmpfs there if the data is not needed`,
    )
}

/** Returns the target of an anonymous volume that a slot keeps, such as one from the image. */
export function keptTarget(service: Service, spec: ServiceSpec | null): string | undefined {
  return service.keptVolumes?.slots.flatMap(slot =>
    Object.keys(keptVolumesOf(service, slot, spec?.task)?.volumes ?? {}),
  )[0]
}

/** Reports a change that suspends autoscaling, or that stops tasks by ending it. */
export function autoscaleWarnings(before?: Service, after?: Service): readonly string[] {
  if (!before || !after?.spec || !activeAutoscale(before.spec)) return []
  if (after.spec.autoscale?.suspended) return [suspensionNotice(nameOf(after))]
  const [had = 0, has = 0] = [runningReplicas(before), desiredReplicas(after.spec, after.scaling)]
  if (after.spec.autoscale || has >= had) return []
  return [
    `autoscaling is off, so the number of tasks falls from ${had} to the replica count, ${has}`,
  ]
}
