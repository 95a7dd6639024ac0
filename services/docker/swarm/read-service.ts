import type { Port, ServiceSpec, ServiceSpecInit } from '../../../proto/index.ts'
import { CLIENT_IPS, PROTOCOLS, PUBLISH_MODES } from '../../format/ports.ts'
import { withUpdateConfigs } from '../../spec/default-order.ts'
import { withDefaults } from '../../spec/defaults.ts'
import { equal } from '../../../runtime/equal.ts'
import { type JsonFieldReader, readObject, invalidField } from '../fields.ts'
import { readNetwork, readTask } from './read-task.ts'
import { preserveUpdate, readUpdate } from './read-update.ts'
import { readRolloutConfig, withLabelledOrder } from './rollout.ts'
import { serviceSpecObject } from './write-service.ts'
import { taskSpecObject } from './write-task.ts'
import { ENDPOINT_MODES } from './enum-names.ts'
import { readRoute } from './routes.ts'
import { readDockerFields } from '../../spec/field-table.ts'
import { SCHEDULE_FIELDS, SERVICE_FIELDS } from '../../spec/service-fields.ts'

/** Query parameters that dockerode also copies into the body. */
const QUERY = ['version', 'registryAuthFrom', 'rollback'] as const

/**
 * Converts a Docker API ServiceSpec to a Skein spec and applies defaults. Settings that the Docker
 * API does not have (per-slot addresses, devices, volume locality) are preserved from `before`, as
 * is every section that the client sends back unchanged.
 * @param before the service's current spec, or null for a new service
 * @param unread receives the names of ignored fields
 * @throws StatusError InvalidArgument or Unimplemented that identifies the field
 */
export function readServiceSpec(
  body: unknown,
  before: ServiceSpec | null,
  unread?: string[],
): ServiceSpec {
  const given = readObject(body, '', fields => readSpec(fields, before), unread)
  const spec = withDefaults(withUpdateConfigs(given))
  return before === null ? spec : preserveUnchanged(spec, before)
}

function readSpec(fields: JsonFieldReader, before: ServiceSpec | null): ServiceSpecInit {
  fields.ignore(...QUERY)
  const legacy = fields.objects('Networks', given => readNetwork(given, before?.task ?? null))
  const task = fields.object('TaskTemplate', given => readTask(given, before?.task ?? null, legacy))
  if (task === undefined) throw invalidField('TaskTemplate', 'is required')
  const networksBesideTask =
    task.networks?.some(network => legacy.some(each => each === network)) ?? false
  const labels = fields.map('Labels')
  return {
    ...withoutMode(before),
    task,
    networksBesideTask,
    explicitZeroWindow: task.restart?.windowMs === 0 || undefined,
    update: fields.object('UpdateConfig', given => readUpdate(given, before?.update)),
    rollback: fields.object('RollbackConfig', given => readUpdate(given, before?.rollback)),
    ...readDockerFields(SERVICE_FIELDS, fields, before),
    rebalance: fields.object('Rebalance', readRebalance) ?? before?.rebalance,
    autoscale: fields.object('Autoscale', readAutoscale) ?? before?.autoscale,
    rollout: withLabelledOrder(
      fields.object('Rollout', readRolloutConfig) ?? before?.rollout,
      labels,
      before?.annotations?.labels,
    ),
    schedule:
      fields.object('Schedule', given => ({
        ...readDockerFields(SCHEDULE_FIELDS, given),
        ...(before?.schedule?.scheduledOnly && { scheduledOnly: true }),
      })) ?? before?.schedule,
    routes: fields.has('Routes') ? fields.objects('Routes', readRoute) : before?.routes,
    annotations: { name: fields.text('Name'), labels },
    ...readMode(fields),
    endpoint: fields.section('EndpointSpec', given => ({
      mode: given.word('Mode', ENDPOINT_MODES) ?? 0,
      ports: given.objects('Ports', port => readPort(port, before?.endpoint?.ports ?? [])),
    })),
    // The mode is assembled by spreading two objects, so the compiler cannot verify that exactly
    // one mode is set.
  } as ServiceSpecInit
}

