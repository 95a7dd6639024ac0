// Adds to a drain's plan the members that their group cannot spare.
import { type DrainStep, type Task, TaskState } from '../../../proto/index.ts'
import { groupObstacle } from '../../gate/group.ts'
import { statusIn } from '../../state/task-status.ts'
import type { DrainDryRun } from './dry-run.ts'
import { waitText } from '../../../services/model/wait.ts'

/** @param steps in the order of their slots. A member that stays down holds up the later ones. */
export function withGroupWaits(
  { tx, nowMs }: DrainDryRun,
  steps: readonly DrainStep[],
): readonly DrainStep[] {
  const down = new Set<string>()
  const destinations = new Map(steps.map(step => [step.taskId, step.toNodeId]))
  const latest = (task: Task): Task =>
    down.has(task.id)
      ? { ...task, status: statusIn(task, TaskState.SHUTDOWN, '', nowMs) }
      : { ...task, nodeId: destinations.get(task.id) || task.nodeId }
  return steps.map(step => {
    const task = tx.get('task', step.taskId)
    if (task && step.action === 'stop-then-move') {
      const wait = groupObstacle(tx, [task])
      return wait ? { ...step, text: `${step.text}, after ${waitText(wait)}` } : step
    }
    if (!task || step.action !== 'stop') return step
    const wait = groupObstacle(tx, [task], { latest, staysDown: true })
    if (wait)
      return {
        ...step,
        action: 'stay',
        blocked: true,
        text: `keeps running here, ${waitText(wait)}`,
      }
    down.add(task.id)
    return step
  })
}
