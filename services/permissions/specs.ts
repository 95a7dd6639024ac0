// Declares how each field of a spec affects authorization.
import type * as P from '../../proto/index.ts'
import { hostUnless, LABELS, LOCAL_LOG_DRIVERS, VOLUME_DRIVER, VOLUME_OPTIONS } from './common.ts'
import { CONTAINER_SPEC } from './container.ts'
import { ENGINE_CONFIG } from './docker-create.ts'
import {
  each,
  type FieldPolicy,
  host,
  list,
  message,
  operational,
  PLAIN_MAP,
  plain,
  secret,
} from './field.ts'
import { COMMAND, DRIVER_OPTIONS, NETWORK_OPTIONS } from './hidden-values.ts'
import { ROUTES } from './routes.ts'

export const NO_BYTES: Uint8Array = new Uint8Array()

/** No Compose file declares the cluster's own objects, and constraints refer to node labels. */
export const ANNOTATIONS = message<P.Annotations>({ ...plain('name'), labels: PLAIN_MAP })
const OWNED_ANNOTATIONS = message<P.Annotations>({ ...plain('name'), labels: LABELS })

const RESOURCES = message<P.Resources>({
  ...plain('nanoCpus memoryBytes'),
  generic: list(message<P.GenericResource>(plain('kind count names'))),
})

export const LOG_DRIVER = message<P.LogDriver>({
  name: hostUnless('log driver', LOCAL_LOG_DRIVERS),
  options: DRIVER_OPTIONS,
})

export const NETWORK_ATTACHMENT = message<P.NetworkAttachmentSpec>({
  target: { references: id => [{ kind: 'network', id }] },
  ...plain('aliases addresses ipv6Addresses mac links gatewayPriority'),
  driverOptions: DRIVER_OPTIONS,
})

export const TASK_SPEC = message<P.TaskSpec>({
  container: CONTAINER_SPEC,
  resources: message<P.ResourceRequirements>({
    ...each('limits reservations', RESOURCES),
    ...plain('swapBytes swappiness'),
  }),
  restart: message<P.RestartPolicy>(
    plain('condition delayMs delayNs maxAttempts windowMs windowNs unlessCompleted unlessFailed'),
  ),
  placement: message<P.Placement>({
    ...plain('constraints maxReplicasPerNode strategy'),
    preferences: list(message<P.PlacementPreference>(plain('spread'))),
    platforms: list(message<P.Platform>(plain('architecture os'))),
  }),
  networks: list(NETWORK_ATTACHMENT, ({ target }) => target),
  logDriver: LOG_DRIVER,
  forceUpdate: operational(),
})

const PORTS = list(message<P.Port>(plain('name protocol target published mode hostIp clientIp')))
const UPDATE = message<P.UpdateConfig>({
  ...plain('parallelism delayMs delayNs failureAction maxFailureRatio order'),
  ...plain('monitorMs monitorNs monitorSet defaultOrder orderSet sharesData sharesDatabase'),
})
const ROLLOUT = message<P.RolloutConfig>({
  dependsOn: operational(
    list(
      message<P.Dependency>({
        service: { references: name => [{ kind: 'service', name }] },
        ...plain('condition optional restart'),
      }),
    ),
  ),
  waitLimitMs: operational(),
  // A hook runs its command with the same access as the service's tasks.
  ...each(
    'before after',
    message<P.RolloutHook>({ command: COMMAND, ...plain('timeoutMs force'), limits: RESOURCES }),
  ),
  canary: operational(message<P.Canary>(plain('tasks bakeMs manual'))),
})

