// Links each problem to the one that explains it. A linked problem's message is not displayed, so
// the links follow stored relations, and never a coincidence in time.
import { RolloutCode, type RouteStatus, ServiceResult } from '../../proto/index.ts'
import { byId } from '../../runtime/collections.ts'
import { equal } from '../../runtime/equal.ts'
import { hasCrashed } from '../task/crash.ts'
import { byAge, isDesired } from '../task/task.ts'
import { problemKey } from './lines.ts'
import type { Problem, ProblemCode, StatusState } from './problem.ts'

const LOST: readonly ProblemCode[] = ['node-down', 'node-unresponsive']
export const NOT_RUNNING: readonly ProblemCode[] = [
  'blocked',
  'rollout-stopped',
  'crash-loop',
  'job-failed',
  'update-paused',
  'update-failing',
  'update-waiting',
  'tasks-starting',
  'tasks-pending',
  'unhealthy',
  'replicas-missing',
]

/** The objects whose problems would explain a problem, and the codes that would. */
type Suspects = readonly [ids: readonly string[], codes: readonly ProblemCode[]]

/** @param problems those that the caller may view */
export function linkCauses(
  state: StatusState,
  problems: readonly Problem[],
  routes: readonly RouteStatus[],
): readonly Problem[] {
  const byKey = new Map(problems.map(each => [problemKey(each), each]))
  const alike = Map.groupBy(problems, sharedCause)
  const routesById = byId(routes)
  return problems.map(problem => {
    const [ids = [], codes = []] = suspectsOf(state, problem, routesById.get(problem.id)) ?? []
    const found = ids.flatMap(id =>
      codes.flatMap(code => byKey.get(problemKey({ code, id })) ?? []),
    )
    const cause = found[0] ?? alike.get(sharedCause(problem))?.[0] ?? problem
    return cause === problem ? problem : { ...problem, cause: problemKey(cause) }
  })
}

/** Returns the same string for the problems of a stack that report the same cause. */
export function sharedCause(problem: Problem): string {
  const { stack, code, message, output } = problem
  const hasCause = output.length > 0 || code === 'content-copies-missing'
  return stack && hasCause ? JSON.stringify([stack, code, message, output]) : problemKey(problem)
}

function suspectsOf(
  state: StatusState,
  { code, id, name }: Problem,
  route?: RouteStatus,
): Suspects | undefined {
  const serviceIds = (names: readonly string[]): readonly string[] =>
    names.flatMap(each => state.byName('service', each)).map(each => each.id)
  const { rollout } = state.get('service', id) ?? {}
  const isWaiting =
    code === 'update-waiting' ||
    (code === 'replicas-missing' && state.tasksOfService(id).length === 0)
  if (isWaiting && rollout?.open && rollout.reason?.code === RolloutCode.DEPENDENCIES_UNMET)
    return [serviceIds(rollout.reason.unmet.map(each => each.service)), NOT_RUNNING]
  switch (code) {
    case 'route-failing':
      return route?.readyTasks === 0 && ['no task', 'unknown'].includes(route.state)
        ? [[route.ownerId], NOT_RUNNING]
        : undefined
    case 'tasks-pending':
    case 'replicas-missing':
      return [[formerNode(state, id, code === 'tasks-pending')], LOST]
    case 'backup-overdue':
    case 'backup-failed': {
      const { copies = [] } = state.get('volume', id) ?? {}
      const nodeIds = [...new Set(copies.map(({ nodeId }) => nodeId))]
      return nodeIds.length === 1 ? [nodeIds, LOST] : undefined
    }
    case 'git-deploy-failed': {
      const number = state.get('link', id)?.attempt?.revision
      const revision = state.get('revision', `${state.byName('stack', name)[0]?.id}.${number}`)
      const failed = revision?.outcome?.services.filter(
        each => each.result === ServiceResult.SERVICE_FAILED,
      )
      return [serviceIds(failed?.map(each => each.name) ?? []), NOT_RUNNING]
    }
    default:
      return undefined
  }
}

/** Returns the one node on which all of a service's slots, or all pending ones, last ran, or ''. */
function formerNode(state: StatusState, serviceId: string, isPending: boolean): string {
  const tasks = state.tasksOfService(serviceId).toSorted(byAge)
  const slots = [...Map.groupBy(tasks, task => task.slot || task.nodeId).values()]
  const nodeIds = slots
    .filter(slot => !isPending || slot.some(task => isDesired(task) && task.nodeId === ''))
    .map(slot => {
      const former = slot.findLast(task => task.nodeId !== '')
      // A task that has crashed, or a changed spec, is a cause of its own.
      return former && !hasCrashed(former) && equal(former.spec, slot.at(-1)?.spec)
        ? former.nodeId
        : ''
    })
  return new Set(nodeIds).size === 1 ? (nodeIds[0] ?? '') : ''
}
