// Derives routes from a workload's labels, for clients that have no other way to specify them.
import type { Port, ProxySettings, WebRoute } from '../../proto/index.ts'
import { type FailValidation, failFor, within } from '../spec/check.ts'
import { routeId } from './identity.ts'
import { foreignRoutes } from './labels/foreign.ts'
import { publishedTargets, withDefaultPort } from './address.ts'
import { parseRouteList } from './syntax.ts'
import { validateRoute } from './validate.ts'

/** The label that holds routes. Further routes go in labels named `skein.route.NAME`. */
export const ROUTE_LABEL = 'skein.route'
/** Lists the TCP ports of a compose file's `expose`, which has no field in a spec. */
export const EXPOSE_LABEL = 'skein.expose'

/** FTP, SSH, mail, DNS, brokers, databases and file sharing, often published beside a web interface. */
const UNLIKELY_HTTP_PORTS = new Set([
  21, 22, 25, 53, 1025, 1883, 2222, 3306, 5432, 5672, 6379, 6881, 22_000, 51_413,
])

/** The parts of a service or container from which routes are derived. */
export interface RouteSource {
  /** For a service, its container labels, overridden by its own labels. */
  readonly labels: Readonly<Record<string, string>>
  /** `NAME=VALUE` entries. */
  readonly env: readonly string[]
  readonly ports: readonly Port[]
  readonly settings: ProxySettings | null
}

/**
 * Replaces the routes that were derived earlier with those that the source declares now. A route in
 * the spec takes precedence over a derived route with the same host and path.
 */
export function withDerivedRoutes(
  routes: readonly WebRoute[],
  source: RouteSource,
  fail: FailValidation,
): readonly WebRoute[] {
  const own = routes.filter(route => !route.fromLabels)
  const ids = new Set(own.map(routeId))
  const targets = candidatePorts(source)
  const labelled = derivedRoutes(source, fail)
  const readsForeign = source.settings?.readLabels && labelled.length === 0
  const derived = (readsForeign ? foreignRoutes(source.labels, source.env, fail).routes : labelled)
    .filter(route => !ids.has(routeId(route)))
    .map(route => ({ ...withDefaultPort(route, targets), fromLabels: true }))
  return [...own, ...derived]
}

export function isUnlikelyHttpPort(port: number): boolean {
  return UNLIKELY_HTTP_PORTS.has(port)
}

/** Returns the IDs of the routes that labels or variables declare without a port. */
export function portlessRouteIds(
  labels: RouteSource['labels'],
  env: RouteSource['env'],
): readonly string[] {
  return labelRoutes(labels, env)
    .filter(route => route.port === 0 && route.redirectHost === '')
    .map(routeId)
}

/** Returns the routes that labels or variables declare, in Skein's form or another proxy's. */
export function labelRoutes(
  labels: RouteSource['labels'],
  env: RouteSource['env'],
): readonly WebRoute[] {
  const fail = failFor('labels')
  try {
    const own = derivedRoutes({ labels }, fail)
    return own.length > 0 ? own : foreignRoutes(labels, env, fail).routes
  } catch {
    // Admission rejects invalid labels, if the cluster reads them at all.
    return []
  }
}

/** A single published port takes precedence, because `expose` often lists only a metrics port. */
function candidatePorts({ labels, ports }: RouteSource): readonly number[] {
  const published = [...new Set(publishedTargets(ports))]
  if (published.length === 1 && !published.some(isUnlikelyHttpPort)) return published
  const exposed = (labels[EXPOSE_LABEL]?.match(/\d+/g) ?? [])
    .map(Number)
    .filter(port => !isUnlikelyHttpPort(port))
  return exposed.length > 0 ? exposed : published
}

function derivedRoutes(
  { labels }: Pick<RouteSource, 'labels'>,
  fail: FailValidation,
): readonly WebRoute[] {
  const routes: WebRoute[] = []
  const keys = Object.keys(labels).filter(key => `${key}.`.startsWith(`${ROUTE_LABEL}.`))
  for (const key of keys.toSorted()) {
    const at = `label ${key}`
    let listed: readonly WebRoute[] = []
    within(fail, at, () => {
      listed = parseRouteList(labels[key] ?? '')
    })
    for (const route of listed) validateRoute(route, at, (_field, problem) => fail(at, problem))
    routes.push(...listed)
  }
  return routes
}
