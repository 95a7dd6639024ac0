// One node on the map, with a tile for each of its tasks and containers.
import { Container } from 'lucide-preact'
import { useMemo } from 'preact/hooks'
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import { type Node, NodeRole } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { tables, tasksByNode, taskTitle } from '../../live/store.ts'
import { attentionFirst } from '../../model/attention.ts'
import {
  type DisplayState,
  displayStateOf,
  isWanted,
  needsAttention,
  nodeDisplayState,
  taskStatusLabel,
} from '../../model/display-state.ts'
import { isFiltering, type MapFilter, matchesFilter } from '../../model/map-filter.ts'
import { type CurrentUsage, NODE_RESOURCES } from '../../model/node-fullness.ts'
import { NodeBar } from '../../parts/node-bars.tsx'
import { Shape, Status } from '../../parts/shape.tsx'

/** The most tiles that a node shows, with and without names. */
const [NAMED_TILES, BARE_TILES] = [40, 200]
/**
 * The number of trailing characters that are kept when a task name is truncated. The end of the
 * name is what distinguishes one task from another.
 */
const ENDING = 6

interface MapDisplay {
  readonly filter: MapFilter
  readonly hasNames: boolean
}

export function NodeCard({
  node,
  usage,
  filter,
  hasNames,
}: MapDisplay & { readonly node: Node; readonly usage: CurrentUsage | undefined }) {
  const all = tasksByNode.value.get(node.id)
  const [look, text] = nodeDisplayState(node)
  // Most updates change only a few nodes, so skip rendering the others.
  const tiles = useMemo(
    () => <Tiles tasks={(all ?? []).filter(isWanted)} filter={filter} hasNames={hasNames} />,
    [node, all, filter, hasNames],
  )
  const bars = useMemo(
    () => NODE_RESOURCES.map(resource => <NodeBar key={resource} {...{ node, usage, resource }} />),
    [node, usage],
  )
  return (
    <li class={`card node ${look}`}>
      <header>
        <h3>
          <a href={`#/nodes/${node.id}`}>{nodeName(node)}</a>
        </h3>
        {node.role === NodeRole.MANAGER && <span class="badge">manager</span>}
        <Status look={look} text={text} />
      </header>
      {look !== 'lost' && <div class="bars">{bars}</div>}
      {tiles}
    </li>
  )
}

const stateOf = (task: ConsoleTaskRow): DisplayState =>
  displayStateOf(task, tables.node.value.get(task.nodeId))

/** Lists the tasks that match the filter first, and among those the ones that need attention. */
export function Tiles({
  tasks,
  filter,
  hasNames,
}: MapDisplay & { readonly tasks: readonly ConsoleTaskRow[] }) {
  const [first] = tasks
  if (!first) return <p class="soft">Nothing runs here.</p>
  const isMatch = (task: ConsoleTaskRow): boolean =>
    matchesFilter(task, tables.node.value.get(task.nodeId), filter)
  const byName = tasks.toSorted((a, b) => naturalCompare(a.name, b.name))
  const shown = attentionFirst(byName, stateOf)
    .toSorted((a, b) => Number(isMatch(b)) - Number(isMatch(a)))
    .slice(0, hasNames ? NAMED_TILES : BARE_TILES)
  const isSought = (task: ConsoleTaskRow): boolean =>
    isFiltering(filter) ? isMatch(task) : needsAttention(stateOf(task))
  return (
    <ul class="tiles">
      {shown.map(task => (
        <Tile
          key={task.id}
          task={task}
          hasName={hasNames || isSought(task)}
          isDim={!isMatch(task)}
        />
      ))}
      {shown.length < tasks.length && (
        <li class="more">
          <a href={first.nodeId === '' ? '#/services' : `#/nodes/${first.nodeId}`}>
            {tasks.length - shown.length} more
          </a>
        </li>
      )}
    </ul>
  )
}

function Tile({
  task,
  hasName,
  isDim,
}: {
  readonly task: ConsoleTaskRow
  readonly hasName: boolean
  readonly isDim: boolean
}) {
  const look = stateOf(task)
  const name = taskTitle(task)
  const isContainer = task.serviceId === ''
  const description = `${name}: ${isContainer ? 'container, ' : ''}${taskStatusLabel(task, look)}`
  return (
    <li>
      <a
        href={`#/${isContainer ? 'containers' : 'tasks'}/${task.id}`}
        class={isDim ? 'dim' : look}
        title={description}
        aria-label={description}
      >
        <Shape look={look} />
        {hasName && (
          <span class="name">
            <span>{name.slice(0, -ENDING)}</span>
            {name.slice(-ENDING)}
          </span>
        )}
        {hasName && isContainer && <Container />}
      </a>
    </li>
  )
}
