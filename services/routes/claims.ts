// What a workload holds because of its routes.
import type { RouteSecret, Service, WebRoute } from '../../proto/index.ts'
import { isRolloutHeld } from '../release/rollout.ts'
import { outgoingRoutes } from './working.ts'
import { taskRoutes } from './moving.ts'

/**
 * Returns the routes that a service may serve: those of its spec, of an outgoing revision and,
 * while a rollout holds back the spec, of the previous revision.
 */
export function claimedRoutes(service: Service): readonly WebRoute[] {
  const routes = [...taskRoutes(service), ...outgoingRoutes(service)]
  return isRolloutHeld(service) ? [...routes, ...(service.previousSpec?.routes ?? [])] : routes
}

/** Returns the secrets that hold the certificates of a spec's routes. */
export function certificateSecrets(
  spec: { readonly routes: readonly WebRoute[] } | null,
): readonly RouteSecret[] {
  return spec?.routes.flatMap(route => route.certificate) ?? []
}

/** Returns the routes with `change` applied to each secret that holds a certificate. */
export function mapCertificateSecrets(
  routes: readonly WebRoute[],
  change: (secret: RouteSecret) => RouteSecret,
): readonly WebRoute[] {
  return routes.map(route => ({ ...route, certificate: route.certificate.map(change) }))
}
