// Translates what a node should serve into the desired state of HAProxy (see docs/design/proxy.md).
import type { ProxyState } from '../../types.ts'
import type { HaproxyBackend, HaproxyHost, HaproxyPlan } from '../types.ts'
import { assignBackends } from './backends.ts'
import { fallbackOf, planCertificates } from './certificates.ts'
import { configOf } from './config.ts'
import { luaScript } from './lua/script.ts'
import { planMaps } from './maps.ts'
import { SCRIPT_FILE } from './names.ts'
import { PAGE_FILES } from './pages.ts'
import { reuseMap } from './reuse.ts'
import { compileRoute, routingEntries } from './routes.ts'
import { endpointsByOwner, serversOf } from './servers.ts'

/**
 * Never throws: an invalid entry is closed or omitted, and does not affect other entries.
 * @param previous the plan that is in force, whose routes keep their backends
 */
export function planProxy(
  state: ProxyState,
  host: HaproxyHost,
  previous: HaproxyPlan | undefined,
): HaproxyPlan {
  const { frame } = state.table
  const endpoints = endpointsByOwner(state.endpoints)
  const routes = [...state.table.routes.values()]
    .map(entry => compileRoute(entry))
    .filter(({ keys }) => keys.length > 0)

  const wanted = new Map<string, HaproxyBackend>()
  for (const { entry, route, action } of routes) {
    const { id: routeId, ownerId } = entry
    const owners = action === 'forward' ? [ownerId, ...entry.peerIds] : []
    const tasks = owners.flatMap(id => endpoints.get(id) ?? [])
    wanted.set(routeId, {
      routeId,
      ownerId,
      peerIds: entry.peerIds,
      servers: serversOf(route, tasks, entry.otherProtocol),
    })
  }
  const backends = assignBackends(wanted, previous?.backends)
  const backendOf = new Map<string, string>()
  for (const [name, { routeId }] of backends) backendOf.set(routeId, name)

  const certificates = planCertificates(state.table.certificates.values(), previous?.certificates)
  const certified = new Set([...certificates.values()].map(({ name }) => name))
  const routing = routingEntries(routes, backendOf, certified)
  const staticFiles = new Map([[SCRIPT_FILE, luaScript()], ...PAGE_FILES])
  return {
    config: configOf(frame, host, backends.size, fallbackOf(certificates).size > 0),
    staticFiles: reuseMap(staticFiles, previous?.staticFiles),
    maps: planMaps({ frame, routes, routing, endpoints, backends }, previous?.maps),
    backends,
    certificates,
  }
}
