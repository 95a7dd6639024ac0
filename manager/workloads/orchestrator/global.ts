import { type Node, TaskState } from '../../../proto/index.ts'
import { namesText } from '../../../services/format/counted.ts'
import { globalPlatformCheck } from '../../../services/service/global.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { hasOldFiles } from '../../../services/task/outdated.ts'
import { isRunnable } from '../../../services/task/task.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import { acceptsTasks, isDrainedFor } from '../../../services/node/node.ts'
import type { PlanDraft } from './draft.ts'
import { isStopped, type TaskSlot, slotsOf } from './slots.ts'
import { openSlot } from './update/slot-revision.ts'

const SKIPPED_NAMES_MAX = 10

/**
 * Creates one task on every node that satisfies the constraints and is not drained. Unlike in
 * Swarm, tasks on a DOWN node are kept, because they cannot run elsewhere and a partitioned node
 * keeps running its containers.
 */
export function coverNodes(draft: PlanDraft): void {
  const slots = new Map(slotsOf(draft, true).map(slot => [slot.nodeId, slot]))
  for (const [nodeId, { tasks }] of slots)
    if (!draft.node(nodeId))
      for (const task of tasks) draft.stop(task, { cause: 'scale', removes: true })
  const busy = new Set(draft.tasks.filter(task => !isStopped(task)).map(task => task.nodeId))
  // The platform does not affect existing slots. Otherwise, an update to an image for the wrong
  // platform would stop all of their tasks simultaneously.
  const supports = globalPlatformCheck(draft.service, draft.situation.nodes.values())
  for (const node of draft.situation.nodes.values()) {
    if (slots.has(node.id) || !belongs(draft, node) || !acceptsTasks(node)) continue
    if (!supports(node)) continue
    const desired = busy.has(node.id) ? TaskState.READY : TaskState.RUNNING
    openSlot(draft, { slot: 0, nodeId: node.id, desired, startAfterMs: 0 })
  }
}

/**
 * Whether a slot's tasks may be restarted or updated now. The node of a global slot must
 * exist, be ACTIVE and match the constraints.
 */
export function isServiceable(draft: PlanDraft, slot: TaskSlot): boolean {
  if (slot.nodeId === '') return true
  const node = draft.node(slot.nodeId)
  return node !== undefined && belongs(draft, node) && acceptsTasks(node)
}

/** Names the nodes that an update had to skip, or returns '' if there are none. */
export function skippedNodesText(draft: PlanDraft): string {
  const live = draft.tasks.filter(task => task.slot === 0 && isRunnable(task))
  const outdated = live
    .filter(task => !acceptsTasks(draft.node(task.nodeId)))
    .filter(task => draft.isDirty(task) || hasOldFiles(task, draft.service))
  const names = new Set(outdated.flatMap(({ nodeId }) => draft.node(nodeId) ?? []).map(nodeName))
  if (names.size === 0) return ''
  const shown = namesText([...names].sort(), SKIPPED_NAMES_MAX)
  return `the previous revision stays on unavailable nodes until they accept tasks again: ${shown}`
}

/** Whether the service's constraints exclude the node of a global slot. */
export function isExcluded(draft: PlanDraft, slot: TaskSlot): boolean {
  const node = draft.node(slot.nodeId)
  return node !== undefined && !nodeMatches(draft.serviceOf(slot), node)
}

function belongs(draft: PlanDraft, node: Node): boolean {
  const service = draft.serviceOf({ slot: 0, nodeId: node.id })
  return !isDrainedFor(node, service.id) && nodeMatches(service, node)
}
