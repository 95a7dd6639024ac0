import { type Task, TaskState } from '../../../proto/index.ts'
import { byAge, holdsResources, isDesired, observedState } from '../../../services/task/task.ts'

/** The tasks of one slot, or of one node for a global service. Tasks are ordered oldest first. */
export interface TaskSlot {
  readonly slot: number
  /** The ID of the slot's node. Only set for global services. */
  readonly nodeId: string
  /** Tasks whose desired state precedes REMOVE. Never empty. */
  readonly tasks: readonly Task[]
  /** Tasks with desired state REMOVE that have not stopped yet. */
  readonly leaving: readonly Task[]
}

/**
 * Groups the draft's tasks into slots, ordered by slot number and node ID. Slots that only have
 * tasks marked for removal are omitted.
 */
export function slotsOf(
  draft: { readonly tasks: readonly Task[] },
  global: boolean,
): readonly TaskSlot[] {
  const groups = new Map<string | number, { tasks: Task[]; leaving: Task[] }>()
  for (const task of draft.tasks) {
    const key = global ? task.nodeId : task.slot
    const group = groups.getOrInsertComputed(key, () => ({ tasks: [], leaving: [] }))
    if (task.desiredState < TaskState.REMOVE) group.tasks.push(task)
    else if (!isStopped(task)) group.leaving.push(task)
  }
  return [...groups.values()]
    .filter(group => group.tasks.length > 0)
    .map(({ tasks, leaving }) => {
      tasks.sort(byAge)
      return {
        slot: global ? 0 : (tasks[0]?.slot ?? 0),
        nodeId: global ? (tasks[0]?.nodeId ?? '') : '',
        tasks,
        leaving,
      }
    })
    .sort((a, b) => a.slot - b.slot || (a.nodeId < b.nodeId ? -1 : 1))
}

/** A slot's number, or its node ID for a global service. */
export type SlotKey = number | string

export function keyOf({ slot, nodeId }: TaskSlot): SlotKey {
  return nodeId || slot
}

/** Returns the slot's tasks that should be running, regardless of their observed state. */
export function wanted(slot: TaskSlot): readonly Task[] {
  return slot.tasks.filter(isDesired)
}

export function newest(slot: TaskSlot): Task | undefined {
  return slot.tasks.at(-1)
}

/** Whether the task is in a terminal state, so that its container is no longer running. */
export function isStopped(task: Task): boolean {
  return observedState(task) > TaskState.RUNNING
}

/** Whether the task has a node, has been allowed to start, and has not been told to stop. */
export function mayBeRunning(task: Task): boolean {
  return isDesired(task) && task.desiredState > TaskState.READY && holdsResources(task)
}

export function isRunning(task: Task): boolean {
  return observedState(task) === TaskState.RUNNING
}