function readAutoscale(given: JsonFieldReader): ServiceSpecInit['autoscale'] {
  return {
    min: given.count('Min'),
    max: given.count('Max'),
    cpus: given.optionalNumber('CPUs') ?? 0,
    requests: given.count('Requests'),
    suspended: given.flag('Suspended'),
  }
}

function readRebalance(given: JsonFieldReader): ServiceSpecInit['rebalance'] {
  return { auto: given.flag('Auto'), maxMoves: given.count('MaxMoves') }
}

function withoutMode(spec: ServiceSpec | null): ServiceSpecInit {
  if (spec === null) return {}
  const arms: readonly string[] = ['mode', 'replicated', 'global', 'replicatedJob', 'globalJob']
  return Object.fromEntries(Object.entries(spec).filter(([key]) => !arms.includes(key)))
}

function readMode(fields: JsonFieldReader): ServiceSpecInit {
  const modes = fields.section('Mode', given => {
    const replicated = given.object('Replicated', mode => ({
      replicas: mode.optionalCount('Replicas'),
    }))
    const global = given.object('Global', () => ({}))
    const replicatedJob = given.object('ReplicatedJob', mode => ({
      maxConcurrent: atLeastOne(mode, 'MaxConcurrent'),
      totalCompletions: atLeastOne(mode, 'TotalCompletions'),
    }))
    const globalJob = given.object('GlobalJob', () => ({}))
    return Object.entries({ replicated, global, replicatedJob, globalJob }).filter(
      ([, mode]) => mode !== undefined,
    )
  })
  if (modes.length > 1) throw invalidField(fields.at('Mode'), 'must specify only one service mode')
  return modes.length === 0 ? { replicated: {} } : Object.fromEntries(modes)
}

/** Rejects 0, because the spec would treat it as an absent value and apply the default. */
function atLeastOne(fields: JsonFieldReader, name: string): number | undefined {
  const count = fields.optionalCount(name)
  if (count === 0)
    throw invalidField(fields.at(name), 'must be at least 1 because a job runs at least one task')
  return count
}

/** Skein-specific port fields, which do not exist in the Docker API. */
const SKEIN_FIELDS = { hostIp: '', clientIp: 0 }

/**
 * Reads a port. Settings that the Docker API lacks (host IP and client IP mode) are copied from the
 * existing port whose other settings match.
 */
function readPort(given: JsonFieldReader, before: readonly Port[]): Port {
  const port = {
    name: given.text('Name'),
    protocol: given.word('Protocol', PROTOCOLS) ?? 0,
    target: given.count('TargetPort'),
    published: given.count('PublishedPort'),
    mode: given.word('PublishMode', PUBLISH_MODES) ?? 0,
  }
  const hostIp = given.optionalText('HostIP')
  const clientIp = given.word('ClientIP', CLIENT_IPS)
  const kept = before.find(other =>
    equal({ ...other, ...SKEIN_FIELDS }, { ...port, ...SKEIN_FIELDS }),
  )
  return {
    ...port,
    hostIp: hostIp ?? kept?.hostIp ?? '',
    clientIp: clientIp ?? kept?.clientIp ?? 0,
  }
}

/**
 * Keeps the exact previous value, including its empty fields, for each part of the spec whose
 * Docker JSON is unchanged.
 */
function preserveUnchanged(spec: ServiceSpec, before: ServiceSpec): ServiceSpec {
  const same = (write: (spec: ServiceSpec) => unknown): boolean => equal(write(spec), write(before))
  const sameTask = equal(taskSpecObject(spec.task), taskSpecObject(before.task))
  const part = (name: string) => (given: ServiceSpec) => serviceSpecObject(given)[name]
  return {
    ...spec,
    task: sameTask && samePull(spec, before) ? before.task : spec.task,
    update: preserveUpdate(spec.update, before.update, sameTask),
    rollback: preserveUpdate(spec.rollback, before.rollback, sameTask),
    endpoint: same(part('EndpointSpec')) ? before.endpoint : spec.endpoint,
  }
}

function samePull(spec: ServiceSpec, before: ServiceSpec): boolean {
  return equal(spec.task?.container?.pull, before.task?.container?.pull)
}
