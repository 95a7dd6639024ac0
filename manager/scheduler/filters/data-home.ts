// Locates a task's slot data (see manager/data/slot-data.ts).
import type { Task } from '../../../proto/index.ts'
import { mountedVolumes, preferredPaths } from '../../../services/data/selections.ts'
import { inheritsVolumes, keptVolumesOf } from '../../../services/data/kept-volumes.ts'
import { dataSlotName } from '../../../services/task/task.ts'
import { isPortable } from '../../data/paths/home.ts'
import {
  areKnownEmpty,
  awaitedTargets,
  isDiscarded,
  isDrainedNode,
  mayHaveSlotData,
} from '../../data/slot-data.ts'
import { isOn } from '../../data/volumes/together.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { type Filter, passesAll } from './filter.ts'
import { nodeFilters } from './node-filters.ts'

export interface SlotData {
  readonly kind: 'anonymous' | 'path' | 'volume'
  /** The name of the volume, or the host path. */
  readonly name: string
  /** How messages refer to the data. */
  readonly label: string
  readonly home: SchedulerNodeInfo
}

/**
 * Omits data on nodes that have been removed.
 * @param replicaLimit the task's filter for the number of replicas per node
 */
export function slotDataOf(
  task: Task,
  view: ClusterView,
  replicaLimit: Filter | undefined,
): readonly SlotData[] {
  if (task.awaitsMove !== '' || task.oneOffSource || !mayHaveSlotData(task)) return []
  const { lastNodeId = '' } = task.storage ?? {}
  const found: SlotData[] = []
  const add = (nodeId: string, kind: SlotData['kind'], name: string, label = `${kind} ${name}`) => {
    const home = view.nodes.get(nodeId)
    if (home) found.push({ kind, name, label, home })
  }
  for (const mounted of mountedVolumes(task).filter(({ isRequired }) => !isRequired)) {
    const volume = view.volumes.volume(mounted.name)
    const { nodeIds } = view.volumes.home(task, mounted, volume)
    const home = view.nodes.get(nodeIds.find(id => nodeIds.length === 1 || id === lastNodeId) ?? '')
    if (!home) continue
    // A new replica that cannot share the copy of the others gets its own.
    const isNew =
      lastNodeId === '' && !volume?.copies.some(({ owner }) => owner === dataSlotName(task))
    if (!isNew || !isExcludedBySpec(task, home, replicaLimit))
      add(home.node.id, 'volume', mounted.name)
  }
  for (const path of preferredPaths(task))
    if (!view.paths.copies(path).some(copy => copy.nodeId === lastNodeId && isPortable(copy)))
      add(lastNodeId, 'path', path)
  const kept = keptVolumesOf(view.volumeKeepers.get(task.serviceId), task, task.spec)
  if (kept && inheritsVolumes(task))
    for (const [target, name] of Object.entries(kept.volumes))
      add(kept.nodeId, 'anonymous', name, `the anonymous volume at ${target}`)
  return found
}

/** Returns the slot's anonymous volumes that the task must not start without, on whatever node. */
export function awaitedVolumes(
  task: Task,
  view: ClusterView,
): { readonly nodeId: string; readonly targets: readonly string[] } | undefined {
  if (task.oneOffSource || !inheritsVolumes(task)) return undefined
  const kept = keptVolumesOf(view.volumeKeepers.get(task.serviceId), task, task.spec)
  if (!kept) return undefined
  const node = view.nodes.get(kept.nodeId)?.node
  if (node && (isDiscarded(node, task) || areKnownEmpty(node, Object.values(kept.volumes))))
    return undefined
  const targets = awaitedTargets(task, kept, name => view.volumes.volume(name))
  return targets.length > 0 ? { nodeId: kept.nodeId, targets } : undefined
}

/** Unlike a node that is restarting, paused or full, such a node is not worth waiting for. */
export function isExcludedBySpec(
  task: Task,
  home: SchedulerNodeInfo,
  replicaLimit: Filter | undefined,
): boolean {
  const filters = nodeFilters(task, [home.node.id]).filter(({ name }) => name !== 'ready')
  return !passesAll(filters, home) || replicaLimit?.check(home) !== undefined
}

/**
 * Returns a preferred volume that cannot leave the node, because every other node that the task may
 * use has another replica's copy under the same name.
 */
export function volumeOnAllNodes(
  task: Task,
  view: ClusterView,
  nodeId: string,
): string | undefined {
  return mountedVolumes(task).find(({ name, isRequired }) => {
    const volume = view.volumes.volume(name)
    if (isRequired || !volume || !isOn(volume, nodeId)) return false
    if (!volume.copies.some(copy => copy.nodeId !== nodeId && !copy.unclaimed)) return false
    return [...view.nodes.values()].every(
      info =>
        isOn(volume, info.node.id) ||
        isDrainedNode(info.node) ||
        isExcludedBySpec(task, info, undefined),
    )
  })?.name
}