const SERVICE_FIELDS = message<P.ServiceSpec>({
  // Templates can copy labels into environment variables and mount sources.
  annotations: OWNED_ANNOTATIONS,
  task: TASK_SPEC,
  endpoint: message<P.EndpointSpec>({ ...plain('mode'), ports: PORTS }),
  rollout: ROLLOUT,
  routes: ROUTES,
  ...plain('mode'),
  replicated: operational(message<P.ReplicatedMode>(plain('replicas'))),
  replicatedJob: operational(message<P.ReplicatedJobMode>(plain('maxConcurrent totalCompletions'))),
  global: message<P.GlobalMode>({}),
  globalJob: message<P.GlobalJobMode>({}),
  ...each('update rollback', operational(UPDATE)),
  rebalance: operational(message<P.RebalanceConfig>(plain('auto maxMoves'))),
  autoscale: operational(message<P.Autoscale>(plain('min max cpus requests suspended'))),
  schedule: operational(
    message<P.Schedule>(plain('cron timeZone overlap catchUp deadlineMs scheduledOnly')),
  ),
  drainWaitMs: operational(),
  priority: operational(),
  ...each('networksBesideTask explicitZeroWindow', operational<boolean>()),
})

/**
 * Resolves a leading `{{.Service.Name}}` in volume names, so that they can be authorized by their
 * prefix.
 */
export const SERVICE_SPEC: FieldPolicy<P.ServiceSpec> = {
  ...SERVICE_FIELDS,
  references(spec) {
    const { task, annotations } = spec
    const container = task?.container ?? null
    const mounts = (container?.mounts ?? []).map(mount => ({
      ...mount,
      source: mount.source.replace(/^\{\{ *\.Service\.Name *\}\}/, () => annotations?.name ?? ''),
    }))
    const named = task && { ...task, container: container && { ...container, mounts } }
    return SERVICE_FIELDS.references?.({ ...spec, task: named }) ?? []
  },
}

/** Only the name, the ports, the node and the networks of an existing container can change. */
export const STANDALONE_CONTAINER_SPEC = message<P.StandaloneContainerSpec>({
  annotations: operational(OWNED_ANNOTATIONS),
  task: { ...TASK_SPEC, behavior: ({ container, logDriver }) => ({ container, logDriver }) },
  engineConfig: ENGINE_CONFIG,
  asked: { hide: body => ENGINE_CONFIG.hide?.(body) ?? body },
  files: {
    ...list(host<P.HostFile>(({ path }) => `host path ${path}`)),
    ...secret<readonly P.HostFile[]>([]),
  },
  uploads: secret<P.Uploads>(undefined as never),
  ports: operational(PORTS),
  routes: ROUTES,
  portRanges: operational(list(message<P.PortRange>(plain('place first last')))),
  restartPolicy: operational(),
  ...plain('autoRemove clientNodeId'),
})

export const NETWORK_SPEC = message<P.NetworkSpec>({
  annotations: operational(OWNED_ANNOTATIONS),
  // Networks that use the engine's native drivers attach to the host's interfaces.
  driver: hostUnless('network driver', ['', 'overlay']),
  configFrom: hostUnless('network configuration'),
  ...plain('askedDriver internal attachable ingress encrypted ipv6 mtu sealed'),
  ...each(
    'ipam ipv6Ipam',
    operational(
      list(message<P.IpamConfig>({ ...plain('subnet gateway range'), reserved: PLAIN_MAP })),
    ),
  ),
  driverOptions: NETWORK_OPTIONS,
})

export const VOLUME_SPEC = message<P.VolumeSpec>({
  annotations: OWNED_ANNOTATIONS,
  driver: VOLUME_DRIVER,
  options: VOLUME_OPTIONS,
})

const DRIVER = message<P.Driver>({ ...plain('name'), options: DRIVER_OPTIONS })

export const SECRET_SPEC = message<P.SecretSpec>({
  annotations: OWNED_ANNOTATIONS,
  data: secret(NO_BYTES),
  ...each('driver templating', DRIVER),
})

export const CONFIG_SPEC = message<P.ConfigSpec>({
  annotations: OWNED_ANNOTATIONS,
  data: { hide: () => NO_BYTES },
  templating: DRIVER,
})
