// Rejects one-off commands that would endanger a service's data or could never start.
import type {
  ContainerSpec,
  CreateOneOffRequest,
  Service,
  ServiceSpec,
  Task,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { startsDatabase } from '../../../services/data/databases.ts'
import { isAnonymousMount, isScratchTarget } from '../../../services/data/kept-volumes.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isJob } from '../../../services/service/service.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'
import { isActive, isStandalone, taskName } from '../../../services/task/task.ts'
import { exclusiveVolumes } from '../../data/volumes/exclusive.ts'
import { ownerOf } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackOf } from '../../revisions/stacks.ts'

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
 * Rejects a job that would obviously start a second server on the service's files. The agent
 * protects databases from all other commands (agent/executor/docker/database-guard.ts).
 * @throws StatusError FailedPrecondition
 */
export function requireOwnCommand(
  tx: ReadTx,
  service: Service,
  job: Service,
  request: CreateOneOffRequest,
): void {
  if (request.force) return
  const name = nameOf(service)
  const advice = secondServerAdvice(name, service.spec?.task?.container, request)
  const [data] = [
    ...writtenVolumes({ spec: job.spec?.task ?? null }),
    ...Object.keys(job.oneOff?.anonymousVolumes ?? {}),
  ]
  if (!advice || data === undefined || !tx.tasksOfService(service.id).some(mayRun)) return
  throw new StatusError(
    'FailedPrecondition',
    `a second instance of service ${name} would write to ${data} too; stop the service first, or ${advice}; to run it anyway, add --force`,
  )
}

/** Returns what to type instead if the request would run the service's own program. */
function secondServerAdvice(
  name: string,
  container: ContainerSpec | null | undefined,
  { command, entrypoint }: CreateOneOffRequest,
): string | undefined {
  if (startsDatabase(entrypoint ? [entrypoint, ...command] : command))
    return 'change its command and deploy it'
  if (entrypoint !== undefined) return undefined
  const { command: own = [], args = [] } = container ?? {}
  const [, flag = '', script = ''] = own
  const ignoresArguments = /^-\w*c$/.test(flag) && !/\$\{?[@*\d]/.test(script)
  if (ignoresArguments)
    return `replace its entrypoint, which ignores the command: skein run --entrypoint PROGRAM ${name}`
  // The entrypoints of database images pass a leading flag to the server.
  if (command[0]?.startsWith('-'))
    return `put flags such as -i before the service, and name the program: skein run ${name} COMMAND`
  if (command.length === 0 || equal(command, args))
    return `specify another command: skein run ${name} COMMAND`
  return undefined
}

/** Names the volumes that belong to a single task, so that the command cannot share them. */
export function temporaryVolumeWarnings(spec: ServiceSpec, { oneOff }: Service): readonly string[] {
  return (spec.task?.container?.mounts ?? [])
    .filter(mount => isAnonymousMount(mount) && !isScratchTarget(mount.target))
    .filter(({ target }) => oneOff?.anonymousVolumes[target] === undefined)
    .map(
      ({ target }) =>
        `the anonymous volume at ${target} starts empty, and is set aside if the command writes to it; to share data with the service, use a named volume`,
    )
}
