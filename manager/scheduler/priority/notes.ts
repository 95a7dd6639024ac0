// The lines of `skein why` about evictions and about what holds the capacity that a task needs.
// They name other tasks, so they are computed for each caller and are never stored.
import type { Resources, Task } from '../../../proto/index.ts'
import { namesText, pluralize } from '../../../services/format/counted.ts'
import { nodeNameOf } from '../../../services/kinds/object-names.ts'
import { byAge, isDesired, taskName } from '../../../services/task/task.ts'
import { demandOf } from '../../../services/resource/demand.ts'
import { genericAmount } from '../../../services/resource/generic.ts'
import { insufficientResources } from '../../../services/resource/resource.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ClusterView } from '../cluster-view.ts'
import { filtersFor } from '../filters.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { slotKey } from './place.ts'
import { CAPACITY_FILTERS } from './plan.ts'

const NODES_MAX = 3
const TASKS_MAX = 5

/** Whether the caller may view a task. */
export type TaskVisibility = (task: Task) => boolean

/** Describes the evictions that the task has caused or suffered, or that led to its creation. */
export function evictionNotes(tx: ReadTx, task: Task, mayView: TaskVisibility): readonly string[] {
  const notes: string[] = []
  const before = tx
    .tasksOfService(task.serviceId)
    .filter(other => slotKey(other) === slotKey(task) && byAge(other, task) < 0)
    .sort(byAge)
    .findLast(other => other.nodeId !== '')
  const victim = task.eviction ? task : before
  if (victim?.eviction) {
    const evictor = tx.get('task', victim.eviction.forTaskId)
    const name = evictor && mayView(evictor) ? taskName(evictor) : 'a task of higher priority'
    const who = victim === task ? 'this task' : 'the previous task'
    notes.push(`${who} was evicted from ${nodeNameOf(tx, victim.nodeId)} to make room for ${name}`)
  }
  const { nodeId = '', evicted = 0 } = task.claim ?? {}
  if (evicted > 0) {
    const names = tx
      .tasksOnNode(nodeId)
      .filter(other => other.eviction?.forTaskId === task.id && mayView(other))
      .map(taskName)
    const which = names.length === 0 ? '' : `: ${namesText(names, TASKS_MAX)}`
    const count = pluralize(evicted, 'task')
    notes.push(`evicted ${count} of lower priority from ${nodeNameOf(tx, nodeId)}${which}`)
  }
  return notes
}

/** Lists what holds the capacity of the nodes that could otherwise run a pending task. */
export function capacityNotes(
  task: Task,
  view: ClusterView,
  mayView: TaskVisibility,
): readonly string[] {
  const filters = filtersFor(task, view)
  const isOnlyFull = (info: SchedulerNodeInfo): boolean => {
    const failed = filters.filter(filter => filter.check(info) !== undefined)
    return failed.length > 0 && failed.every(({ name }) => CAPACITY_FILTERS.has(name))
  }
  const place = view.places.of(task)
  const own = place && view.nodes.get(place.nodeId)
  const full = [...view.nodes.values()]
    .filter(info => ['', info.node.id].includes(task.nodeId) && isOnlyFull(info))
    .slice(0, NODES_MAX)
  return [
    ...(own ? [`a place is held for this task on ${own.hostname}`] : []),
    ...full.flatMap(info => holdersNote(task, info, view, mayView)),
  ]
}

function holdersNote(
  task: Task,
  info: SchedulerNodeInfo,
  view: ClusterView,
  mayView: TaskVisibility,
): readonly string[] {
  const missing = insufficientResources(demandOf(task.spec), info.available)
  const wantedPorts = boundPorts(task)
  const holders = info.occupants.flatMap(({ task: other, holds, held }) => {
    const ports = boundPorts(other).filter(port => wantedPorts.includes(port))
    const parts = [
      ...missing.flatMap(kind => amountText(held, kind)),
      ...ports.map(p => `port ${p}`),
    ]
    if (!holds || parts.length === 0) return []
    const place = view.places.behind(other)
    if (place)
      parts.push(place.kind === 'claim' ? 'held until it starts' : 'held while it restarts')
    else if (!isDesired(other)) parts.push('stopping')
    return [{ owner: place?.task ?? other, isPlace: place !== undefined, held, parts }]
  })
  const shown = holders
    .filter(({ owner }) => mayView(owner))
    .sort(
      (a, b) => Number(b.isPlace) - Number(a.isPlace) || b.held.memoryBytes - a.held.memoryBytes,
    )
    .map(({ owner, parts }) => `${taskName(owner)} (${parts.join(', ')})`)
  const hidden = holders.length - shown.length
  const texts = [
    ...(shown.length > 0 ? [namesText(shown, TASKS_MAX)] : []),
    ...(hidden > 0 ? [`${pluralize(hidden, 'task')} of other stacks`] : []),
  ]
  return texts.length === 0
    ? []
    : [`capacity on ${info.hostname} is held by ${texts.join(', and by ')}`]
}

/** @param kind see insufficientResources() */
function amountText(
  { nanoCpus, memoryBytes, generic }: Resources,
  kind: string,
): readonly string[] {
  if (kind === 'cpu') return nanoCpus > 0 ? [`${nanoCpus / 1e9} CPU`] : []
  if (kind === 'memory') return memoryBytes > 0 ? [`${Math.floor(memoryBytes / 2 ** 20)} MiB`] : []
  return generic.filter(each => each.kind === kind).map(each => `${genericAmount(each)} ${kind}`)
}
