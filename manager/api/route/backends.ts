// Determines which tasks receive a route's requests, and why none does.
import type { RouteEntry, RouteProblem, Task } from '../../../proto/index.ts'
import {
  type BrokenPath,
  brokenPathRemedy,
  brokenPathText,
  pathsToTasks,
} from '../../../services/net/broken-paths.ts'
import { isLostNode, nodeReference } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isFallbackTask } from '../../../services/task/withdrawal.ts'
import { isDesired, isRunnable, isServing } from '../../../services/task/task.ts'
import { awaitsPorts, portsText } from '../../../services/task/listening.ts'
import { onlyExposedPort } from '../../../services/routes/servers.ts'
import type { RoutedWorkload } from '../../routes/claims.ts'
import type { ResolvedRoute } from '../../routes/entries.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackOf } from '../../workloads/stack/model/labels.ts'
import { closedPortProblem, doubtfulPortProblem, portOfTask, SET_PORT } from './ports.ts'
import { checkpointInRollback } from '../../../services/data/checkpoint.ts'

const PATHS_MAX = 5

type Workload = Pick<RoutedWorkload, 'kind' | 'id' | 'name'>

export interface RouteBackends {
  readonly port: number
  readonly readyTasks: number
  readonly tasks: number
  readonly warnings?: readonly RouteProblem[]
  /** Set if the proxies have no task to forward to. */
  readonly failure?: { readonly state: string; readonly problem: RouteProblem }
}

export function backendsOf(tx: ReadTx, resolved: ResolvedRoute): RouteBackends {
  const { workload, peers, route } = resolved
  if (route.redirectHost !== '') return { port: 0, readyTasks: 0, tasks: 0 }
  const all = [workload, ...peers].flatMap(each => tasksOf(tx, each))
  const tasks = all.filter(isRunnable)
  const running = tasks.filter(task => isUp(tx, task))
  const ports = running.flatMap(task => portOfTask(route, task) ?? [])
  const ready = running.filter(task => portOfTask(route, task) && !closedPortProblem(route, task))
  // A starting task has an error once its port has been closed for unusually long.
  const late = tasks.filter(task => awaitsPorts(task) && task.status?.error)
  const [closed] = [...running, ...late].flatMap(
    task => closedPortProblem(route, task, tx.get('node', task.nodeId)) ?? [],
  )
  const counts = {
    port: route.port || (ports[0] ?? 0),
    readyTasks: ready.length,
    tasks: tasks.length,
  }
  if (ready[0]) {
    const warnings = [closed, doubtfulPortProblem(tx, resolved, ready[0])]
    return { ...counts, warnings: warnings.flatMap(each => each ?? []) }
  }
  const stopped = stoppedFailure(tx, [workload, ...peers])
  if (stopped) return { ...counts, failure: stopped }
  if (closed) return { ...counts, failure: { state: 'not listening', problem: closed } }
  const portless = running.find(task => route.port === 0 && task.routePorts.includes(0))
  const failure = portless
    ? { state: 'no port', problem: portProblem(workload, portless) }
    : (lostNodeFailure(tx, workload, all) ?? {
        state: 'no task',
        problem: taskProblem(workload, tasks.length),
      })
  return { ...counts, failure }
}

/**
 * Returns why the proxies cannot ask the route's auth service. The caller may have no access to
 * that service's stack, so this reveals neither its ports nor its nodes.
 */
export function authFailure(
  tx: ReadTx,
  { route, authOwnerId: id }: RouteEntry,
): RouteBackends['failure'] {
  if (!route?.forwardAuth || id === '') return undefined
  const { service, port, path } = route.forwardAuth
  const kind = tx.get('service', id) ? 'service' : 'container'
  const workload: Workload = {
    kind,
    id,
    name: tx.get(kind, id)?.spec?.annotations?.name ?? service,
  }
  const all = tasksOf(tx, workload)
  const running = all.filter(task => isUp(tx, task))
  if (running.some(task => port || onlyExposedPort(task))) return undefined
  const subject = `${kind} ${workload.name}`
  const failure = (state: string, cause: string, next: string): RouteBackends['failure'] => ({
    state,
    problem: { part: 'tasks', reason: `forward authentication: ${cause}`, next },
  })
  if (running.length > 0)
    return failure(
      'no port',
      `no port is set, and ${subject} exposes none or several, so requests get status 503`,
      `add the auth service's port to the route, as in forward_auth=${service}:PORT${path}`,
    )
  if (lostNodeFailure(tx, workload, all)?.state === 'unknown')
    return failure('unknown', `${subject} is on an unreachable node`, `skein why ${workload.name}`)
  const { reason, next } = taskProblem(workload, all.filter(isRunnable).length)
  return failure('no task', reason, next)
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

function stoppedFailure(tx: ReadTx, workloads: readonly Workload[]): RouteBackends['failure'] {
  const services = workloads.map(({ id }) => tx.get('service', id))
  if (!services[0] || !services.every(service => service?.stopped)) return undefined
  const stack = stackOf(services[0]) ?? services[0].owner
  const [state, next] = checkpointInRollback(tx.byName('stack', stack)[0])
    ? ['being rolled back with its data', 'skein status']
    : ['stopped', `skein stack start ${stack}`]
  const reason = `stack ${stack} is ${state}, so requests get status 503`
  return { state: 'stopped', problem: { part: 'tasks', reason, next } }
}

function isUp(tx: ReadTx, task: Task): boolean {
  return isDesired(task) && isServing(task) && !isLostNode(tx.get('node', task.nodeId))
}

function tasksOf(tx: ReadTx, { kind, id }: Workload): readonly Task[] {
  if (kind === 'service') return tx.tasksOfService(id)
  const task = tx.get('task', tx.get('container', id)?.taskId ?? '')
  return task ? [task] : []
}

function portProblem({ kind, name }: RoutedWorkload, { status }: Task): RouteProblem {
  const exposed = status?.container?.exposedPorts ?? []
  const listeners = status?.container?.listeners
  const open = listeners ? `; it listens on ${portsText(listeners.ports)}` : ''
  const found = exposed.length === 0 ? 'no TCP port' : `several ports (${exposed.join(', ')})`
  return {
    part: 'tasks',
    reason: `the route has no port, and ${kind} ${name} exposes ${found}${open}`,
    next: SET_PORT,
  }
}

/** A DOWN node may have lost only its daemon, so the proxies keep trying the tasks that ran there. */
function lostNodeFailure(
  tx: ReadTx,
  { kind }: Workload,
  tasks: readonly Task[],
): RouteBackends['failure'] {
  const lost = tasks.flatMap(task => {
    const node = tx.get('node', task.nodeId)
    return node && isLostNode(node) ? { task, node } : []
  })
  const tried = lost.find(
    ({ task }) => (isDesired(task) && isServing(task)) || isFallbackTask(task),
  )
  // `docker start` is no remedy for a stopped container until its node returns.
  const found =
    tried ?? (kind === 'container' && lost.length === tasks.length ? lost[0] : undefined)
  if (!found) return undefined
  const { task, node } = found
  const effect = tried
    ? 'it was last seen running, and may still serve requests'
    : 'it was not running when last seen, so requests get status 503'
  return {
    state: tried ? 'unknown' : 'no task',
    problem: {
      part: 'tasks',
      reason: `the state of ${kind} ${task.serviceName} is unknown because node ${nodeName(node)} is unreachable; ${effect}`,
      next: `skein node inspect --pretty ${nodeReference(node, tx.list('node'))}`,
    },
  }
}

function taskProblem({ kind, name }: Workload, tasks: number): RouteProblem {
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
