// Recognizes the volumes of stopped stacks, which have no writer and no task that waits for them.
import type { Volume } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isRunningAsDesired } from '../../../../services/task/task.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { waitingRequests } from './requests.ts'
import { tasksThatUsed, volumeUses } from '../users.ts'

/** Whether the volume is mounted by stopped services and by nothing else. */
export function hasOnlyStoppedUsers(tx: ReadTx, volume: Volume): boolean {
  const use = volumeUses(tx).get(nameOf(volume))
  if (!use || use.containers.size + use.tasks.size > 0) return false
  return [...use.services].every(name => tx.byName('service', name)[0]?.stopped)
}

/** Whether a scheduled backup waits for its stack to start, because it needs a running container. */
export function awaitsStackStart(tx: ReadTx, volume: Volume): boolean {
  const { backup, copies } = volume
  if (!backup?.before || backup.runId !== '' || waitingRequests(backup).length > 0) return false
  const tasks = copies.flatMap(({ nodeId }) => tasksThatUsed(tx, [nameOf(volume)], nodeId))
  if (tasks.some(isRunningAsDesired)) return false
  return tasks.some(task => task.leaving?.suspended) || hasOnlyStoppedUsers(tx, volume)
}
