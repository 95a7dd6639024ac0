// After a reboot, the engine restarts containers before the agent can tell whether their exclusive
// volumes were reassigned. Such a container therefore mounts a file from a tmpfs. The engine cannot
// start it until the agent, holding a lease, has written that file again.
import type { Task } from '../../proto/index.ts'
import { hasExclusiveVolume } from '../../services/data/fencing.ts'
import type { ContainerInspectData } from '../executor/docker/adapter.ts'
import { type FileMount, plainFile, type TaskFiles } from '../executor/files.ts'

const TARGET = '/.skein-lease'
/** The file's name in the task's directory. The watchdog deletes it when it fences the node. */
export const LEASE_FILE = 'lease'

export async function writeLeaseFile(files: TaskFiles, task: Task): Promise<readonly FileMount[]> {
  if (!hasExclusiveVolume(task)) return []
  return [await files.writeNamed(task.id, LEASE_FILE, plainFile(TARGET, ''))]
}

/** Whether the container needs a lease file, but was created by 0.4. */
export function lacksLeaseFile(task: Task, { Mounts, HostConfig }: ContainerInspectData): boolean {
  if (!hasExclusiveVolume(task) || (HostConfig.RestartPolicy?.Name || 'no') === 'no') return false
  return !Mounts.some(({ Destination }) => Destination === TARGET)
}

/** Returns the host path of the container's lease file, if that file is missing. */
export async function lostLeaseFile(
  files: TaskFiles,
  task: Task,
  { Mounts: mounts }: ContainerInspectData,
): Promise<string | undefined> {
  // With --volumes-from, the file belongs to another container.
  if (!hasExclusiveVolume(task)) return undefined
  const source = mounts.find(({ Destination: target }) => target === TARGET)?.Source
  return source !== undefined && (await files.isLost(source)) ? source : undefined
}

export async function restoreLeaseFile(
  files: TaskFiles,
  task: Task,
  inspect: ContainerInspectData,
): Promise<void> {
  const source = await lostLeaseFile(files, task, inspect)
  if (source === undefined) return
  await files.restore(source, plainFile(TARGET, ''))
  await files.grant(inspect.Id, [{ source }])
}
