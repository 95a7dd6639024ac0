// Rejects one-off commands that would endanger a service's data or could never start.
import type { CreateOneOffRequest, Service, ServiceSpec, Task } from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { isAnonymousMount, isScratchTarget } from '../../../services/model/kept-volumes.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isJob } from '../../../services/model/service.ts'
import { writtenVolumes } from '../../../services/model/task-shutdown.ts'
import { isActive, isStandalone, taskName } from '../../../services/model/task.ts'
import { exclusiveVolumes } from '../../data/volumes/exclusive.ts'
import { ownerOf } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackOf } from '../stack/labels.ts'

/**
 * Only spares the user a wait. The scheduler is what keeps two tasks off an exclusive volume.
 * @throws StatusError FailedPrecondition if a task of the job's stack holds or awaits such a volume
 */
export function requireFreeVolumes(tx: ReadTx, { spec, oneOff, owner }: Service): void {
  const { slot = 0, nodeId = '', source: oneOffSource = null } = oneOff ?? {}
  const own = { ...make(v1.Task, { slot, nodeId }), spec: spec?.task ?? null, oneOffSource }
  const wanted = exclusiveVolumes(own)
  if (wanted.length === 0) return
  for (const task of tx.list('task').filter(mayRun)) {
    const volume = exclusiveVolumes(task).find(name => wanted.includes(name))
    if (volume !== undefined && ownerOf(tx, 'task', task) === owner)
      throw new StatusError(
        'FailedPrecondition',
        `exclusive volume ${volume} is in use by ${taskName(task)}; ${releaseAdvice(tx, task)}`,
      )
  }
}

/** Includes a task that has crashed and is about to be replaced. */
function mayRun(task: Task): boolean {
  return isActive(task) || task.desiredState <= TaskState.RUNNING
}

function releaseAdvice(tx: ReadTx, task: Task): string {
  const service = tx.get('service', task.serviceId)
  if (isStandalone(task) || !service?.spec) return 'remove that container first'
  const name = nameOf(service)
  if (service.oneOff) return `wait for that command, or end it with: skein service rm ${name}`
  if (isJob(service.spec)) return 'wait for that job to finish'
  if (service.spec.mode === 'replicated') return `stop it first: skein service scale ${name}=0`
  const stack = stackOf(service)
  return stack ? `stop it first: skein stack stop ${stack}` : 'remove that service first'
}

/**
 * Without a command, the job would start a second server on the same files, and the lock files of
 * databases do not work across containers.
 * @throws StatusError FailedPrecondition
 */
export function requireOwnCommand(
  tx: ReadTx,
  service: Service,
  job: Service,
  { command, entrypoint }: CreateOneOffRequest,
): void {
  if (command.length > 0 || entrypoint !== undefined) return
  const [data] = [
    ...writtenVolumes({ spec: job.spec?.task ?? null }),
    ...Object.keys(job.oneOff?.anonymousVolumes ?? {}),
  ]
  if (data === undefined || !tx.tasksOfService(service.id).some(mayRun)) return
  const name = nameOf(service)
  throw new StatusError(
    'FailedPrecondition',
    `a second instance of service ${name} would write to ${data} too; specify a command: skein run ${name} COMMAND`,
  )
}

/** Names the volumes that belong to a single task, so that the command cannot share them. */
export function temporaryVolumeWarnings(spec: ServiceSpec, { oneOff }: Service): readonly string[] {
  return (spec.task?.container?.mounts ?? [])
    .filter(mount => isAnonymousMount(mount) && !isScratchTarget(mount.target))
    .filter(({ target }) => oneOff?.anonymousVolumes[target] === undefined)
    .map(
      ({ target }) =>
        `the anonymous volume at ${target} starts empty and is removed with the command; to share data with the service, use a named volume`,
    )
}
