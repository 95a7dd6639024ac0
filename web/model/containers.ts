// Standalone containers and their Docker Compose projects, derived from the task rows.
import type { ConsoleContainerDetails, ConsoleTaskRow } from '../../proto/console.ts'
import { type Node, TaskState } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { type DisplayState, displayStateOf, isWanted, taskStatusLabel } from './display-state.ts'
import { identifies } from '../../services/kinds/id-reference.ts'

export interface ContainerView extends ConsoleContainerDetails {
  readonly name: string
  /** The container's current task. */
  readonly task: ConsoleTaskRow
  readonly look: DisplayState
  /** The state in words, such as `running` or `exited (1)`. */
  readonly text: string
  /** The result of the health check. Empty unless the container is running and has one. */
  readonly health: string
}

export interface ComposeProjectView {
  readonly name: string
  readonly containers: readonly ContainerView[]
  readonly look: DisplayState
  readonly text: string
}

/** Returns one view per container, sorted by name. */
export function containerViews(
  tasks: Iterable<ConsoleTaskRow>,
  nodes: ReadonlyMap<string, Node>,
): readonly ContainerView[] {
  const views = new Map<string, ContainerView>()
  for (const task of tasks) {
    const { standalone } = task
    if (!standalone || task.desired === TaskState.REMOVE) continue
    const other = views.get(standalone.id)?.task
    if (other && !supersedes(task, other)) continue
    const look = displayStateOf(task, nodes.get(task.nodeId))
    const health = task.container === 'running' && look !== 'lost' ? task.health : ''
    const text = stateText(task, look)
    views.set(standalone.id, { ...standalone, name: task.name, task, look, text, health })
  }
  return [...views.values()].toSorted((a, b) => naturalCompare(a.name, b.name))
}

/** While its volume moves, a container has a second task, which takes over when the first stops. */
function supersedes(task: ConsoleTaskRow, other: ConsoleTaskRow): boolean {
  return isWanted(task) === isWanted(other) ? task.order < other.order : isWanted(task)
}

function stateText(task: ConsoleTaskRow, look: DisplayState): string {
  const label = taskStatusLabel(task, look)
  return label === 'exited' ? `exited (${task.exitCode})` : label
}

/** Finds a container by ID, by task ID, by name, or by an unambiguous prefix of its engine ID. */
export function containerByReference(
  views: readonly ContainerView[],
  reference: string,
): ContainerView | undefined {
  const exact =
    views.find(
      ({ id, task }) =>
        [id, task.id].includes(reference) || identifies(reference, task.containerId),
    ) ?? views.find(({ name }) => name === reference)
  const prefixed = views.filter(({ task }) => task.containerId.startsWith(reference))
  return exact ?? (prefixed.length === 1 ? prefixed[0] : undefined)
}

/** The path of a container's page. It uses the name, which is kept when a container is recreated. */
export function containerPath({ name, id }: Pick<ContainerView, 'name' | 'id'>): string {
  const isAmbiguous = /^(?:new|[0-9a-f]{12,}|[0-9a-z]{25})$/i.test(name)
  return `/containers/${isAmbiguous ? id : encodeURIComponent(name)}`
}

export const projectPath = (name: string): string => `/projects/${encodeURIComponent(name)}`

export function composeProjects(views: readonly ContainerView[]): readonly ComposeProjectView[] {
  const groups = new Map<string, ContainerView[]>()
  for (const view of views) if (view.project !== '') addTo(groups, view.project, view)
  return [...groups]
    .map(([name, containers]) => ({ name, containers, ...projectState(containers) }))
    .toSorted((a, b) => naturalCompare(a.name, b.name))
}

function projectState(all: readonly ContainerView[]): Pick<ComposeProjectView, 'look' | 'text'> {
  const troubled = all.filter(({ look }) => look === 'failed' || look === 'lost')
  const [first] = troubled
  if (first)
    return {
      look: first.look,
      text: troubled.map(({ name, text }) => `${name} ${text}`).join(', '),
    }
  const running = all.filter(({ look }) => look === 'running').length
  if (running === 0) return { look: 'off', text: 'stopped' }
  const text = running === all.length ? 'running' : `${running} of ${all.length} running`
  return { look: 'running', text }
}
