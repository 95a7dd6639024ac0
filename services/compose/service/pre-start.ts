// Reads and writes a service's `pre_start` steps.
import {
  type ContainerSpecInit,
  type MountInit,
  MountType,
  type PreStartStep,
  type PreStartStepInit,
  type ServiceSpecInit,
} from '../../../proto/index.ts'
import { FIELDS } from '../../container/fields.ts'
import type { ComposeContext } from '../context.ts'
import { PRE_START, PRE_START_EXTRA } from '../keys.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { unescaped } from '../reader/templates.ts'
import { type ComposeMapping, duration, explicit } from '../write/values.ts'
import { readCommand, readEntrypoint, userOf } from './container.ts'
import { readEnv } from './environment.ts'

export function readPreStart(
  service: ComposeReader,
  context: ComposeContext,
): Pick<ContainerSpecInit, 'preStart'> {
  const steps = service.get('pre_start')?.each(step => readStep(step, service, context)) ?? []
  return steps.length > 0 ? { preStart: { steps } } : {}
}

function readStep(
  step: ComposeReader,
  service: ComposeReader,
  context: ComposeContext,
): PreStartStepInit {
  step.only(PRE_START)
  const perReplica = step.get('per_replica')
  if (perReplica?.boolean())
    perReplica.reportError(
      'not supported, as in Docker Compose, because a step runs once for the whole service; to prepare each replica, run the command in the entrypoint',
    )
  const image = step.given('image')?.text()
  const extra = step.get('x-skein')?.only(PRE_START_EXTRA)
  const command = readCommand(step.get('command'))
  return {
    ...(image && { image: { name: image } }),
    command,
    user: userOf(step.get('user')?.text() ?? ''),
    privileged: step.get('privileged')?.boolean() ?? false,
    dir: step.get('working_dir')?.text() ?? '',
    env: readEnv(step, context),
    timeoutMs: extra?.get('timeout')?.durationMs() ?? 0,
    force: extra?.get('force')?.boolean() ?? false,
    ...readOverrides(step, service, command),
  }
}

function readOverrides(
  step: ComposeReader,
  service: ComposeReader,
  command: readonly string[],
): Pick<PreStartStepInit, 'overrides'> {
  const entrypoint = readEntrypoint(step.get('entrypoint'))
  const added = step.get('cap_add')
  const capAdd = (added && FIELDS.capAdd.kind.compose?.(added)) ?? []
  const readOnly = step.get('read_only')?.boolean()
  const noCommand = step.get('command') !== undefined && command.length === 0
  const unprivileged =
    step.get('privileged')?.boolean() === false && service.get('privileged')?.boolean() === true
  const isSet =
    entrypoint.length + capAdd.length > 0 || readOnly !== undefined || noCommand || unprivileged
  const overrides = { entrypoint, capAdd, noCommand, unprivileged }
  return isSet ? { overrides: { ...overrides, ...(readOnly !== undefined && { readOnly }) } } : {}
}

/** Points out the volumes that a step prepares for only one of the service's tasks. */
export function remarkOnOwnVolumes(spec: ServiceSpecInit, service: ComposeReader): void {
  const { preStart, mounts } = spec.task?.container ?? {}
  const hasSeveral = Math.max(spec.replicated?.replicas ?? 1, spec.autoscale?.max ?? 1) > 1
  const isOwn = ({ type, source, readOnly, volumeShared }: MountInit): boolean =>
    type === MountType.VOLUME &&
    !readOnly &&
    (Boolean(spec.global) ||
      (hasSeveral && (!source || source.includes('{{') || volumeShared === false)))
  const targets = (mounts ?? []).filter(isOwn).map(({ target }) => target)
  if (!preStart || targets.length === 0) return
  service
    .get('pre_start')
    ?.remark(
      `the steps run once, so they see only one task's copy of ${targets.join(', ')}; to prepare each copy, run the command in the entrypoint`,
    )
}

export function writtenStep(step: PreStartStep): ComposeMapping {
  const { entrypoint, noCommand, capAdd, unprivileged, readOnly } = step.overrides ?? {}
  return {
    image: step.image?.name,
    entrypoint,
    command: noCommand ? explicit([]) : step.command,
    user: step.user,
    privileged: unprivileged ? explicit(false) : step.privileged,
    cap_add: capAdd,
    read_only: readOnly === undefined ? undefined : explicit(readOnly),
    working_dir: step.dir,
    environment: step.env.map(unescaped),
    'x-skein': { timeout: duration(step.timeoutMs), force: step.force },
  }
}
