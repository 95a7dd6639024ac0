// The operations that are not possible while a volume's data is in the user's directory.
import type { Task, Volume, VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { claimsOf } from '../../../../services/data/task-claims.ts'
import { boundDirectory } from '../../../../services/data/bound-volume.ts'
import {
  type BoundPath,
  boundPaths,
  isWithin,
  normalPath,
  pathsOverlap,
} from '../../../../services/data/host-path.ts'
import { requireNotContainer, requireRenamed } from '../set-aside/guards.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isTerminal, observedState, taskName } from '../../../../services/task/task.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isLostNode } from '../../../../services/node/node.ts'

/** Returns the reason why a move or restore cannot relocate the volume's data, or ''. */
export function relocationObstacle(tx: ReadTx, volume: Volume): string {
  const { directory } = volume
  if (!directory) return ''
  const name = nameOf(volume)
  if (directory.backupOnly)
    return `volume ${name} is the absolute path ${directory.path}, which Skein never moves or replaces; to get a copy of its data, run: skein volume restore ${name} --as NAME`
  const user = isLostNode(tx.get('node', directory.nodeId)) ? undefined : otherUser(tx, volume)
  if (!user) return ''
  return `${taskName(user)} mounts ${directory.path} as a host path, and would keep using the old files of volume ${name}; remove that mount first`
}

/** @throws StatusError FailedPrecondition if the directory cannot be backed up with the settings */
export function requireDirectoryBackup(
  tx: ReadTx,
  volume: Volume,
  { stop, repository }: Pick<VolumeBackup, 'stop' | 'repository'>,
): void {
  const { directory } = volume
  if (!directory?.nodeId) return
  const reject = (problem: string): never => {
    throw new StatusError('FailedPrecondition', `volume ${nameOf(volume)}: ${problem}`)
  }
  if (repository.startsWith('/') && isWithin(normalPath(repository), directory.path))
    reject(`the backup destination is inside ${directory.path}; choose another destination`)
  if (stop && (directory.backupOnly || otherUser(tx, volume)?.serviceId))
    reject(`--stop cannot stop tasks that mount ${directory.path} as a host path; use --pause`)
}

/** @throws StatusError FailedPrecondition if no engine has the volume's data by that name */
export function requireEngineVolume(tx: ReadTx, name: string): void {
  const [volume] = tx.byName('volume', name)
  const path = volume?.setAside?.path || boundDirectory(volume)
  const isPending = Object.keys(volume?.setAside?.checkpointCopies ?? {}).length > 0
  if (path === undefined && !isPending && !volume?.setAside?.containerId) return
  // Unlike byName(), this throws NotFound if the caller may not view the volume.
  const visible = tx.resolve('volume', name)
  requireNotContainer(tx, visible)
  requireRenamed(tx, visible)
  throw new StatusError(
    'FailedPrecondition',
    `the data of volume ${name} is in the host path ${path}; use that path instead of the volume's name`,
  )
}

/** Returns the task's bind mounts that are within the volume's directory. */
export function bindsWithin(task: Task, volume: Volume): readonly BoundPath[] {
  const directory = boundDirectory(volume)
  if (directory === undefined) return []
  const binds = claimsOf(task).map(({ mount }) => ({ ...mount, bindVolume: '' }))
  return boundPaths(binds).filter(({ path }) => isWithin(path, directory))
}

/**
 * Finds a task that uses the directory but would not follow the volume. Read-only mounts of a
 * parent directory from outside the stack are ignored, because monitoring tools have them.
 */
function otherUser(tx: ReadTx, { directory, spec }: Volume): Task | undefined {
  if (!directory?.nodeId) return undefined
  return tx.tasksOnNode(directory.nodeId).find(task => {
    if (isTerminal(observedState(task))) return false
    const isOfStack = task.serviceLabels[STACK_LABEL] === spec?.annotations?.labels[STACK_LABEL]
    return boundPaths(claimsOf(task).map(({ mount }) => mount)).some(({ path, writes }) =>
      writes || isOfStack ? pathsOverlap(path, directory.path) : isWithin(path, directory.path),
    )
  })
}
