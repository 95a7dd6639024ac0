// Docker clients know nothing about autoscaling. They read the current count as the spec's, and
// send it back with every update, so the version that they read tells whether they changed it.
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { asObject } from '../../../runtime/json.ts'
import { DECISIONS_MAX } from '../../service/autoscale.ts'
import { decisionReason } from '../../service/autoscale-text.ts'
import { activeAutoscale, desiredReplicas } from '../../service/service.ts'
import { type Json, timestamp } from '../json.ts'

/** Returns the service with the count and the version that Docker clients see. */
export function withCurrentCount(service: Service): Service {
  const { spec, meta, scaling } = service
  if (spec?.mode !== 'replicated' || !activeAutoscale(spec)) {
    if (!meta || !service.dockerRequest) return service
    // A restored cluster can have lower versions than the one that stored the request.
    const requested = Math.min(service.dockerRequest.version, meta.version)
    return { ...service, meta: { ...meta, specVersion: Math.max(meta.specVersion, requested) } }
  }
  return {
    ...service,
    spec: { ...spec, replicated: { replicas: desiredReplicas(spec, scaling) ?? 1 } },
    meta: meta && { ...meta, specVersion: meta.version },
  }
}

/** Whether the spec is unchanged since a client read `version`. */
export function isCurrentVersion(service: Service, version: number): boolean {
  const newest = withCurrentCount(service).meta?.specVersion ?? 0
  return version >= (service.meta?.specVersion ?? 0) && version <= newest
}

/**
 * Suspends autoscaling if the client changed the count, and otherwise restores the stored count.
 * @param body the request from which `spec` was read
 */
export function withRequestedCount(
  spec: ServiceSpec,
  body: unknown,
  service: Service,
  version: number,
): ServiceSpec {
  const [autoscale, stored] = [activeAutoscale(spec), service.spec]
  // Empty settings turn autoscaling off, with the count that was sent.
  if (!autoscale?.max || spec.mode !== 'replicated') return spec
  if (stored?.mode !== 'replicated' || !activeAutoscale(stored)) return spec
  const { Mode, TaskTemplate } = asObject(body)
  const { replicas } = spec.replicated
  const isOmitted = (asObject(asObject(Mode)['Replicated'])['Replicas'] ?? null) === null
  // `docker stack deploy` repeats the count from its file. Unlike `docker service scale`, it does
  // not start from the spec that it read, which always has a runtime.
  const isRepeated = !asObject(TaskTemplate)['Runtime'] && replicas === stored.replicated.replicas
  if (isOmitted || (replicas > 0 && (isRepeated || wasRead(replicas, service, stored, version))))
    return { ...spec, replicated: stored.replicated }
  return { ...spec, autoscale: { ...autoscale, suspended: true } }
}

function wasRead(count: number, service: Service, spec: ServiceSpec, version: number): boolean {
  const later = service.scaling?.decisions.filter(each => each.lastVersion >= version) ?? []
  // The count at an older version is no longer known.
  if (later.length === DECISIONS_MAX) return true
  return count === later[0]?.from || count === desiredReplicas(spec, service.scaling)
}

/** `Autoscaling` is a Skein extension. */
export function scalingObject({ spec, scaling }: Service): Json | undefined {
  if (!spec?.autoscale) return undefined
  return {
    Suspended: spec.autoscale.suspended,
    BlockedBy: scaling?.blockedBy ?? '',
    Decisions: (scaling?.decisions ?? []).map(decision => ({
      Time: timestamp(decision.atMs),
      From: decision.from,
      To: decision.to,
      CPUs: decision.cpus,
      Requests: decision.requests,
      Reason: decisionReason(decision),
    })),
  }
}
