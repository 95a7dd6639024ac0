import {
  type CanaryCounts,
  type Service,
  type Task,
  TaskState,
  type UsageAnswer,
  type UsageQuestion,
  v1,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { isCanarySlot } from '../../../services/model/rollout.ts'
import { observedState } from '../../../services/model/task.ts'

/** The accepted and reset TCP connections of the canary tasks, and those of the other tasks. */
export type ConnectionComparison = Omit<CanaryCounts, 'tasks' | 'others' | 'responses'>

/** Fewer connection resets than this are treated as noise. */
const RESETS_MIN = 10
/** A canary fails if its reset rate exceeds twice that of the other tasks by this margin. */
const MARGIN = 0.05
/** How many of the old tasks are queried. A larger sample would not change the measured rate. */
const OTHERS_MAX = 50

/** Nodes that do not respond are left out. */
export async function compareConnections(
  { rollout }: Service,
  tasks: readonly Task[],
  query: (nodeId: string, request: UsageQuestion) => Promise<UsageAnswer>,
): Promise<ConnectionComparison> {
  const running = tasks.filter(task => observedState(task) === TaskState.RUNNING)
  const canary = new Set(
    running.filter(task => isCanarySlot(rollout, task.slot)).map(({ id }) => id),
  )
  const others = running.filter(({ id }) => !canary.has(id)).slice(0, OTHERS_MAX)
  const sampled = [...running.filter(({ id }) => canary.has(id)), ...others]
  const nodeIds = [...new Set(sampled.map(({ nodeId }) => nodeId))]
  const responses = await Promise.all(
    nodeIds.map(async nodeId => {
      const taskIds = sampled.filter(task => task.nodeId === nodeId).map(({ id }) => id)
      const response = await query(nodeId, make(v1.UsageQuestion, { taskIds })).catch(
        () => undefined,
      )
      return response?.usages ?? []
    }),
  )
  const sum = (isCanary: boolean, counter: 'accepted' | 'reset'): number =>
    responses
      .flat()
      .filter(({ taskId }) => canary.has(taskId) === isCanary)
      .reduce((total, usage) => total + usage[counter], 0)
  return {
    accepted: sum(true, 'accepted'),
    reset: sum(true, 'reset'),
    othersAccepted: sum(false, 'accepted'),
    othersReset: sum(false, 'reset'),
  }
}

/** Whether the canary refuses or resets a much larger share of connections than the old tasks. */
export function hasHigherFailureRate({
  accepted,
  reset,
  othersAccepted,
  othersReset,
}: ConnectionComparison): boolean {
  if (reset < RESETS_MIN || othersAccepted + othersReset === 0) return false
  return reset / (accepted + reset) > (2 * othersReset) / (othersAccepted + othersReset) + MARGIN
}
