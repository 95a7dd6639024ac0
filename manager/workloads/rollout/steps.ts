// Turns a service's `pre_start` steps into hooks, which the "before" phase runs one after another.
// @see docs/design/rollout.md#pre_start-steps
import { make } from '../../../proto/codec.ts'
import {
  type ContainerSpec,
  type OneOff,
  type PreStartStep,
  type RolloutHook,
  type Service,
  type ServiceSpec,
  v1,
} from '../../../proto/index.ts'
import { mountedImageSpec } from '../../../services/docker/images/version.ts'
import { overriddenEnv } from '../../../services/task/commands.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { stepsOf } from '../../../services/release/pre-start.ts'
import { isGlobal, isJob } from '../../../services/service/service.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import { borrowedMounts, type HookKind, hookJob } from './hook.ts'
import type { RolloutInput } from './input.ts'

/** A command of a phase. It is a step of `pre_start`, or else the phase's own hook. */
export interface PhaseHook extends RolloutHook {
  readonly step?: PreStartStep
}

/**
 * How a command relates to the service's tasks. It runs `beside` them, or `alone` while they are
 * stopped. Before they stop, steps are only `prepared`, which shows that they can run.
 */
export type HookMode = 'beside' | 'prepared' | 'alone'

/** The commands run in this order. */
export function hooksOf(spec: ServiceSpec | null, kind: HookKind): readonly PhaseHook[] {
  const steps = (kind === 'before' ? stepsOf(spec) : []).map(step => {
    const { command, timeoutMs, force } = step
    return { ...make(v1.RolloutHook, { command, timeoutMs, force }), step }
  })
  const own = spec?.rollout?.[kind]
  return own ? [...steps, own] : steps
}

/**
 * Returns the job that runs one of a phase's commands.
 * @param earlier the job that ran the previous command, in this rollout or an earlier one
 */
export function phaseJob(
  input: RolloutInput,
  name: string,
  hook: PhaseHook,
  { index, mode }: { readonly index: number; readonly mode: HookMode },
  earlier: Service | undefined,
): Service {
  const { service } = input
  const job = hookJob(service, name, hook, earlier, input)
  const rollout = job.rollout && {
    ...job.rollout,
    ...(index > 0 && { hookIndex: index }),
    ...(mode === 'prepared' && { preparesOnly: true }),
    ...(mode === 'alone' && { runsAlone: true }),
  }
  const task = job.spec?.task
  if (!hook.step || !rollout || !job.spec || !task?.container) return { ...job, rollout }
  // The running task may leave no room for a second reservation on the node that has the data.
  const isSecond = mode === 'prepared' || (mode === 'beside' && service.previousSpec)
  const resources =
    isSecond && task.resources ? { ...task.resources, reservations: null } : task.resources
  const own = stepContainer(task.container, hook.step, service.spec)
  // A leader that drops `preparesOnly` starts the task, which must then fail without an effect.
  const container = mode === 'prepared' ? { ...own, command: ['/never-started'] } : own
  return {
    ...job,
    spec: { ...job.spec, task: { ...task, resources, container } },
    rollout: { ...rollout, ...borrowedSlot(input) },
  }
}

/** As in Compose, a step inherits whatever it does not set, even if it has its own image. */
function stepContainer(
  own: ContainerSpec,
  step: PreStartStep,
  spec: ServiceSpec | null,
): ContainerSpec {
  const { entrypoint = [], capAdd = [], noCommand, unprivileged, readOnly } = step.overrides ?? {}
  const serviceImage = {
    name: own.image,
    version: { id: own.imageId, content: own.imageContent, digest: own.imageDigest },
    registryAuth: own.pull?.registryAuth ?? '',
  }
  return {
    ...mountedImageSpec(own, step.image?.name ?? own.image),
    // The first step decides where new volumes are, so its node must suit the service's image.
    imagePlatforms: own.imagePlatforms,
    preStart: { steps: [], serviceImage },
    command: entrypoint.length > 0 ? entrypoint : own.command,
    args: step.command.length > 0 || noCommand ? step.command : (spec?.task?.container?.args ?? []),
    env: overriddenEnv(own.env, step.env),
    user: step.user || own.user,
    dir: step.dir || own.dir,
    privileged: step.privileged || (own.privileged && !unprivileged),
    readOnly: readOnly ?? own.readOnly,
    capAdd: [...new Set([...own.capAdd, ...capAdd])],
    tty: false,
    openStdin: false,
    postStart: [],
    preStop: [],
    mounts: borrowedMounts(own.mounts),
  }
}

/** Like a one-off command, a step uses the data of the service's first slot. */
function borrowedSlot({ service, firstSlot, nodes }: RolloutInput): { borrowed?: OneOff } {
  const { spec } = service
  const place = spec && !isGlobal(spec) && !isJob(spec) ? firstSlot?.(spec) : undefined
  if (!spec || !place) return {}
  const node = nodes.get(place.nodeId)
  const isLeaving =
    Object.keys(place.anonymousVolumes).length === 0 && !(node && nodeMatches(service, node))
  const source = {
    serviceId: service.id,
    serviceName: nameOf(service),
    serviceLabels: spec.annotations?.labels ?? {},
  }
  return { borrowed: make(v1.OneOff, { ...place, nodeId: isLeaving ? '' : place.nodeId, source }) }
}
