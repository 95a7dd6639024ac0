// Converts the routes of a spec to their stored form: adds the routes that labels declare, and
// resolves the secrets that hold certificates.
import type { ServiceSpec, StandaloneContainerSpec, WebRoute } from '../../../proto/index.ts'
import { objectOf, textOf, textsOf } from '../../../services/docker/containers/run-body.ts'
import { bodyOf } from '../../../services/permissions/docker-create.ts'
import { stacksOfLabels } from '../../../services/project/compose-project.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { isJob } from '../../../services/service/service.ts'
import { mapCertificateSecrets } from '../../../services/routes/claims.ts'
import { type RouteSource, withDerivedRoutes } from '../../../services/routes/derive.ts'
import {
  sharedMiddleware,
  parseMiddlewareReference,
} from '../../../services/routes/labels/shared.ts'
import { normalizeRoute } from '../../../services/routes/normalize.ts'
import { type RoutableWorkload, validateWorkloadRoutes } from '../../../services/routes/workload.ts'
import { failFor } from '../../../services/spec/check.ts'
import { labelsOf, middlewareDefinitions } from '../../routes/middleware-definitions.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { withErrorContext } from './error-context.ts'
import { hasExpectedOwner, type ReferringWorkload, trusts } from '../../state/name-binding.ts'
import { storedOwner } from '../../state/owner.ts'

/** `docker compose run` copies a service's labels to a container that must not get its requests. */
const ONE_OFF_LABEL = 'com.docker.compose.oneoff'

/** @throws StatusError InvalidArgument, NotFound or FailedPrecondition */
export function resolveServiceRoutes(tx: ReadTx, spec: ServiceSpec): readonly WebRoute[] {
  const container = spec.task?.container
  return resolve(tx, 'service', specName(spec), {
    routes: spec.routes,
    isJob: isJob(spec),
    networkMode: container?.networkMode ?? '',
    labels: labelsOf(spec),
    env: container?.env ?? [],
    ports: spec.endpoint?.ports ?? [],
  })
}

/** @throws StatusError InvalidArgument, NotFound or FailedPrecondition */
export function resolveContainerRoutes(
  tx: ReadTx,
  spec: StandaloneContainerSpec,
): readonly WebRoute[] {
  const body = bodyOf(spec.engineConfig)
  const mode = textOf(objectOf(body, 'HostConfig'), 'NetworkMode')
  const labels = spec.annotations?.labels ?? {}
  const isOneOff = labels[ONE_OFF_LABEL] === 'True'
  return resolve(tx, 'container', specName(spec), {
    routes: spec.routes.map(normalizeRoute),
    isJob: false,
    networkMode: /^(?:host$|none$|container:)/.test(mode) ? mode : '',
    labels: isOneOff ? {} : labels,
    env: isOneOff ? [] : textsOf(body, 'Env'),
    ports: spec.ports,
  })
}

function resolve(
  tx: ReadTx,
  kind: 'service' | 'container',
  name: string,
  workload: RoutableWorkload & Omit<RouteSource, 'settings'>,
): readonly WebRoute[] {
  const [cluster] = tx.list('cluster')
  const what = `${kind} ${name}`
  const fail = failFor(what)
  const source = { ...workload, settings: cluster?.spec?.proxy ?? null }
  const routes = withDerivedRoutes(workload.routes, source, fail)
  if (routes.length === 0) return routes
  validateWorkloadRoutes({ ...workload, routes }, fail)
  const owner = stacksOfLabels(workload.labels)[0] ?? name
  // Compose creates a container before it removes the one that it replaces.
  const predecessors = (): readonly ReferringWorkload[] =>
    kind === 'service'
      ? tx.byName(kind, name)
      : tx.list(kind).filter(each => storedOwner(each) === owner)
  const located = withSharedMiddlewares(tx, routes, owner, predecessors).map(route =>
    withAuthScope(tx, route, owner),
  )
  return mapCertificateSecrets(located, ({ secretId, secretName }) => {
    const secret = withErrorContext(what, () => tx.resolve('secret', secretId || secretName))
    return { secretId: secret.id, secretName: nameOf(secret) }
  })
}

/**
 * Records the stack that defines each middleware: the one recorded earlier, or otherwise the only
 * trusted stack that defines it. Any stack can define any name, so other stacks are ignored.
 */
function withSharedMiddlewares(
  tx: ReadTx,
  routes: readonly WebRoute[],
  owner: string,
  predecessors: () => readonly ReferringWorkload[],
): readonly WebRoute[] {
  if (routes.every(({ middlewares }) => middlewares.length === 0)) return routes
  const definitions = middlewareDefinitions(tx)
  const recorded = predecessors()
    .flatMap(({ spec }) => spec?.routes ?? [])
    .flatMap(route => route.middlewares.map(parseMiddlewareReference))
  const located = (name: string): string => {
    const stacks = [...new Set(definitions.get(name)?.map(each => each.owner))]
    const trusted = stacks.filter(stack => trusts(tx.list('role'), owner, stack))
    const earlier = recorded.find(each => each.name === name && each.stack !== undefined)?.stack
    const isOwn = stacks.includes(owner)
    if (earlier !== undefined && (isOwn ? trusted : stacks).includes(earlier))
      return sharedMiddleware(name, earlier)
    const stack = trusted.length === 1 ? trusted[0] : earlier
    return isOwn || stack === undefined ? name : sharedMiddleware(name, stack)
  }
  return routes.map(route => ({ ...route, middlewares: route.middlewares.map(located) }))
}

/** Limits a label's auth service to the stack, unless a service with an expected owner exists. */
function withAuthScope(tx: ReadTx, route: WebRoute, owner: string): WebRoute {
  const { forwardAuth, fromLabels } = route
  const isKnown =
    !forwardAuth ||
    tx
      .byName('service', forwardAuth.service)
      .some(each => hasExpectedOwner(tx.list('role'), owner, each))
  return isKnown || !fromLabels
    ? route
    : { ...route, forwardAuth: { ...forwardAuth, inStack: true } }
}
