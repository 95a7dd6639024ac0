// Derives the job of a one-off command from a service.
import { make } from '../../../proto/codec.ts'
import {
  type ContainerSpec,
  type CreateOneOffRequest,
  type Service,
  type ServiceSpec,
  v1,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { storedOwner } from '../../state/owner.ts'
import { borrowedMounts, derivedName, hookJob } from '../rollout/hook.ts'
import { beginRun } from '../schedules/runs.ts'
import type { OneOffPlace } from '../../state/slot-place.ts'
import { overriddenEnv } from '../../../services/task/commands.ts'

const NAME_ID_LENGTH = 6

/** @param spec the spec that the service's tasks run */
export function oneOffJob(
  service: Service,
  spec: ServiceSpec,
  request: CreateOneOffRequest,
  {
    id,
    nowMs,
    place,
  }: { readonly id: string; readonly nowMs: number; readonly place: OneOffPlace },
): Service & { readonly spec: ServiceSpec } {
  const name = derivedName(service, `run-${id.slice(0, NAME_ID_LENGTH)}`)
  const hook = make(v1.RolloutHook, request.force ? { force: true } : {})
  // A command is no reason to evict services of the default priority.
  const priority = Math.min(0, spec.priority ?? 0)
  const job = hookJob({ ...service, spec: { ...spec, priority } }, name, hook, undefined, {
    nowMs,
    newId: () => id,
  })
  const [task, original] = [job.spec?.task, spec.task?.container]
  if (!job.spec || !task?.container || !original)
    throw new StatusError('FailedPrecondition', `service ${nameOf(service)} has no container`)
  const container = commandContainer({ ...task.container, args: original.args }, request)
  // Like the output of `exec`, attached output is not for everyone who may read the stack's logs.
  const logDriver = request.detach ? task.logDriver : make(v1.LogDriver, { name: 'none' })
  const source = {
    serviceId: service.id,
    serviceName: nameOf(service),
    serviceLabels: spec.annotations?.labels ?? {},
  }
  const { detach, timeoutMs, discardsOutput } = request
  return {
    ...beginRun({ ...job, jobStatus: null }, { dueAtMs: 0, nowMs }),
    owner: storedOwner(service),
    spec: { ...job.spec, task: { ...task, container, logDriver } },
    oneOff: {
      ...place,
      source,
      detached: detach,
      released: detach,
      timeoutMs,
      ...(discardsOutput && { discardsOutput }),
    },
  }
}

function commandContainer(container: ContainerSpec, request: CreateOneOffRequest): ContainerSpec {
  // The values come from a command line, so they are not templates.
  const env = request.env.map(entry => entry.replaceAll('{{', '{{"{{"}}'))
  return {
    ...container,
    ...commandLine(container, request),
    env: overriddenEnv(container.env, env),
    user: request.user || container.user,
    dir: request.dir || container.dir,
    tty: request.tty,
    openStdin: request.interactive,
    postStart: [],
    preStop: [],
    mounts: borrowedMounts(container.mounts),
  }
}

/** As in Docker, a new entrypoint also discards the default arguments. */
function commandLine(
  container: ContainerSpec,
  { entrypoint, command }: CreateOneOffRequest,
): Pick<ContainerSpec, 'command' | 'args'> {
  if (entrypoint === undefined)
    return { command: container.command, args: command.length > 0 ? command : container.args }
  if (entrypoint !== '') return { command: [entrypoint], args: command }
  if (command.length > 0) return { command, args: [] }
  throw new StatusError('InvalidArgument', 'an empty entrypoint requires a command')
}
