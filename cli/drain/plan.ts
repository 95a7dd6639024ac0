// Determines the progress of each task on a node that is being drained.
import type { Task } from '../../proto/index.ts'
import { isDesired } from '../../services/task/task.ts'
import { newestFirst } from '../wait/view.ts'
import { isDataOnItsWay } from '../../services/node/drain.ts'
import { waitText } from '../../services/wait/wait.ts'
import { stopWait } from '../../services/wait/stored.ts'

/**
 * Returns the replacement task: the newest task in the same slot that is supposed to run on another
 * node.
 */
export function successorOf(task: Task, siblings: readonly Task[]): Task | undefined {
  return siblings
    .filter(
      other =>
        other.serviceId === task.serviceId &&
        other.slot === task.slot &&
        other.id !== task.id &&
        other.nodeId !== task.nodeId &&
        isDesired(other),
    )
    .toSorted(newestFirst)[0]
}

/**
 * Returns the reason why a task cannot leave the node yet, or an empty string if the task just
 * needs time to stop.
 */
export function blockingReason(task: Task, siblings: readonly Task[]): string {
  if (!isDesired(task)) return ''
  const successor = task.nodeId === '' ? task : successorOf(task, siblings)
  if (successor && isDataOnItsWay(successor)) return ''
  const wait = stopWait(task)
  return wait ? waitText(wait) : (successor?.status?.error ?? '')
}
