// Declares what a sealed copy does with each field of a service spec.
import { make } from '../../proto/codec.ts'
import type * as P from '../../proto/index.ts'
import { v1 } from '../../proto/index.ts'
import { each, PLAIN_MAP, plain } from '../permissions/field.ts'
import { isManual, MANUAL_CRON } from '../schedule/manual.ts'
import { PRIORITY_MAX } from '../service/priority.ts'
import { isSealConstraint, sealConstraint } from './constraint.ts'
import { SEALED_CONTAINER } from './container.ts'
import { SEALED_ANNOTATIONS } from './labels.ts'
import { dropped, emptied, fields, items, type SealContext, type SealRule } from './rule.ts'

const COPY_PRIORITY = -PRIORITY_MAX

/** The drivers whose logs no collector on the host receives. */
const PRIVATE_LOG_DRIVERS: readonly string[] = ['json-file', 'local', 'none']
/** Without a driver in the spec, the cluster's or the engine's default could ship the logs. */
const COPY_LOG_DRIVER: P.LogDriver = { name: 'local', options: {} }

const RESOURCES = fields<P.Resources>({
  ...plain('nanoCpus memoryBytes'),
  generic: items(fields<P.GenericResource>(plain('kind count names'))),
})

/** Production would have to wait for the eviction of a task that has reserved what it needs. */
const RESERVATIONS: SealRule<P.Resources> = {
  seal(reserved, context) {
    for (const { kind } of reserved.generic) context.reject(`the resource ${kind}`)
    if (reserved.nanoCpus === 0 && reserved.memoryBytes === 0) return reserved
    context.drop('reservations')
    return null
  },
}

const STATIC_ADDRESSES = items<string>({
  seal(address, context) {
    context.reject(`the static address ${address}`)
    return address
  },
})

const TASK_FIELDS = fields<P.TaskSpec>({
  container: SEALED_CONTAINER,
  resources: fields<P.ResourceRequirements>({
    ...plain('swapBytes swappiness'),
    limits: RESOURCES,
    reservations: RESERVATIONS,
  }),
  restart: fields<P.RestartPolicy>(
    plain('condition delayMs delayNs maxAttempts windowMs windowNs unlessCompleted unlessFailed'),
  ),
  placement: fields<P.Placement>({
    ...plain('constraints maxReplicasPerNode strategy'),
    preferences: items(fields<P.PlacementPreference>(plain('spread'))),
    platforms: items(fields<P.Platform>(plain('architecture os'))),
  }),
  networks: items(
    fields<P.NetworkAttachmentSpec>({
      target: { seal: (target, context) => context.network(target) },
      ...each('addresses ipv6Addresses', STATIC_ADDRESSES),
      ...plain('aliases mac links gatewayPriority'),
      driverOptions: PLAIN_MAP,
    }),
  ),
  logDriver: {
    seal(driver, context) {
      if (PRIVATE_LOG_DRIVERS.includes(driver.name)) return driver
      if (driver.name !== '') context.drop('log drivers')
      return COPY_LOG_DRIVER
    },
  },
  ...plain('forceUpdate'),
})

const UPDATE = fields<P.UpdateConfig>({
  ...plain('parallelism delayMs delayNs failureAction maxFailureRatio order'),
  ...plain('monitorMs monitorNs monitorSet defaultOrder orderSet sharesData sharesDatabase'),
})

const DEPENDENCY = fields<P.Dependency>(plain('service condition optional restart'))

const ROLLOUT = fields<P.RolloutConfig>({
  dependsOn: items<P.Dependency>({
    seal(dependency, context) {
      const service = context.service(dependency.service)
      if (service !== undefined) return DEPENDENCY.seal({ ...dependency, service }, context)
      context.drop('dependencies outside the copy')
      return null
    },
  }),
  ...plain('waitLimitMs'),
  ...each(
    'before after',
    fields<P.RolloutHook>({ ...plain('command timeoutMs force'), limits: RESOURCES }),
  ),
  canary: fields<P.Canary>(plain('tasks bakeMs manual')),
})

const SCHEDULE_FIELDS = fields<P.Schedule>(
  plain('cron scheduledOnly timeZone overlap catchUp deadlineMs'),
)

/** A job without any schedule would run on the deploy, so it becomes a manual job instead. */
const SCHEDULE: SealRule<P.Schedule> = {
  seal(given, context) {
    if (!isManual(given)) context.drop('schedules')
    const { scheduledOnly: _, ...schedule } = SCHEDULE_FIELDS.seal(given, context)
    return { ...schedule, cron: MANUAL_CRON }
  },
}

const SERVICE_FIELDS = fields<P.ServiceSpec>({
  annotations: SEALED_ANNOTATIONS,
  task: TASK_FIELDS,
  endpoint: fields<P.EndpointSpec>({ ...plain('mode'), ports: emptied('ports') }),
  routes: emptied('routes'),
  schedule: SCHEDULE,
  autoscale: dropped('autoscaling'),
  rollout: ROLLOUT,
  replicated: fields<P.ReplicatedMode>(plain('replicas')),
  replicatedJob: fields<P.ReplicatedJobMode>(plain('maxConcurrent totalCompletions')),
  global: fields<P.GlobalMode>({}),
  globalJob: fields<P.GlobalJobMode>({}),
  ...each('update rollback', UPDATE),
  rebalance: fields<P.RebalanceConfig>(plain('auto maxMoves')),
  // withCopyDefaults() sets the priority.
  ...plain('mode priority drainWaitMs networksBesideTask explicitZeroWindow'),
})

/** Returns the spec as a copy runs it. It must not be stored if anything was rejected. */
export function sealedService(spec: P.ServiceSpec, context: SealContext): P.ServiceSpec {
  const { task } = spec
  if (task?.networks.length === 0 && !task.container?.networkMode)
    context.reject("the engine's default bridge")
  return withCopyDefaults(SERVICE_FIELDS.seal(spec, context), context.source)
}

/** Adds what every service of a copy has, and no user has to ask for. */
export function withCopyDefaults(spec: P.ServiceSpec, source: string): P.ServiceSpec {
  if (!spec.task) return spec
  const placement = spec.task.placement ?? make(v1.Placement, {})
  const own = placement.constraints.filter(text => !isSealConstraint(text))
  const task = {
    ...spec.task,
    placement: { ...placement, constraints: [...own, sealConstraint(source)] },
    logDriver: spec.task.logDriver?.name ? spec.task.logDriver : COPY_LOG_DRIVER,
  }
  return { ...spec, task, priority: COPY_PRIORITY }
}
