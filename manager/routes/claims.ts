// The routes and published ports that each workload holds.
import type { Port, Service, StandaloneContainer, WebRoute } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isRolloutHeld } from '../../services/release/rollout.ts'
import { ownerOf } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'

export interface RoutedWorkload {
  readonly kind: 'service' | 'container'
  readonly id: string
  readonly name: string
  /** The stack on which permissions are checked. */
  readonly owner: string
  readonly routes: readonly WebRoute[]
}

export interface RouteClaim extends RoutedWorkload {
  /** The routes of the latest spec. */
  readonly routes: readonly WebRoute[]
  /** The routes of the previous spec, if a rollout holds back the latest one. They are in force. */
  readonly heldRoutes: readonly WebRoute[]
  readonly ports: readonly Port[]
  readonly heldPorts: readonly Port[]
}

export function serviceClaim(tx: ReadTx, service: Service): RouteClaim {
  const { id, retiring } = service
  const spec = retiring ? null : service.spec
  const held = isRolloutHeld(service) && !retiring ? service.previousSpec : null
  return {
    kind: 'service',
    id,
    name: nameOf(service),
    owner: ownerOf(tx, 'service', service),
    routes: spec?.routes ?? [],
    heldRoutes: held?.routes ?? [],
    ports: spec?.endpoint?.ports ?? [],
    heldPorts: held?.endpoint?.ports ?? [],
  }
}

/** A container holds its routes until it is removed, because its engine may start it at any time. */
export function containerClaim(tx: ReadTx, container: StandaloneContainer): RouteClaim {
  const { id, spec } = container
  return {
    kind: 'container',
    id,
    name: nameOf(container),
    owner: ownerOf(tx, 'container', container),
    routes: spec?.routes ?? [],
    heldRoutes: [],
    ports: spec?.ports ?? [],
    heldPorts: [],
  }
}

export function allClaims(tx: ReadTx): readonly RouteClaim[] {
  return [
    ...tx.list('service').map(service => serviceClaim(tx, service)),
    ...tx.list('container').map(container => containerClaim(tx, container)),
  ]
}

export function hasRoutes({ routes, heldRoutes }: RouteClaim): boolean {
  return routes.length + heldRoutes.length > 0
}

/**
 * Whether two different workloads compete for routes. Containers with the same owner do not,
 * because Docker Compose creates a container before it removes the one that it replaces, and
 * because the containers of a scaled Compose service share their routes.
 */
export function areRivals(a: RoutedWorkload, b: RoutedWorkload): boolean {
  return a.id !== b.id && !(a.kind === 'container' && b.kind === 'container' && a.owner === b.owner)
}
