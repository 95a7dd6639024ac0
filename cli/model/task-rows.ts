import { type Node, type Task, TaskState } from '../../proto/index.ts'
import type { DockerFilters } from '../../services/docker/filters.ts'
import { imageText } from '../../services/format/image.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { crashLoopText } from '../../services/task/crash.ts'
import { shutdownDelayText } from '../../services/task/shutdown.ts'
import {
  isStandalone,
  isTerminal,
  observedState,
  stateName,
  taskName,
} from '../../services/task/task.ts'
import { requireValidValues, matchExact, matchPrefix } from '../filters.ts'
import { ago } from '../output/ago.ts'
import type { ListField } from '../output/list.ts'
import { ellipsis } from '../output/table.ts'
import { newestFirst } from '../wait/view.ts'
import { NodeNameLookup, shortId } from './lookup.ts'
import { taskPortsText } from '../../services/format/ports.ts'
import { capitalize, taskStateText } from '../../services/kinds/enum-names.ts'

export const TASK_FILTERS = ['id', 'name', 'node', 'desired-state'] as const
/**
 * Valid values of the desired-state filter. Docker allows `accepted`, although no task has that
 * desired state.
 */
const DESIRED_STATES = ['ready', 'running', 'accepted', 'complete', 'shutdown', 'remove']
const ERROR_MAX = 30

/**
 * A row in a task listing: the task, plus the column values that depend on other tasks and on
 * nodes.
 */
export interface TaskListRow {
  readonly task: Task
  /** The task name. Older tasks of a slot are indented: ` \_ web.1`. */
  readonly name: string
  readonly node: string
  readonly currentState: string
  readonly error: string
}

/**
 * Builds the rows of `service ps`, sorted by name and then newest first, with older tasks indented.
 * A task on an unresponsive node is shown as lost because its last status may be outdated.
 */
export function taskRows(
  tasks: readonly Task[],
  nodes: readonly Node[],
  filters: DockerFilters,
  nowMs: number,
): readonly TaskListRow[] {
  requireValidValues(filters, 'desired-state', DESIRED_STATES)
  const names = new NodeNameLookup(nodes)
  const byId = new Map(nodes.map(node => [node.id, node]))
  const shown = tasks
    .filter(task => isWanted(task, names, filters))
    .map(task => ({ task, base: displayName(task, names) }))
    .toSorted((a, b) => naturalCompare(a.base, b.base) || newestFirst(a.task, b.task))
  return shown.map(({ task, base }, index) => {
    const isHistory = shown[index - 1]?.base === base
    const lost = isLost(task, names) ? byId.get(task.nodeId) : undefined
    const isUnknown = isLost(task, names)
    const sinceMs = lost?.status?.sinceMs ?? 0
    return {
      task,
      name: isHistory ? ` \\_ ${base}` : base,
      node: names.of(task.nodeId),
      currentState: isUnknown
        ? stateAgo('Lost', sinceMs, nowMs)
        : stateAgo(stateText(task), task.status?.observedAtMs ?? 0, nowMs),
      error:
        crashLoopText(task, tasks, nowMs) ||
        task.status?.error ||
        (isTerminal(observedState(task)) ? '' : shutdownDelayText(task)) ||
        (isUnknown ? `node ${names.of(task.nodeId)} is down` : ''),
    }
  })
}

/** The columns of `service ps`, `node ps` and `stack ps`. */
export function taskFields(noTrunc: boolean): readonly ListField<TaskListRow>[] {
  return [
    { name: 'ID', value: row => shortId(row.task.id, noTrunc) },
    { name: 'Name', value: row => row.name },
    { name: 'Image', value: row => imageText(row.task.spec?.container?.image ?? '', noTrunc) },
    { name: 'Node', value: row => row.node },
    { name: 'DesiredState', value: row => capitalize(stateName(row.task.desiredState)) },
    { name: 'CurrentState', value: row => row.currentState },
    { name: 'Error', value: row => errorText(row.error, noTrunc) },
    { name: 'Ports', value: row => taskPortsText(row.task.status?.ports ?? []) },
  ]
}

function errorText(error: string, noTrunc: boolean): string {
  if (error === '') return ''
  return `"${noTrunc ? error : ellipsis(error.replaceAll('\n', ' '), ERROR_MAX)}"`
}

/**
 * Formats the current state. For a standalone container, the container's state is shown, because
 * its task counts as running for as long as the container exists.
 */
function stateText(task: Task): string {
  const state = observedState(task)
  const ofContainer = !isStandalone(task) ? '' : (task.status?.container?.state ?? '')
  return state === TaskState.RUNNING && ofContainer !== ''
    ? capitalize(ofContainer)
    : taskStateText(state)
}

function stateAgo(state: string, atMs: number, nowMs: number): string {
  const when = ago(atMs, nowMs)
  return when === '' ? state : `${state} ${when.charAt(0).toLowerCase()}${when.slice(1)}`
}

function displayName(task: Task, names: NodeNameLookup): string {
  return task.slot === 0 && !isStandalone(task)
    ? `${task.serviceName}.${names.of(task.nodeId) || shortId(task.id)}`
    : taskName(task)
}

function isLost(task: Task, names: NodeNameLookup): boolean {
  const state = observedState(task)
  return state >= TaskState.ASSIGNED && state <= TaskState.RUNNING && names.isLost(task.nodeId)
}

/**
 * As in Docker, `desired-state=running` matches all tasks that should run, including tasks that are
 * waiting to start.
 */
function isWanted(task: Task, names: NodeNameLookup, filters: DockerFilters): boolean {
  const desired = stateName(task.desiredState)
  const isLive = task.desiredState <= TaskState.COMPLETE
  const desiredOk = filters.any(
    'desired-state',
    state =>
      state.toLowerCase() === desired ||
      (state.toLowerCase() === 'running' && desired === 'ready' && isLive),
  )
  return (
    desiredOk &&
    matchPrefix(filters, 'id', task.id) &&
    matchPrefix(filters, 'name', taskName(task)) &&
    (matchExact(filters, 'node', names.of(task.nodeId)) ||
      matchPrefix(filters, 'node', task.nodeId))
  )
}
