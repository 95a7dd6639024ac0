// Builds the map and ACL files, which hold everything that changes without a reload.
import { type EndpointEntry, EndpointState, type ProxyFrame } from '../../../../proto/index.ts'
import { isPort } from '../../../../services/net/port.ts'
import type { HaproxyMap, HaproxyPlan } from '../types.ts'
import { originOf } from './access-log.ts'
import { addressRange } from './addresses.ts'
import {
  AUTH_SERVERS_MAP,
  AWAITED_MAP,
  CHALLENGES_MAP,
  CONDITIONS_ACL,
  LAST_RESORTS_MAP,
  ORIGINS_MAP,
  POLICIES_MAP,
  PROXY_PROTOCOL_ACL,
  ROUTES_MAP,
  TRUSTED_PROXIES_ACL,
} from './names.ts'
import { authServersKey } from './policy.ts'
import { reuseMap } from './reuse.ts'
import type { CompiledRoute } from './routes.ts'
import { awaitedBackends, isStartingEndpoint, lastResortsOf } from './servers.ts'

/** Keeps the list of an authentication service's servers within one socket command. */
const MAX_AUTH_SERVERS = 64

type Entries = ReadonlyMap<string, string>

interface MapSources {
  readonly frame: ProxyFrame
  readonly routes: readonly CompiledRoute[]
  readonly routing: Entries
  readonly backends: HaproxyPlan['backends']
  /** By owner ID. */
  readonly endpoints: ReadonlyMap<string, readonly EndpointEntry[]>
}

/** The routing map comes last, so that everything a route refers to exists before the route does. */
export function planMaps(
  { frame, routes, routing, endpoints, backends }: MapSources,
  previous: ReadonlyMap<string, HaproxyMap> | undefined,
): ReadonlyMap<string, HaproxyMap> {
  const file = (name: string, kind: HaproxyMap['kind'], next: Entries): [string, HaproxyMap] => {
    const before = previous?.get(name)
    const entries = reuseMap(next, before?.entries)
    return [name, before?.entries === entries ? before : { kind, entries }]
  }
  const auth = authEntries(routes, endpoints)
  const maps = new Map([
    file(CONDITIONS_ACL, 'acl', new Map(frame.draining ? [['draining', '']] : [])),
    file(TRUSTED_PROXIES_ACL, 'acl', cidrEntries(frame.trustedProxies)),
    file(PROXY_PROTOCOL_ACL, 'acl', cidrEntries(frame.proxyProtocolSources)),
    file(CHALLENGES_MAP, 'map', challengeEntries(frame)),
    file(AUTH_SERVERS_MAP, 'map', auth.ready),
    file(LAST_RESORTS_MAP, 'map', lastResortsOf(backends)),
    file(AWAITED_MAP, 'map', new Map([...awaitedBackends(backends, endpoints), ...auth.awaited])),
    file(POLICIES_MAP, 'map', new Map(routes.flatMap(({ policy }) => policy.chunks))),
    file(ORIGINS_MAP, 'map', originEntries(routes, backends)),
    file(ROUTES_MAP, 'map', routing),
  ])
  return reuseMap(maps, previous)
}

function originEntries(routes: MapSources['routes'], backends: MapSources['backends']): Entries {
  const origins = new Map(routes.map(({ entry }) => [entry.id, originOf(entry)]))
  const entries = new Map<string, string>()
  for (const [name, { routeId }] of backends) {
    const origin = origins.get(routeId)
    if (origin !== undefined) entries.set(name, origin)
  }
  return entries
}

function cidrEntries(cidrs: readonly string[]): Entries {
  return new Map(cidrs.flatMap(cidr => addressRange(cidr) ?? []).map(({ cidr }) => [cidr, '']))
}

function challengeEntries({ challenges }: ProxyFrame): Entries {
  const valid = challenges.filter(
    ({ token, keyAuthorization }) =>
      /^[\w-]{1,512}$/.test(token) && /^[\w.-]{1,1024}$/.test(keyAuthorization),
  )
  return new Map(valid.map(({ token, keyAuthorization }) => [token, keyAuthorization]))
}

/**
 * Lists the ready servers of each authentication service as "ADDRESS:PORT,...", and the services
 * that expect one in the format of awaitedBackends(). A server's fallback follows it after "|".
 */
function authEntries(
  routes: MapSources['routes'],
  endpoints: MapSources['endpoints'],
): { readonly ready: Entries; readonly awaited: Entries } {
  const ready = new Map<string, string>()
  const awaited = new Map<string, string>()
  const seen = new Set<string>()
  for (const { entry, route, action } of routes) {
    if (!route.forwardAuth || action === 'closed') continue
    const { port } = route.forwardAuth
    const service = `${entry.authOwnerId} ${port} ${entry.stack}`
    if (seen.has(service) && !entry.authFallbacks) continue
    seen.add(service)
    const key = authServersKey(entry.authOwnerId, port, entry.stack)
    const tasks = endpoints.get(entry.authOwnerId) ?? []
    const serversIn = (wanted: EndpointState): readonly string[] =>
      tasks
        .filter(({ state, exposedPort }) => state === wanted && isPort(port || exposedPort))
        .map(({ taskId, address, exposedPort }) => {
          const fallback = entry.authFallbacks?.tasks.find(each => each.taskId === taskId)
          return `${address}:${port || exposedPort}${fallback ? `|${address}:${fallback.port}` : ''}`
        })
        .toSorted()
    const servers = serversIn(EndpointState.ENDPOINT_READY)
    const [lastResort] = serversIn(EndpointState.ENDPOINT_UNREPLACED)
    if (servers.length > 0) ready.set(key, servers.slice(0, MAX_AUTH_SERVERS).join(','))
    else if (lastResort || tasks.some(isStartingEndpoint))
      awaited.set(key, lastResort?.split('|')[0] ?? '-')
  }
  return { ready, awaited }
}
