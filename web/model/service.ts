// The view model of a service: its running and desired task counts, and its current status.
import type { ConsoleServiceRow, ConsoleTaskRow } from '../../proto/console.ts'
import {
  type Node,
  type Problem,
  RolloutPhase,
  RolloutVerdict,
  TaskState,
} from '../../proto/index.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { projectOfService } from '../../services/project/compose-project.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { isRolloutHeld } from '../../services/release/rollout.ts'
import { isRollback, isUpdating } from '../../services/release/update.ts'
import type { ProblemCode } from '../../services/status/problem.ts'
import { countReplicaRows, isUnreachable, type NodesById } from '../../services/status/replicas.ts'
import { isWanted, displayStateOf, type DisplayState } from './display-state.ts'
import { problemLook } from './problems.ts'

export interface ServiceView {
  readonly service: ConsoleServiceRow
  readonly id: string
  readonly name: string
  /** The stack name. Empty if the service is not in a stack. */
  readonly stack: string
  readonly mode: 'replicated' | 'global' | 'job'
  /** The active tasks, sorted by slot or node. Includes outdated tasks until they are stopped. */
  readonly tasks: readonly ConsoleTaskRow[]
  readonly running: number
  /** The desired number of tasks. */
  readonly wanted: number
  /** The most severe current state. */
  readonly look: DisplayState
  /** A short status for lists. */
  readonly text: string
  /** The status with its reason. */
  readonly detail: string
}

export function serviceView(
  service: ConsoleServiceRow,
  all: readonly ConsoleTaskRow[],
  nodes: ReadonlyMap<string, Node>,
  problems: readonly Problem[] = [],
): ServiceView {
  const { spec } = service
  const mode =
    spec?.mode === 'global' ? 'global' : spec?.mode?.endsWith('Job') ? 'job' : 'replicated'
  const own = mode === 'job' ? all.filter(task => task.iteration === iterationOf(service)) : all
  const tasks = own
    .filter(isWanted)
    .toSorted((a, b) => naturalCompare(a.name, b.name) || b.order - a.order)
  const replicas = countReplicaRows(service, all, nodes)
  const running = mode === 'job' ? replicas.completed : replicas.running
  const wanted = mode === 'job' ? replicas.completions : replicas.desired
  const looks = tasks.map(task => displayStateOf(task, nodes.get(task.nodeId)))
  return {
    service,
    id: service.id,
    name: displayName(service),
    stack: projectOfService(service),
    mode,
    tasks,
    running,
    wanted,
    ...((service.stopped ? stoppedSummary(all, nodes) : problems.flatMap(problemSummary)[0]) ??
      summarizeService({ service, mode, tasks, running, wanted }, looks)),
  }
}

const iterationOf = (service: ConsoleServiceRow): number => service.jobStatus?.iteration ?? 0

type StatusSummary = Pick<ServiceView, 'look' | 'text' | 'detail'>

const statusSummary = (look: DisplayState, text: string, reason = ''): StatusSummary => ({
  look,
  text,
  detail: reason === '' ? text : `${text}: ${reason}`,
})

function stoppedSummary(all: readonly ConsoleTaskRow[], nodes: NodesById): StatusSummary {
  const isLeft = ({ state, nodeId }: ConsoleTaskRow): boolean =>
    state <= TaskState.RUNNING && !isUnreachable(nodes.get(nodeId))
  return all.some(isLeft) ? statusSummary('stopping', 'stopping') : statusSummary('off', 'stopped')
}

/** Problems that do not keep the service from running have no label, and are not its status. */
function problemSummary(problem: Problem): readonly StatusSummary[] {
  const { tasks = 0, failures = 0 } = problem.fields ?? {}
  const labels: Partial<Record<ProblemCode, string>> = {
    blocked: 'stuck',
    'rollout-stopped': 'not started',
    'crash-loop': `failed ${failures} times in a row`,
    'job-failed': 'last run failed',
    'update-paused': 'update paused',
    'update-failing': 'update failing',
    'update-waiting': 'update waiting',
    'update-rolled-back': 'rolled back',
    'tasks-starting': `${tasks} not ready`,
    'tasks-pending': `${tasks} pending`,
    unhealthy: `${tasks} unhealthy`,
    'replicas-missing': `${tasks} missing`,
  }
  const text = labels[problem.code as ProblemCode]
  if (text === undefined) return []
  // These messages include the cause and the revision that serves.
  const isComplete = problem.code === 'update-paused' || problem.code === 'update-failing'
  const reason = !isComplete && problem.output.at(-1)
  const detail = reason ? `${text}: ${reason}` : problem.message
  return [{ look: problemLook(problem), text, detail }]
}

/** Describes the progress of a service for which no problem is listed. */
function summarizeService(
  view: Pick<ServiceView, 'service' | 'mode' | 'tasks' | 'running' | 'wanted'>,
  looks: readonly DisplayState[],
): StatusSummary {
  const { service, tasks, running, wanted } = view
  const { rollout, runs, waitsFor } = service
  const of = (look: DisplayState): number => looks.filter(each => each === look).length
  if (rollout && isRolloutHeld(service))
    return statusSummary(
      'starting',
      HELD[rollout.phase] ?? 'new revision',
      waitsFor || rollout.message,
    )
  if (isUpdating(service)) {
    const fresh = tasks.filter(
      (task, at) => looks[at] === 'running' && task.fingerprint === service.fingerprint,
    )
    const verb = isRollback(service) ? 'rolling back' : 'updating'
    return statusSummary('starting', `${verb}, ${fresh.length} of ${wanted} done`, waitsFor)
  }
  if (of('waiting') > 0) return statusSummary('starting', `${of('waiting')} pending`)
  if (of('failed') > 0) return statusSummary('starting', `${of('failed')} restarting`)
  if (of('starting') > 0) return statusSummary('starting', `${of('starting')} starting`)
  if (view.mode === 'job')
    return service.spec?.schedule && !runs?.current && !runs?.ended.length
      ? statusSummary('off', 'not run yet')
      : statusSummary(running >= wanted ? 'done' : 'running', `${running} of ${wanted} finished`)
  if (of('lost') > 0 && running < wanted)
    return statusSummary('lost', `${of('lost')} on an unreachable node`)
  if (wanted === 0) return statusSummary('off', 'scaled to 0')
  if (running < wanted) return statusSummary('starting', `${wanted - running} missing`)
  if (rollout?.verdict === RolloutVerdict.ROLLOUT_REVERTED)
    return statusSummary('running', 'last update rolled back')
  if (isRollback(service))
    return statusSummary('running', 'rolled back', service.updateStatus?.message)
  return statusSummary('running', 'running')
}

/** Status labels for the rollout phases that precede task replacement. */
const HELD: Readonly<Record<number, string>> = {
  [RolloutPhase.ROLLOUT_WAITING]: 'waiting for dependencies',
  [RolloutPhase.ROLLOUT_BEFORE]: 'running the pre-update hook',
  [RolloutPhase.ROLLOUT_CANARY]: 'running a canary',
}
