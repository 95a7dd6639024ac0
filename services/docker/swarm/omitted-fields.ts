// Swarm returns a service's spec as the client sent it, and declarative clients such as OpenTofu
// treat any additional field as a change to undo. Skein stores specs with their defaults, so it
// records which fields a client omitted, and leaves them out for as long as they have the defaults.
import type { DockerRequest, Service, ServiceSpec, UpdateConfig } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { asObject } from '../../../runtime/json.ts'
import { hasDefaultMonitor } from '../../spec/default-monitor.ts'
import { isExplicitStartFirst, isExplicitStopFirst } from '../../spec/default-order.ts'
import {
  RESTART_DELAY_MS,
  STOP_GRACE_MS,
  defaultUpdate,
  taskWithDefaults,
} from '../../spec/defaults.ts'
import type { Json } from '../json.ts'
import { serviceObject, updateObject } from './write-service.ts'

/** The fields that Skein fills in and Swarm does not, each with a test for its default value. */
const DEFAULTS: Readonly<Record<string, (spec: ServiceSpec) => boolean>> = {
  UpdateConfig: ({ update }) => isDefaultUpdate(update),
  'UpdateConfig.Monitor': ({ update }) => isDefaultMonitor(update),
  RollbackConfig: ({ rollback }) => isDefaultUpdate(rollback),
  'RollbackConfig.Monitor': ({ rollback }) => isDefaultMonitor(rollback),
  EndpointSpec: ({ endpoint }) => !endpoint?.mode && !endpoint?.ports.length,
  'TaskTemplate.Placement': ({ task }) => !task?.placement,
  'TaskTemplate.RestartPolicy': ({ task, schedule }) =>
    equal(task?.restart, taskWithDefaults({}, schedule !== null).restart),
  'TaskTemplate.RestartPolicy.Delay': ({ task }) =>
    task?.restart?.delayMs === RESTART_DELAY_MS && !task.restart.delayNs,
  'TaskTemplate.ContainerSpec.StopGracePeriod': ({ task }) =>
    task?.container?.stopGraceMs === STOP_GRACE_MS,
}

const isDefaultMonitor = (config: UpdateConfig | null): boolean =>
  config !== null && hasDefaultMonitor(config) && !config.monitorNs

function isDefaultUpdate(config: UpdateConfig | null): boolean {
  if (!config || !isDefaultMonitor(config)) return false
  if (isExplicitStartFirst(config) || isExplicitStopFirst(config)) return false
  return equal(updateObject(config), updateObject({ ...defaultUpdate(), order: config.order }))
}

/** Returns the paths of the fields with defaults that a request's spec does not set. */
export function omittedFields(body: unknown): string[] {
  return Object.keys(DEFAULTS).filter(path => {
    const value = valueAt(body, path)
    // Unlike the other durations, a monitoring period of 0 means the default.
    return value === undefined || (value === 0 && path.endsWith('.Monitor'))
  })
}

/** As in Go, keys are case-insensitive, and null is equivalent to an absent field. */
function valueAt(body: unknown, path: string): unknown {
  let value = body
  for (const name of path.toLowerCase().split('.'))
    value = Object.entries(asObject(value)).findLast(([key]) => key.toLowerCase() === name)?.[1]
  return value ?? undefined
}

/**
 * Records a Docker client's request. As in Swarm, clients then see a new version even if the spec
 * is unchanged. It is at most the version of this write, so every later spec has a higher one.
 */
export function withDockerRequest(service: Service, request?: DockerRequest | null): Service {
  if (!request) return service
  const omitted = Object.keys(DEFAULTS).filter(path => request.omitted.includes(path))
  return { ...service, dockerRequest: { omitted, version: (service.meta?.version ?? 0) + 1 } }
}

/** Converts a service to Docker's JSON format, without the omitted fields that have defaults. */
export function withoutOmitted(service: Service, omitted: readonly string[]): Json {
  const object = serviceObject(service)
  const pathsOf = (key: string, spec: ServiceSpec | null): readonly string[] =>
    omitted.filter(path => spec && DEFAULTS[path]?.(spec)).map(path => `${key}.${path}`)
  return [...pathsOf('Spec', service.spec), ...pathsOf('PreviousSpec', service.previousSpec)]
    .map(path => path.split('.'))
    .reduce(without, object)
}

function without(object: Json, [key = '', ...rest]: readonly string[]): Json {
  const { [key]: value, ...others } = object
  if (value === undefined || rest.length === 0) return others
  return { ...object, [key]: without(asObject(value), rest) }
}

/**
 * If the spec that it read has no UpdateConfig, `docker service update --update-delay 5s` sends a
 * parallelism of 0, which would replace all tasks at the same time. Adding `--update-parallelism 0`
 * yields the same request, so this keeps the safe value and warns.
 * @param body the request from which `spec` was read
 */
export function withKeptParallelism(
  spec: ServiceSpec,
  body: unknown,
  before: Service,
): { readonly spec: ServiceSpec; readonly warnings: readonly string[] } {
  const { update } = spec
  const stored = before.spec?.update ?? null
  const wasOmitted =
    before.dockerRequest?.omitted.includes('UpdateConfig') && isDefaultUpdate(stored)
  const has = (path: string): boolean => Boolean(valueAt(body, path))
  // Only a spec that the client has read has a runtime. Declarative clients send complete blocks.
  const isEdit =
    has('TaskTemplate.Runtime') &&
    !(has('UpdateConfig.FailureAction') && has('UpdateConfig.Order') && has('UpdateConfig.Monitor'))
  const setsOthers = Object.values(asObject(valueAt(body, 'UpdateConfig'))).some(Boolean)
  if (!wasOmitted || !isEdit || !setsOthers || update?.parallelism !== 0)
    return { spec, warnings: [] }
  const { parallelism } = defaultUpdate()
  return {
    spec: { ...spec, update: { ...update, parallelism } },
    warnings: [
      `the update parallelism is still ${parallelism}; to replace all tasks at the same time, update the service again with --update-parallelism 0`,
    ],
  }
}
