import { type Node, NodeAvailability, type Task, TaskState } from '../../../proto/index.ts'
import { namesText } from '../../../services/format/counted.ts'
import { globalPlatformCheck } from '../../../services/model/global.ts'
import { nodeName } from '../../../services/model/object-names.ts'
import { hasOldFiles } from '../../../services/model/outdated.ts'
import { isRunnable, observedState } from '../../../services/model/task.ts'
import { meetsOwnConstraints, nodeMatches } from '../../../services/model/task-constraints.ts'
import { acceptsTasks } from '../../../services/model/node.ts'
import { type PlanDraft, onDrainedNode } from './draft.ts'
import { isRunning, isStopped, type TaskSlot, slotsOf, wanted } from './slots.ts'

const SKIPPED_NAMES_MAX = 10

/**
 * Creates one task on every node that satisfies the constraints and is not drained. Unlike in
 * Swarm, tasks on a DOWN node are kept, because they cannot run elsewhere and a partitioned node
 * keeps running its containers.
 */
export function reconcileGlobal(draft: PlanDraft): void {
  const slots = new Map(slotsOf(draft, true).map(slot => [slot.nodeId, slot]))
  for (const [nodeId, slot] of slots) {
    const node = draft.node(nodeId)
    if (node && belongs(draft, node)) continue
    const desired = node ? TaskState.SHUTDOWN : TaskState.REMOVE
    for (const task of node ? wanted(slot).filter(isUnfinished) : slot.tasks)
      if (!node || !awaitsUpdate(draft, task, node)) draft.end(task, desired)
  }
  const busy = new Set(draft.tasks.filter(task => !isStopped(task)).map(task => task.nodeId))
  // The platform does not affect existing slots. Otherwise, an update to an image for the wrong
  // platform would stop all of their tasks simultaneously.
  const supports = globalPlatformCheck(draft.service, draft.situation.nodes.values())
  for (const node of draft.situation.nodes.values()) {
    if (slots.has(node.id) || !belongs(draft, node) || !acceptsTasks(node)) continue
    if (!supports(node)) continue
    const desired = busy.has(node.id) ? TaskState.READY : TaskState.RUNNING
    draft.create({ slot: 0, nodeId: node.id, desired, startAfterMs: 0 })
  }
}

/**
 * Whether a slot's tasks may be restarted or updated now. This requires that the slot's node
 * exists, is ACTIVE and matches the constraints.
 */
export function isServiceable(draft: PlanDraft, slot: TaskSlot): boolean {
  const node = draft.node(slot.nodeId)
  return node !== undefined && belongs(draft, node) && acceptsTasks(node)
}

/** Names the nodes that an update had to skip, or returns '' if there are none. */
export function skippedNodesText(draft: PlanDraft): string {
  const outdated = draft.tasks
    .filter(task => task.slot === 0 && isRunnable(task))
    .filter(task => draft.isDirty(task) || hasOldFiles(task, draft.service))
  const names = new Set(outdated.flatMap(({ nodeId }) => draft.node(nodeId) ?? []).map(nodeName))
  if (names.size === 0) return ''
  const shown = namesText([...names].sort(), SKIPPED_NAMES_MAX)
  return `the previous version stays on unavailable nodes until they accept tasks again: ${shown}`
}

/** Returns false for a completed job task, which is left alone even if its node changes. */
function isUnfinished(task: Task): boolean {
  return task.desiredState !== TaskState.COMPLETE || observedState(task) !== TaskState.COMPLETE
}

/** Whether only a newer revision excludes a running task's node. See update-excluded.ts. */
function awaitsUpdate(draft: PlanDraft, task: Task, node: Node): boolean {
  return (
    isRunning(task) && !onDrainedNode(draft, task) && meetsOwnConstraints(task, draft.service, node)
  )
}

function belongs(draft: PlanDraft, node: Node): boolean {
  return node.spec?.availability !== NodeAvailability.DRAIN && nodeMatches(draft.service, node)
}
