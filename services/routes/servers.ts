// Determines the container port to which a route forwards requests.
import type { EndpointEntry, ServiceSpec, Task, WebRoute } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'

/** Returns the value of Task.route_ports for a workload's routes. */
export function routePortsOf(routes: readonly WebRoute[]): readonly number[] {
  const ports = routes.filter(route => route.redirectHost === '').map(route => route.port)
  return [...new Set(ports)].toSorted((a, b) => a - b)
}

/** Whether the tasks of two specs publish the same ports and serve routes on the same ports. */
export function hasSamePorts(a: ServiceSpec, b: ServiceSpec): boolean {
  return equal(a.endpoint, b.endpoint) && equal(routePortsOf(a.routes), routePortsOf(b.routes))
}

/** Whether a task serves the routes' ports. Specifying the port that it uses by default is no change. */
export function hasRoutePorts(task: Task, routes: readonly WebRoute[]): boolean {
  const ports = routePortsOf(routes)
  return (
    equal(task.routePorts, ports) ||
    (equal(task.routePorts, [0]) && equal(ports, [onlyExposedPort(task)]))
  )
}

/** Returns the TCP port that the task's container exposes, or 0 if it has none or several. */
export function onlyExposedPort({ status }: Task): number {
  const [port = 0, ...others] = status?.container?.exposedPorts ?? []
  return others.length === 0 ? port : 0
}

/**
 * Returns the port on which an endpoint serves a route, or undefined if it does not serve it. While
 * an update changes the port, a task of the previous revision keeps serving on its own port.
 */
export function serverPort(
  route: Pick<WebRoute, 'port'>,
  { routePorts, exposedPort }: Pick<EndpointEntry, 'routePorts' | 'exposedPort'>,
): number | undefined {
  const former = routePorts.length === 1 ? routePorts[0] : undefined
  const port = routePorts.includes(route.port) ? route.port : former
  return (port === 0 ? exposedPort : port) || undefined
}
