// Turns the endpoints of the ingress network into the servers of a route.
import { isIPv4 } from 'node:net'
import { type EndpointEntry, EndpointState, type WebRoute } from '../../../../proto/index.ts'
import { serverPort } from '../../../../services/routes/servers.ts'
import type { HaproxyBackend, HaproxyServer } from '../types.ts'
import { digestOf } from './names.ts'
import { memoized } from './reuse.ts'

/** HAProxy 2.6 does not pool the connections of added servers unless these are set. */
const HTTP1_OPTIONS = 'pool-max-conn -1 pool-purge-delay 2s'
/** Few servers accept WebSockets over HTTP/2, so those use HTTP/1.1. */
const H2C_OPTIONS = `${HTTP1_OPTIONS} proto h2 ws h1`
/** HAProxy neither counts nor balances to such a server. Only `use-server` selects it. */
const LAST_RESORT_OPTIONS = ' weight 0'

type NamedServer = readonly [name: string, server: HaproxyServer]

const isUsable = memoized(({ address }: EndpointEntry) => ({ value: isIPv4(address) }))
/** The servers of an endpoint, by port. The ports of h2c servers are negated. */
const knownServers = memoized<EndpointEntry, Map<number, NamedServer>>(() => new Map())

export function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= 65_535
}

export function endpointsByOwner(
  endpoints: readonly EndpointEntry[],
): ReadonlyMap<string, readonly EndpointEntry[]> {
  const byOwner = new Map<string, EndpointEntry[]>()
  for (const endpoint of endpoints) {
    if (endpoint.serviceId === '' || !isUsable(endpoint).value) continue
    const others = byOwner.get(endpoint.serviceId)
    if (others) others.push(endpoint)
    else byOwner.set(endpoint.serviceId, [endpoint])
  }
  return byOwner
}

export function serversOf(
  route: WebRoute,
  endpoints: readonly EndpointEntry[],
): ReadonlyMap<string, HaproxyServer> {
  const servers = new Map<string, HaproxyServer>()
  for (const endpoint of endpoints) {
    const port = serverPort(route, endpoint) ?? 0
    if (!isPort(port)) continue
    const known = knownServers(endpoint)
    const key = route.h2c ? -port : port
    const named = known.get(key) ?? serverOf(endpoint, port, route.h2c)
    known.set(key, named)
    servers.set(...named)
  }
  return withLastResort(servers, endpoints)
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

/** The name is the value of sticky cookies, so it is opaque and the same on every node. */
function serverOf(
  { taskId, address, state }: EndpointEntry,
  port: number,
  h2c: boolean,
): NamedServer {
  const options = h2c ? H2C_OPTIONS : HTTP1_OPTIONS
  const isReady = state === EndpointState.ENDPOINT_READY
  const name = `s${digestOf(`${taskId} ${address} ${port} ${options}`)}`
  return [name, { taskId, address, port, options, isReady }]
}
