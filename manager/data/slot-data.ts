// Slot data is what follows a slot to another node: volumes and host paths with preferred locality,
// and kept anonymous volumes. Apart from awaitedTargets(), it is given up if its node is lost.
// @see docs/design/volumes.md#data-that-follows-its-slot
import { make } from '../../proto/codec.ts'
import {
  type DispensableData,
  type Node,
  NodeAvailability,
  type SlotVolumes,
  type Task,
  v1,
  type Volume,
} from '../../proto/index.ts'
import { claimsOfSpec } from '../../services/data/claims.ts'
import { claimedPaths, mountedVolumes, preferredPaths } from '../../services/data/selections.ts'
import { hasExclusiveVolume } from '../../services/data/fencing.ts'
import { inheritsVolumes, isPreferredTarget } from '../../services/data/kept-volumes.ts'
import { isLostNode } from '../../services/node/node.ts'
import { byAge } from '../../services/task/task.ts'
import type { ReadTx } from '../state/store/types.ts'
import { isPortable } from './paths/home.ts'

export function isDrainedNode(node: Node | undefined): boolean {
  return node?.spec?.availability === NodeAvailability.DRAIN
}

type ServiceSlot = Pick<Task, 'serviceId' | 'slot'>

/** Whether the slot starts without its data on this node. */
export function isDataGivenUp(node: Node | undefined, slot: ServiceSlot): boolean {
  return !node || hasUnplannedOutage(node) || (isDrainedNode(node) && isDiscarded(node, slot))
}

/**
 * Returns the targets of the anonymous volumes for which a task waits even if their node is lost.
 * @param volumeOf finds a volume by its name
 */
export function awaitedTargets(
  task: Task,
  { nodeId, volumes, areEmpty }: Pick<SlotVolumes, 'nodeId' | 'volumes' | 'areEmpty'>,
  volumeOf: (name: string) => Volume | undefined,
): readonly string[] {
  // An exclusive volume and a failover policy declare that the task is to run elsewhere.
  const hasLeft = ({ name }: { readonly name: string }): boolean => {
    const { lastMove, copies = [], failover } = volumeOf(name) ?? {}
    if (!failover) return false
    const isHome = copies.some(copy => copy.nodeId === nodeId && !copy.unclaimed)
    return lastMove?.fromNodeId === nodeId && lastMove.error === '' && !isHome
  }
  if (areEmpty || hasExclusiveVolume(task) || mountedVolumes(task).some(hasLeft)) return []
  return Object.keys(volumes).filter(target => !isPreferredTarget(task.spec, target))
}

/** A node that was drained when it went down is expected to return, whatever happens meanwhile. */
function hasUnplannedOutage(node: Node): boolean {
  if (!isLostNode(node)) return false
  const { outageSinceMs, outagePlanned } = node.dispensable ?? {}
  return !(outageSinceMs === node.status?.sinceMs ? outagePlanned : isDrainedNode(node))
}

export function isDiscarded({ dispensable }: Node, { serviceId, slot }: ServiceSlot): boolean {
  return (
    dispensable?.slots.some(each => [serviceId, `${serviceId}.${slot}`].includes(each)) ?? false
  )
}

/** Whether these anonymous volumes were found empty after the node was drained. */
export function areKnownEmpty({ dispensable }: Node, names: readonly string[]): boolean {
  return names.every(name => dispensable?.emptyVolumes.includes(name))
}

/** A change of availability ends the previous drain, even one that is waiting for volume moves. */
export function withAvailability(node: Node, availability: NodeAvailability): Node {
  if (node.spec?.availability === availability) return node
  const { dispensable: _, ...plain } = node
  const changed = { ...plain, spec: node.spec && { ...node.spec, availability }, drain: null }
  if (!isLostNode(node)) return changed
  const outageSinceMs = node.status?.sinceMs ?? 0
  return withDispensable(changed, { outageSinceMs, outagePlanned: !hasUnplannedOutage(node) })
}

export function withDispensable(node: Node, change: Partial<DispensableData>): Node {
  return { ...node, dispensable: make(v1.DispensableData, { ...node.dispensable, ...change }) }
}

export function mayHaveSlotData(task: Task): boolean {
  return task.slot > 0 && (inheritsVolumes(task) || hasPreferredMount(task))
}

/** Returns one of the preferredPaths() whose files exist only on the task's node. */
export function localPreferredPath(tx: ReadTx, task: Task): string | undefined {
  return preferredPaths(task).find(
    path =>
      !tx.get('path', path)?.copies.some(copy => copy.nodeId === task.nodeId && isPortable(copy)),
  )
}

/**
 * Whether a task on the drained node keeps running for as long as this successor is pending. A
 * task with required data stops instead, because only the user moves that data.
 */
export function waitsForSlotData(successor: Task, node: Node): boolean {
  const { leavesData, awaitsNode } = successor.storage ?? {}
  if (isDataGivenUp(node, successor) || leavesData || awaitsNode) return false
  const volumes = mountedVolumes(successor)
  if (volumes.some(({ isRequired }) => isRequired)) return false
  if (volumes.length + preferredPaths(successor).length > 0) return true
  return inheritsVolumes(successor) && claimedPaths(successor).length === 0
}

/** Sets TaskStorage.lastNodeId on a new task. @param tasks the tasks of its service */
export function withLastNode(task: Task, tasks: readonly Task[]): Task {
  if (task.slot === 0 || !hasPreferredMount(task)) return task
  const earlier = tasks.filter(each => each.slot === task.slot && hasPreferredMount(each))
  const lastNodeId =
    earlier.sort(byAge).findLast(({ status }) => status?.runningAtMs)?.nodeId ??
    earlier.at(-1)?.storage?.lastNodeId
  if (!lastNodeId) return task
  return { ...task, storage: make(v1.TaskStorage, { ...task.storage, lastNodeId }) }
}

function hasPreferredMount({ spec }: Task): boolean {
  return claimsOfSpec(spec).some(({ isRequired }) => !isRequired)
}
