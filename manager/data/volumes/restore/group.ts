// What an in-place restore means for the group of the member that uses the volumes.
// @see docs/design/groups.md#restores
import type { Task, Volume } from '../../../../proto/index.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isDesired, taskName } from '../../../../services/task/task.ts'
import { groupObstacle, groupsOfTasks, storedMembers } from '../../../gate/group.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { tasksThatUsed } from '../users.ts'
import { storedWaitText, waitToStore } from '../../../../services/wait/wait.ts'

/**
 * Returns undefined if the users of the volumes may stop, '' while the member that they wait for
 * is making progress, and otherwise why the group cannot spare them. The user is warned of that at
 * the start of a restore, but a restore fails if it only happens later.
 */
export function restoreGroupObstacle(
  tx: ReadTx,
  users: readonly Task[],
  nowMs: number,
): string | undefined {
  const stopping = users.filter(isDesired)
  const wait = groupObstacle(tx, users)
  if (!wait) return undefined
  const text = storedWaitText(waitToStore(wait, nowMs))
  const names = stopping.map(taskName).join(', ')
  return (
    text &&
    `the group cannot spare ${names} for a restore. ${procedure(stopping)}. An update of this member would be ${text}`
  )
}

export function runningPeerWarnings(
  tx: ReadTx,
  volumes: readonly Volume[],
  nodeId: string,
): readonly string[] {
  const users = tasksThatUsed(tx, volumes.map(nameOf), nodeId)
  return groupsOfTasks(tx, users).flatMap(([group, own]) => {
    const isPeer = (task: Task): boolean =>
      !own.some(({ serviceId, slot }) => serviceId === task.serviceId && slot === task.slot)
    if (!storedMembers(tx, group).some(({ task }) => isDesired(task) && isPeer(task))) return []
    return `the other members of group ${group.name} are not stopped; if they replicate, they will overwrite the restored data. ${procedure(own)}`
  })
}

function procedure([task]: readonly Task[]): string {
  const stack = task?.serviceLabels[STACK_LABEL]
  const [stop, start] = stack
    ? [
        `run "skein stack stop ${shellQuote(stack)}"`,
        `run "skein stack start ${shellQuote(stack)}"`,
      ]
    : ['scale the service to 0', 'scale it up again']
  return `To restore the whole group, ${stop}, restore each member's volume, and ${start}`
}
