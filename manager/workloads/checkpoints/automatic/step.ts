// Decides what the checkpoint loop does next for a service's automatic restore.
// @see docs/design/checkpoints.md#the-automatic-restore
import {
  type Checkpoint,
  type CheckpointData,
  type Service,
  type Stack,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import {
  copyDeadlineMs,
  hasWorkingImage,
  isWithdrawn,
} from '../../../../services/model/auto-restore.ts'
import { directoryOn } from '../../../../services/model/bound-volume.ts'
import { checkpointInRollback } from '../../../../services/model/checkpoint.ts'
import { isLostNode } from '../../../../services/model/node.ts'
import { nodeNameOf } from '../../../../services/model/object-names.ts'
import {
  appliedAtMs,
  holdsResources,
  isDesired,
  isRunnable,
  taskName,
} from '../../../../services/model/task.ts'
import { tasksThatUsed } from '../../../data/volumes/users.ts'
import { isReachableByName, REACHABLE_BY_NAME } from '../../../state/auto-restore.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { takeObstacle } from '../take.ts'
import { restoreObstacle } from '../targets.ts'
import {
  dataObstacle,
  hasRoomToSetAside,
  mountsPath,
  serviceData,
  specObstacle,
} from './conditions.ts'

const { Stage } = v1.AutoRestore

export type AutoRestoreStep =
  /** `reset` discards the copy of an update that has failed early, but protects its next attempt. */
  | { readonly do: 'nothing' | 'end' | 'reset' }
  | { readonly do: 'record'; readonly data: readonly CheckpointData[] }
  | { readonly do: 'copy' | 'exchange'; readonly checkpoint: Checkpoint }
  | { readonly do: 'wait' | 'abandon'; readonly problem: string }

/** @param service one for which isProtected() is true */
export function nextAutoRestoreStep(
  tx: ReadTx,
  stack: Stack,
  service: Service,
  nowMs: number,
): AutoRestoreStep {
  const { stage = Stage.PREPARING, checkpointId = '' } = service.autoRestore ?? {}
  const checkpoint = stack.checkpoints.find(({ id }) => id === checkpointId)
  if (checkpoint?.restore) return { do: 'wait', problem: checkpoint.restore.problem }
  // A user's rollback with data replaces the volumes, and has deleted the record.
  if (checkpointInRollback(stack) || (checkpointId !== '' && !checkpoint)) return { do: 'end' }
  if (stage < Stage.COPIED && hasWorkingImage(service, service.spec?.task)) return { do: 'end' }
  if (stage < Stage.COPIED && isWithdrawn(service))
    return { do: checkpoint || stage !== Stage.PREPARING ? 'reset' : 'nothing' }
  if (!checkpoint) return firstStep(tx, stack, service)

  const problem =
    nowMs >= (copyDeadlineMs(service) ?? Infinity)
      ? 'copying the data took too long'
      : changeSinceCopy(tx, stack, service, checkpoint)
  if (problem !== '') return { do: 'abandon', problem }
  if (stage === Stage.PREPARING || stage === Stage.FINISHING) return { do: 'copy', checkpoint }
  if (stage !== Stage.RESTORING) return { do: 'nothing' }
  const obstacle = exchangeObstacle(tx, stack, checkpoint)
  return obstacle === '' ? { do: 'exchange', checkpoint } : { do: 'wait', problem: obstacle }
}

function firstStep(tx: ReadTx, stack: Stack, service: Service): AutoRestoreStep {
  const data = serviceData(tx, stack, service)
  const problem = !hasRoomToSetAside(stack, service)
    ? 'the data of too many earlier failures is still set aside'
    : data.length === 0
      ? 'a checkpoint does not cover all of the data'
      : takeObstacle(tx, data)
  return problem === '' ? { do: 'record', data } : { do: 'abandon', problem }
}

/** Returns why a restore could now lose a write, or would be incomplete, or ''. */
function changeSinceCopy(
  tx: ReadTx,
  stack: Stack,
  service: Service,
  checkpoint: Checkpoint,
): string {
  const { data } = checkpoint
  const stage = service.autoRestore?.stage ?? Stage.PREPARING
  const nodeId = data[0]?.nodeId ?? ''
  if (isLostNode(tx.get('node', nodeId))) return `node ${nodeNameOf(tx, nodeId)} was lost`
  const shared = dataObstacle(tx, service, data)
  if (shared !== '') return shared
  // Once the new image has been withdrawn, the slot runs nothing until the data is back.
  if (stage < Stage.RESTORING && !hasWorkingImage(service, service.spec?.task)) {
    const obstacle = specObstacle(tx, service) || uncopiedData(tx, stack, service, data)
    if (obstacle !== '') return obstacle
  }
  if (stage < Stage.FINISHING) return ''
  const tasks = tx.tasksOfService(service.id)
  if (stage === Stage.FINISHING && tasks.some(mayWrite))
    return 'the old task was not reported as stopped'
  if (tasks.some(task => isReachableByName(tx, service, task))) return REACHABLE_BY_NAME
  const user = data.flatMap(each => otherUsers(tx, checkpoint, each))[0]
  return user ? `${taskName(user)} has mounted the data` : ''
}

function uncopiedData(
  tx: ReadTx,
  stack: Stack,
  service: Service,
  copied: readonly CheckpointData[],
): string {
  const current = serviceData(tx, stack, service)
  const isCopied = ({ volume, nodeId }: CheckpointData): boolean =>
    copied.some(each => each.volume === volume && each.nodeId === nodeId)
  return current.length > 0 && current.every(isCopied) ? '' : 'the service mounts other data now'
}

/** Only a task that has never been allowed to start is known not to be running. */
function mayWrite(task: Task): boolean {
  if (!holdsResources(task) || task.desiredState === TaskState.READY) return false
  return isDesired(task) || Boolean(task.status?.runningAtMs)
}

/** Returns the tasks of other services, and the containers, that may have used the copied data. */
function otherUsers(
  tx: ReadTx,
  { serviceId, takenAtMs }: Checkpoint,
  { volume, nodeId }: CheckpointData,
): readonly Task[] {
  const directory = directoryOn(tx.byName('volume', volume)[0], nodeId)
  return [
    ...tasksThatUsed(tx, [volume], nodeId),
    ...tx.tasksOnNode(nodeId).filter(({ spec }) => mountsPath(tx, spec, directory)),
  ]
    .filter(task => task.serviceId !== serviceId)
    .filter(task => holdsResources(task) || (takenAtMs > 0 && appliedAtMs(task) >= takenAtMs))
}

function exchangeObstacle(tx: ReadTx, stack: Stack, checkpoint: Checkpoint): string {
  const live = tx.tasksOfService(checkpoint.serviceId).find(t => isRunnable(t) || holdsResources(t))
  if (live) return `${taskName(live)} is stopping`
  if (stack.checkpoints.some(each => !each.serviceId && each.state === v1.Checkpoint.State.TAKING))
    return 'a checkpoint of the stack is being taken'
  return restoreObstacle(tx, stack, checkpoint)
}
