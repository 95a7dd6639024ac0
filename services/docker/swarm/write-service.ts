import type {
  Autoscale,
  Endpoint,
  Service,
  ServiceSpec,
  UpdateConfig,
} from '../../../proto/index.ts'
import { specName } from '../../kinds/object-names.ts'
import { updateStateName } from '../../kinds/enum-names.ts'
import { type Json, exactNanoseconds, metaOf, omitEmpty, timestamp } from '../json.ts'
import { rolloutConfigObject, rolloutObject } from './rollout.ts'
import { ENDPOINT_MODES } from './enum-names.ts'
import { portObject } from './write-port.ts'
import { taskSpecObject } from './write-task.ts'
import { routeObject } from './routes.ts'
import { scalingObject, withCurrentCount } from './scaling.ts'
import { dockerFields } from '../../spec/field-table.ts'
import { SCHEDULE_FIELDS, SERVICE_FIELDS, UPDATE_FIELDS } from '../../spec/service-fields.ts'

/**
 * Converts a service to Docker's JSON format. `BlockedBy`, which explains why the service cannot
 * make progress, is a Skein extension.
 */
export function serviceObject(stored: Service): Json {
  const service = withCurrentCount(stored)
  const { previousSpec, updateStatus, jobStatus, rollout } = service
  return {
    ID: service.id,
    ...metaOf(service.meta),
    Spec: serviceSpecObject(service.spec),
    ...(previousSpec && { PreviousSpec: serviceSpecObject(previousSpec) }),
    Endpoint: endpointObject(service.endpoint, service.spec),
    ...omitEmpty({
      UpdateStatus: updateStatus?.state && {
        State: updateStateName(updateStatus.state),
        ...omitEmpty({
          StartedAt: updateStatus.startedAtMs && timestamp(updateStatus.startedAtMs),
          CompletedAt: updateStatus.completedAtMs && timestamp(updateStatus.completedAtMs),
        }),
        Message: updateStatus.message,
      },
      JobStatus: jobStatus && {
        JobIteration: { Index: jobStatus.iteration },
        LastExecution: timestamp(jobStatus.lastExecutionMs),
      },
      BlockedBy: service.blockedBy,
      ...(service.contentProblem && { MissingCopies: service.contentProblem }),
      Autoscaling: scalingObject(service),
      Rollout: rollout?.number && rolloutObject(rollout),
    }),
  }
}

/**
 * Implements `insertDefaults=true`. Skein's specs already contain their defaults, so this only adds
 * the empty blocks that Docker returns.
 */
export function withEmptyBlocks(service: Json): Json {
  const spec = service['Spec'] as Json
  const task = spec['TaskTemplate'] as Json
  const container = task['ContainerSpec'] as Json
  const TaskTemplate = { Resources: {}, ...task, ContainerSpec: { DNSConfig: {}, ...container } }
  return { ...service, Spec: { ...spec, TaskTemplate } }
}

/** Converts a ServiceSpec to Docker's JSON format. */
export function serviceSpecObject(spec: ServiceSpec | null): Json {
  if (spec === null) return {}
  const { Networks, ...task } = taskSpecObject(spec.task, spec.explicitZeroWindow)
  const { networksBesideTask: isBeside, rebalance } = spec
  return {
    Name: specName(spec),
    Labels: spec.annotations?.labels ?? {},
    TaskTemplate: {
      ...task,
      ...omitEmpty({ Networks: isBeside ? [] : Networks }),
      Runtime: 'container',
    },
    ...omitEmpty({ Networks: isBeside ? Networks : [] }),
    Mode: modeObject(spec),
    ...omitEmpty({
      UpdateConfig: updateObject(spec.update),
      RollbackConfig: updateObject(spec.rollback),
    }),
    ...dockerFields(SERVICE_FIELDS, spec),
    ...(rebalance && { Rebalance: { Auto: rebalance.auto, MaxMoves: rebalance.maxMoves } }),
    ...(spec.autoscale && { Autoscale: autoscaleObject(spec.autoscale) }),
    ...(spec.rollout === null ? {} : { Rollout: rolloutConfigObject(spec.rollout) }),
    ...(spec.schedule === null ? {} : { Schedule: dockerFields(SCHEDULE_FIELDS, spec.schedule) }),
    ...omitEmpty({ Routes: spec.routes.map(routeObject) }),
    EndpointSpec: {
      Mode: ENDPOINT_MODES[spec.endpoint?.mode ?? 0] ?? '',
      ...omitEmpty({ Ports: spec.endpoint?.ports.map(portObject) }),
    },
  }
}

/** `Autoscale` is a Skein extension. */
function autoscaleObject({ min, max, cpus, requests, suspended }: Autoscale): Json {
  return { Min: min, Max: max, CPUs: cpus, Requests: requests, Suspended: suspended }
}

function modeObject(spec: ServiceSpec): Json {
  if (spec.mode === 'global') return { Global: {} }
  if (spec.mode === 'globalJob') return { GlobalJob: {} }
  if (spec.mode === 'replicatedJob') {
    const { maxConcurrent, totalCompletions } = spec.replicatedJob
    return { ReplicatedJob: { MaxConcurrent: maxConcurrent, TotalCompletions: totalCompletions } }
  }
  return { Replicated: { Replicas: spec.mode === 'replicated' ? spec.replicated.replicas : 1 } }
}

export function updateObject(config: UpdateConfig | null): Json | undefined {
  if (config === null) return undefined
  return dockerFields(UPDATE_FIELDS, config, {
    delayMs: exactNanoseconds(config.delayMs, config.delayNs) || undefined,
    monitorMs: exactNanoseconds(config.monitorMs, config.monitorNs) || undefined,
  })
}

function endpointObject(endpoint: Endpoint | null, spec: ServiceSpec | null): Json {
  const declared = spec?.endpoint ?? null
  const isReached = (declared?.ports.length ?? 0) + (spec?.task?.networks.length ?? 0) > 0
  return {
    Spec: omitEmpty({
      Mode: isReached ? ENDPOINT_MODES[declared?.mode ?? 0] : '',
      Ports: declared?.ports.map(portObject),
    }),
    ...omitEmpty({
      Ports: endpoint?.ports.map(portObject),
      VirtualIPs: endpoint?.virtualIps
        .filter(({ address }) => address !== '')
        .map(({ networkId, address, prefix }) => ({
          NetworkID: networkId,
          // Clients treat an address without a prefix length as missing and then reject the whole
          // list.
          Addr: `${address}/${prefix || 32}`,
        })),
    }),
  }
}
