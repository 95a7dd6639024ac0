import { make } from '../../proto/codec.ts'
import {
  type ContainerSpec,
  type FileTarget,
  RestartCondition,
  type RestartPolicy,
  type ServiceSpec,
  type ServiceSpecInit,
  type TaskSpec,
  type TaskSpecInit,
  type UpdateConfig,
  v1,
} from '../../proto/index.ts'
import { normalizeRoute } from '../routes/normalize.ts'
import { MONITOR_MS } from './default-monitor.ts'

// Applies Swarm's defaults. If a block is missing, it is created with all of its defaults; if it is
// present, only its omitted fields are filled in. An omitted field can be distinguished from zero
// only before the spec is encoded, so call withDefaults() on the user's input.

export const STOP_GRACE_MS = 10_000
export const RESTART_DELAY_MS = 5000
/**
 * How many times a scheduled job's failed task is restarted before the run is marked as failed and
 * the next run can start.
 */
const SCHEDULED_ATTEMPTS = 3
/** Default file mode for secrets and configs: readable by every user in the container. */
export const FILE_MODE = 0o444

/**
 * Fills in defaults for the mode, stop grace period, file targets, and the restart, update and
 * rollback policies. Jobs have no update policy. This function is idempotent.
 */
export function withDefaults(init: ServiceSpecInit | ServiceSpec): ServiceSpec {
  const given = init as ServiceSpecInit
  const spec = make(v1.ServiceSpec, given)
  const { replicated, global, replicatedJob, globalJob, mode: _mode, priority, ...rest } = spec
  const isJob = replicatedJob !== undefined || globalJob !== undefined
  const completed = {
    ...rest,
    // The default is left unset, so that stating it does not change the spec.
    ...(priority ? { priority } : {}),
    annotations: spec.annotations ?? { name: '', labels: {} },
    task: taskWithDefaults(given.task ?? {}, spec.schedule !== null),
    routes: spec.routes.map(normalizeRoute),
    endpoint: spec.endpoint ?? make(v1.EndpointSpec, {}),
    update: isJob ? spec.update : updateWithDefaults(spec.update, given.update),
    rollback: isJob ? spec.rollback : updateWithDefaults(spec.rollback, given.rollback),
  }
  if (global !== undefined) return { ...completed, mode: 'global', global }
  if (globalJob !== undefined) return { ...completed, mode: 'globalJob', globalJob }
  if (replicatedJob !== undefined) {
    const maxConcurrent = replicatedJob.maxConcurrent || 1
    const totalCompletions = replicatedJob.totalCompletions || maxConcurrent
    return {
      ...completed,
      mode: 'replicatedJob',
      replicatedJob: { maxConcurrent, totalCompletions },
    }
  }
  const replicas = given.replicated?.replicas === undefined ? 1 : (replicated?.replicas ?? 1)
  return { ...completed, mode: 'replicated', replicated: { replicas } }
}

/** Fills in the defaults of a task spec, for both services and standalone containers. */
export function taskWithDefaults(init: TaskSpecInit | TaskSpec, isScheduled = false): TaskSpec {
  const given = init as TaskSpecInit
  const task = make(v1.TaskSpec, given)
  return {
    ...task,
    container: containerWithDefaults(task.container ?? make(v1.ContainerSpec, {}), given),
    restart: restartWithDefaults(task.restart, given, isScheduled),
  }
}

/** The default update policy: one task at a time, stop first, pause on failure. */
export function defaultUpdate(): UpdateConfig {
  return make(v1.UpdateConfig, { parallelism: 1, monitorMs: MONITOR_MS })
}

/** Returns the fields of an update config for the monitoring period that the user gave, if any. */
export function monitorFields(givenMs?: number): Pick<UpdateConfig, 'monitorMs' | 'monitorSet'> {
  return { monitorMs: givenMs ?? MONITOR_MS, ...(givenMs === MONITOR_MS && { monitorSet: true }) }
}

function updateWithDefaults(
  config: UpdateConfig | null,
  given: ServiceSpecInit['update'],
): UpdateConfig {
  if (config === null) return defaultUpdate()
  return given?.monitorMs === undefined ? { ...config, monitorMs: MONITOR_MS } : config
}

function restartWithDefaults(
  restart: RestartPolicy | null,
  given: TaskSpecInit,
  isScheduled: boolean,
): RestartPolicy {
  if (restart === null)
    return make(v1.RestartPolicy, {
      condition: RestartCondition.ANY,
      delayMs: RESTART_DELAY_MS,
      maxAttempts: isScheduled ? SCHEDULED_ATTEMPTS : 0,
    })
  return given.restart?.delayMs === undefined ? { ...restart, delayMs: RESTART_DELAY_MS } : restart
}

function containerWithDefaults(container: ContainerSpec, given: TaskSpecInit): ContainerSpec {
  const secrets = given.container?.secrets ?? []
  const configs = given.container?.configs ?? []
  return {
    ...container,
    stopGraceMs: container.stopGraceMs ?? STOP_GRACE_MS,
    secrets: container.secrets.map((reference, i) => ({
      ...reference,
      file: fileWithDefaults(reference.file, reference.secretName, secrets[i]?.file?.mode),
    })),
    configs: container.configs.map((reference, i) => ({
      ...reference,
      file: fileWithDefaults(reference.file, reference.configName, configs[i]?.file?.mode),
    })),
  }
}

function fileWithDefaults(file: FileTarget | null, name: string, mode?: number | null): FileTarget {
  return {
    name: file?.name || name,
    uid: file?.uid || '0',
    gid: file?.gid || '0',
    mode: mode ?? FILE_MODE,
    onChange: file?.onChange ?? '',
    writable: file?.writable ?? false,
  }
}
