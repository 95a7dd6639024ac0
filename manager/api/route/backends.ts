// Determines which tasks receive a route's requests, and why none does.
import type { RouteProblem, Task } from '../../../proto/index.ts'
import {
  type BrokenPath,
  brokenPathRemedy,
  brokenPathText,
  pathsToTasks,
} from '../../../services/model/broken-paths.ts'
import { isLostNode } from '../../../services/model/node.ts'
import { isDesired, isRunnable, isServing } from '../../../services/model/task.ts'
import { onlyExposedPort, serverPort } from '../../../services/routes/servers.ts'
import type { RoutedWorkload } from '../../nodes/routed-workloads.ts'
import type { ResolvedRoute } from '../../nodes/routes/entries.ts'
import type { ReadTx } from '../../state/store/types.ts'

const PATHS_MAX = 5

export interface RouteBackends {
  readonly port: number
  readonly readyTasks: number
  readonly tasks: number
  /** Set if the proxies have no task to forward to. */
  readonly failure?: { readonly state: string; readonly problem: RouteProblem }
}

export function backendsOf(tx: ReadTx, { workload, peers, route }: ResolvedRoute): RouteBackends {
  if (route.redirectHost !== '') return { port: 0, readyTasks: 0, tasks: 0 }
  const tasks = [workload, ...peers].flatMap(each => tasksOf(tx, each)).filter(isRunnable)
  const running = tasks.filter(
    task => isDesired(task) && isServing(task) && !isLostNode(tx.get('node', task.nodeId)),
  )
  const ports = running.flatMap(
    task =>
      serverPort(route, { routePorts: task.routePorts, exposedPort: onlyExposedPort(task) }) ?? [],
  )
  const counts = {
    port: route.port || (ports[0] ?? 0),
    readyTasks: ports.length,
    tasks: tasks.length,
  }
  if (ports.length > 0) return counts
  const portless = running.find(task => route.port === 0 && task.routePorts.includes(0))
  const failure = portless
    ? { state: 'no port', problem: portProblem(workload, portless) }
    : { state: 'no task', problem: taskProblem(workload, tasks.length) }
  return { ...counts, failure }
}

/** Describes the broken paths that lead to the route's tasks. */
export function pathProblems(
  tx: ReadTx,
  { workload, peers, route }: ResolvedRoute,
  paths: readonly BrokenPath[],
): readonly RouteProblem[] {
  if (paths.length === 0 || route.redirectHost !== '') return []
  const tasks = [workload, ...peers].flatMap(each => tasksOf(tx, each))
  return pathsToTasks(paths, tasks)
    .slice(0, PATHS_MAX)
    .map(path => ({ part: 'network', reason: brokenPathText(path), next: brokenPathRemedy(path) }))
}

function tasksOf(tx: ReadTx, { kind, id }: RoutedWorkload): readonly Task[] {
  if (kind === 'service') return tx.tasksOfService(id)
  const task = tx.get('task', tx.get('container', id)?.taskId ?? '')
  return task ? [task] : []
}

function portProblem({ kind, name }: RoutedWorkload, { status }: Task): RouteProblem {
  const exposed = status?.container?.exposedPorts ?? []
  const found = exposed.length === 0 ? 'no TCP port' : `several ports (${exposed.join(', ')})`
  return {
    part: 'tasks',
    reason: `the route has no port, and ${kind} ${name} exposes ${found}`,
    next: "set the route's port to the one on which the application serves HTTP",
  }
}

function taskProblem({ kind, name }: RoutedWorkload, tasks: number): RouteProblem {
  const effect = 'so requests get status 503'
  if (kind === 'container')
    return {
      part: 'tasks',
      reason: `container ${name} is not running, ${effect}`,
      next: `docker start ${name}`,
    }
  const cause = tasks === 0 ? `service ${name} has no tasks` : `no task of service ${name} is ready`
  return { part: 'tasks', reason: `${cause}, ${effect}`, next: `skein why ${name}` }
}
