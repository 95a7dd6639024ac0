import {
  type Service,
  type Task,
  TaskState,
  type UsageAnswer,
  type UsageQuestion,
  v1,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { isCanarySlot } from '../../../services/release/rollout.ts'
import { observedState } from '../../../services/task/task.ts'
import type { ConnectionComparison } from '../../../services/release/traffic.ts'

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
