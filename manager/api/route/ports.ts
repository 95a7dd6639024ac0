// Finds problems with the container port to which a route forwards requests.
import type { Node, RouteProblem, Task, WebRoute } from '../../../proto/index.ts'
import { closedPortsText, portsText } from '../../../services/task/listening.ts'
import { taskLabel } from '../../../services/task/task.ts'
import { isUnlikelyHttpPort, portlessRouteIds } from '../../../services/routes/derive.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { onlyExposedPort, serverPort } from '../../../services/routes/servers.ts'
import type { ResolvedRoute } from '../../routes/entries.ts'
import { labelsOf } from '../../routes/middleware-definitions.ts'
import type { ReadTx } from '../../state/store/types.ts'

export const SET_PORT = "set the route's port to the one on which the application serves HTTP"

export function portOfTask(route: WebRoute, task: Task): number | undefined {
  return serverPort(route, { routePorts: task.routePorts, exposedPort: onlyExposedPort(task) })
}

export function closedPortProblem(
  route: WebRoute,
  task: Task,
  node?: Node,
): RouteProblem | undefined {
  const port = portOfTask(route, task)
  const listeners = task.status?.container?.listeners
  if (!port || !listeners || listeners.ports.includes(port)) return undefined
  const remedy = listeners.ports.length > 0 ? SET_PORT : "check the application's logs"
  return {
    part: 'tasks',
    reason: `${taskLabel(task, node)}: ${closedPortsText([port], listeners)}`,
    next: listeners.loopbackPorts.includes(port) ? '' : remedy,
  }
}

/** Warns if the container has several ports, and the route's port is a guess or looks wrong. */
export function doubtfulPortProblem(
  tx: ReadTx,
  { workload, route }: ResolvedRoute,
  task: Task,
): RouteProblem | undefined {
  const { exposedPorts = [], listeners } = task.status?.container ?? {}
  const others = (listeners?.ports ?? exposedPorts).filter(port => port !== route.port)
  if (route.port === 0 || others.length === 0) return undefined
  const spec = tx.get(workload.kind, workload.id)?.spec
  const env = task.spec?.container?.env ?? []
  const isGuess =
    route.fromLabels && spec && portlessRouteIds(labelsOf(spec), env).includes(routeId(route))
  if (!isGuess && !isUnlikelyHttpPort(route.port)) return undefined
  const doubt = isGuess ? 'is a guess' : 'does not usually serve HTTP'
  return {
    part: 'route',
    reason: `port ${route.port} ${doubt}, and the container also has ${portsText(others)}`,
    next: SET_PORT,
  }
}
