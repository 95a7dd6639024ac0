// What the judge is told about a release. A caller leaves out whatever it does not watch.
import type { Node, ResponseCounts, Service, Task } from '../../proto/index.ts'
import { hasCrashed } from '../task/crash.ts'
import { abandonedTask } from '../task/restart.ts'
import { byAge, taskLabel, taskName } from '../task/task.ts'
import type { PlacementCause } from './cause.ts'
import type { ConnectionComparison } from './traffic.ts'

export interface ReleaseEvidence {
  readonly slots: readonly SlotEvidence[]
  /** Whether the task has failed for a cause outside the release. */
  readonly isExcused?: ((task: Task) => boolean) | undefined
  readonly update?: UpdateEvidence
  /** The responses of canary tasks and of the others. */
  readonly responses?: ResponseCounts | undefined
  readonly connections?: ConnectionComparison | undefined
  /** A wait for a node that does not concern one slot alone. */
  readonly unplaced?: PlacementWait | undefined
}

export interface SlotEvidence {
  /** The name for messages, if it differs from that of the slot's tasks. */
  readonly name?: string
  /** Oldest first. */
  readonly crashes?: readonly Task[]
  /** The managers' count of consecutive crashes. It can exceed what the task history retains. */
  readonly crashCount?: number
  /** The exits with code 0 soon after starting, oldest first. */
  readonly earlyExits?: readonly Task[]
  /** True if the slot's service has been updated, and has therefore had another revision. */
  readonly isUpdated?: boolean
  /** True for a migration, which has failed only once it is no longer retried. */
  readonly isMigration?: boolean
  /** The slot's last task, if nothing will replace it. */
  readonly abandoned?: Task | undefined
  /** A task that is left running although it has not become healthy in time. */
  readonly healthOverdue?: Task | undefined
  readonly unplaced?: PlacementWait | undefined
}

/** What only a rolling update has. */
export interface UpdateEvidence {
  /** The share of slots that may fail. */
  readonly maxFailureRatio: number
  /** The number of slots that the update has changed or has yet to change. */
  readonly affectedSlots: number
  /** The number of slots that have had a task of the new revision. */
  readonly updatedSlots: number
  /** The slots' first new tasks that ended within the monitoring period, or are stuck starting. */
  readonly failedStarts: readonly Task[]
  /** The service of the same group on which the release has failed. */
  readonly failedPeer?: string | undefined
  /** The result of failingResponses(), which the watch loop has stored. */
  readonly failingResponses?: ResponseCounts | undefined
}

export interface PlacementWait {
  readonly waitedMs: number
  readonly cause: PlacementCause
}

/** The tasks of one slot, oldest first. Never empty. */
export type SlotHistory = readonly Task[]

export function slotHistories(tasks: readonly Task[]): readonly SlotHistory[] {
  return [...Map.groupBy(tasks.toSorted(byAge), taskName).values()]
}

/** Returns the slot's name, all of its crashes, and whether it is restarted. */
export function slotEvidence(
  service: Service,
  slot: SlotHistory,
  nodes: ReadonlyMap<string, Node>,
): SlotEvidence & { readonly name: string; readonly crashes: readonly Task[] } {
  const newest = slot.at(-1) as Task
  return {
    name: taskLabel(newest, nodes.get(newest.nodeId)),
    crashes: slot.filter(hasCrashed),
    abandoned: abandonedTask(service, slot, nodes),
  }
}
