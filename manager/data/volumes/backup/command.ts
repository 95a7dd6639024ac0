// Determines which service the `--before` command runs in.
import type { Task, Volume, VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { mayWriteTo } from '../../../../services/data/selections.ts'
import { hasProcess, isStandalone, isDesired } from '../../../../services/task/task.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { bindsWithin } from '../directories/limits.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { backupHome } from './home.ts'
import { confinedContainers } from './order.ts'
import { tasksUsing } from '../users.ts'

/**
 * Returns the `beforeService` value to store, which selects the service that runs the pre-backup
 * command. A new command is tied to the only service that writes to the volume, so that it keeps
 * running in that service if others mount the volume later. An empty string lets the agent choose.
 * @throws StatusError InvalidArgument if a new command could run in several services
 */
export function commandService(tx: ReadTx, volume: Volume, settings: VolumeBackup): string {
  const { before, beforeService } = settings
  if (beforeService !== '') {
    if (before === '')
      throw new StatusError('InvalidArgument', '--before-service requires --before')
    return beforeService
  }
  if (before === '') return ''
  if (before === volume.backup?.before) return volume.backup.beforeService
  const tasks = candidates(tx, volume, settings.confined)
  const names = [...new Set(tasks.map(({ serviceName }) => serviceName))].sort()
  if (names.length > 1)
    throw new StatusError(
      'InvalidArgument',
      `--before is ambiguous because several services mount volume ${nameOf('volume', volume)} (${names.slice(0, 10).join(', ')}); choose one with --before-service`,
    )
  // Standalone containers are skipped because their name can change when they are recreated.
  return tasks.find(task => !isStandalone(task))?.serviceName ?? ''
}

/** Returns the tasks that can write to the volume or, if there are none, the tasks that read it. */
function candidates(tx: ReadTx, volume: Volume, isConfined: boolean): readonly Task[] {
  // A deploy can declare the pre-backup command before the volume has any data.
  if (volume.copies.length === 0) return []
  const [name, nodeId] = [nameOf('volume', volume), backupHome(tx, volume)]
  const allowed = isConfined ? confinedContainers(tx, volume, nodeId) : undefined
  const users = volume.directory?.backupOnly
    ? tx.tasksOnNode(nodeId).filter(task => bindsWithin(task, volume).length > 0)
    : tasksUsing(tx, name, nodeId)
  const tasks = users.filter(
    task =>
      (isStandalone(task) ? hasProcess(task) : isDesired(task)) &&
      (allowed?.includes(task.status?.container?.containerId ?? '') ?? true),
  )
  const writers = tasks.filter(
    task => mayWriteTo(task, name) || bindsWithin(task, volume).some(({ writes }) => writes),
  )
  return writers.length > 0 ? writers : tasks
}
