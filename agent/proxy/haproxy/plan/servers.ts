// Turns the endpoints of the ingress network into the servers of a route.
import { isIPv4 } from 'node:net'
import {
  type EndpointEntry,
  EndpointState,
  type WebRoute,
  type TaskProtocol,
  type RouteEntry,
} from '../../../../proto/index.ts'
import { memoized } from '../../../../runtime/collections.ts'
import { isPort } from '../../../../services/net/port.ts'
import { serverPort } from '../../../../services/routes/servers.ts'
import type { HaproxyBackend, HaproxyServer } from '../types.ts'
import { digestOf } from './names.ts'

/**
 * A POST fails if the application closes an idle connection just as it is reused, so the proxy must
 * close first. HAProxy closes half of the unneeded connections after each delay, which empties even
 * a large pool within a second. Version 2.6 pools for added servers only if both options are set.
 */
const POOL_OPTIONS = 'pool-max-conn -1 pool-purge-delay 50ms'
/** Part of each server's name. Changing it would invalidate all sticky cookies. */
const NAME_SEED = 'pool-max-conn -1 pool-purge-delay 2s'
/** Tasks are addressed by IP and usually sign their own certificates, so nothing can be verified. */
const TLS_OPTIONS = ' ssl verify none sni req.fhdr(host),field(1,:)'
/** HAProxy neither counts nor balances to such a server. Only `use-server` selects it. */
const LAST_RESORT_OPTIONS = ' weight 0'

type NamedServer = readonly [name: string, server: HaproxyServer]

const isUsable = memoized(({ address }: EndpointEntry) => isIPv4(address))
/** The servers of an endpoint, by port and protocol options. */
const knownServers = memoized<EndpointEntry, Map<string, NamedServer>>(() => new Map())

export function isStartingEndpoint({ state, weight }: EndpointEntry): boolean {
  return state === EndpointState.ENDPOINT_STARTING && weight > 0
}

export function endpointsByOwner(
  endpoints: readonly EndpointEntry[],
): ReadonlyMap<string, readonly EndpointEntry[]> {
  const usable = endpoints.filter(endpoint => endpoint.serviceId !== '' && isUsable(endpoint))
  return Map.groupBy(usable, endpoint => endpoint.serviceId)
}

export function serversOf(
  route: WebRoute,
  endpoints: readonly EndpointEntry[],
  other: RouteEntry['otherProtocol'],
): ReadonlyMap<string, HaproxyServer> {
  const servers = new Map<string, HaproxyServer>()
  const standby: NamedServer[] = []
  let hasPreferred = false
  for (const endpoint of endpoints) {
    const protocol = protocolOptions(other?.taskIds.includes(endpoint.taskId) ? other : route)
    const port = serverPort(route, endpoint) ?? 0
    if (!isPort(port)) continue
    const known = knownServers(endpoint)
    const key = `${port}${protocol}`
    const named = known.getOrInsertComputed(key, () => serverOf(endpoint, port, protocol))
    servers.set(...named)
    if (endpoint.state !== EndpointState.ENDPOINT_READY) continue
    if (endpoint.weight > 0) hasPreferred = true
    else standby.push(named)
  }
  if (hasPreferred)
    for (const [name, server] of standby) servers.set(name, { ...server, isReady: false })
  return withLastResort(servers, endpoints)
}

/** Few servers accept WebSockets over HTTP/2, so those use HTTP/1.1. */
function protocolOptions({ h2c, backendTls }: WebRoute | TaskProtocol): string {
  if (backendTls) return h2c ? `${TLS_OPTIONS} alpn h2,http/1.1 ws h1` : TLS_OPTIONS
  return h2c ? ' proto h2 ws h1' : ''
}

/**
 * Adds a server for requests that were held in vain, if the route has no ready task but one that is
 * stopping and has not been replaced. That task keeps running if its agent exits first.
 */
function withLastResort(
  servers: ReadonlyMap<string, HaproxyServer>,
  endpoints: readonly EndpointEntry[],
): ReadonlyMap<string, HaproxyServer> {
  const task = endpoints.find(({ state }) => state === EndpointState.ENDPOINT_UNREPLACED)
  if (!task || [...servers.values()].some(({ isReady }) => isReady)) return servers
  const [name, server] = [...servers].find(([, { taskId }]) => taskId === task.taskId) ?? []
  if (!server) return servers
  // A separate name keeps clients with a sticky cookie for the task from skipping the wait.
  const options = server.options + LAST_RESORT_OPTIONS
  return new Map(servers).set(`s${digestOf(`${name} ${options}`)}`, {
    ...server,
    options,
    isReady: true,
  })
}

/** Returns the name of each backend's server of last resort, by backend. */
export function lastResortsOf(
  backends: ReadonlyMap<string, HaproxyBackend>,
): ReadonlyMap<string, string> {
  const names = new Map<string, string>()
  for (const [backend, { servers }] of backends)
    for (const [name, { options }] of servers)
      if (options.endsWith(LAST_RESORT_OPTIONS)) names.set(backend, name)
  return names
}

/**
 * Returns the backends that have no ready task but expect one, with the ADDRESS:PORT of their last
 * resort or "-". Their requests are held for longer.
 */
export function awaitedBackends(
  backends: ReadonlyMap<string, HaproxyBackend>,
  endpoints: ReadonlyMap<string, readonly EndpointEntry[]>,
): ReadonlyMap<string, string> {
  const awaited = new Map<string, string>()
  const isStarting = (id: string): boolean => endpoints.get(id)?.some(isStartingEndpoint) ?? false
  for (const [backend, { ownerId = '', peerIds = [], servers }] of backends) {
    const ready = [...servers.values()].find(({ isReady }) => isReady)
    if (ready?.options.endsWith(LAST_RESORT_OPTIONS))
      awaited.set(backend, `${ready.address}:${ready.port}`)
    else if (!ready && [ownerId, ...peerIds].some(isStarting)) awaited.set(backend, '-')
  }
  return awaited
}

/** The name is the value of sticky cookies, so it is opaque and the same on every node. */
function serverOf(
  { taskId, address, state }: EndpointEntry,
  port: number,
  protocol: string,
): NamedServer {
  const options = POOL_OPTIONS + protocol
  const isReady = state === EndpointState.ENDPOINT_READY
  const name = `s${digestOf(`${taskId} ${address} ${port} ${NAME_SEED}${protocol}`)}`
  return [name, { taskId, address, port, options, isReady }]
}
