// Converts a stack service to the settings that its tasks receive, with defaults applied and
// templates expanded. The settings are named after Compose's keys. This file does not use
// services/compose/write, because doing so could mask a bug in the loader.
import { make } from '../../proto/codec.ts'
import {
  type ContainerSpec,
  type Mount,
  MountType,
  type NetworkAttachmentSpec,
  type Port,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
  v1,
} from '../../proto/index.ts'
import {
  ANONYMOUS_LABEL,
  IMAGE_LABEL,
  type Stack,
  STACK_LABEL,
} from '../../services/compose/stack.ts'
import { defaultUpdate, withDefaults } from '../../services/spec/defaults.ts'
import { expandTask } from '../../services/template/expand.ts'
import { cpusOf } from './compose-deploy.ts'
import { setOf, type Settings } from './model.ts'
import { buildOf, hostsOf, pairsOf } from './skein-build.ts'

const NANOS = 1e9
const MODES = {
  replicated: 'replicated',
  global: 'global',
  replicatedJob: 'replicated-job',
  globalJob: 'global-job',
}
const DEPENDENCY_CONDITIONS = ['started', 'healthy', 'completed_successfully']

export function serviceOf(key: string, stack: Stack): Settings {
  const spec = withDefaults(stack.services.get(key) ?? {})
  const task = expandTask({ ...make(v1.Task, { slot: 1 }), spec: spec.task }, make(v1.Node, {}))
  const container = task.container ?? make(v1.ContainerSpec, {})
  const keyOf = (name: string): string =>
    [...stack.services].find(([, other]) => other.annotations?.name === name)?.[0] ?? name
  const modeOf = (mode: string): string => mode.replace(/(?<=^service:).*/, keyOf)
  const build = stack.builds.find(({ service }) => service === key)
  const dependencies = (spec.rollout?.dependsOn ?? []).map(
    ({ service, condition, optional, restart }) =>
      [
        keyOf(service),
        { condition: `service_${DEPENDENCY_CONDITIONS[condition]}`, required: !optional, restart },
      ] as const,
  )
  return {
    ...processOf(container),
    ...isolationOf(container),
    build: build && buildOf(build),
    pid: modeOf(container.pidMode),
    ipc: modeOf(container.ipcMode),
    network_mode: modeOf(container.networkMode),
    networks: new Map(task.networks.map(each => [each.target, attachmentOf(each)])),
    ports: portsOf(spec.endpoint?.ports ?? []),
    volumes: new Map(container.mounts.map(mount => [mount.target, mountOf(mount)])),
    secrets: new Map(container.secrets.map(each => fileOf(each.secretName, each, '/run/secrets'))),
    configs: new Map(container.configs.map(each => fileOf(each.configName, each, ''))),
    depends_on: new Map(dependencies),
    logging: { driver: task.logDriver?.name, options: mapOf(task.logDriver?.options) },
    ...swapOf(task),
    deploy: deployOf(spec, task),
  }
}

export function mapOf(record: Settings | null | undefined): ReadonlyMap<string, unknown> {
  return new Map(Object.entries(record ?? {}))
}

/** Returns the labels without Skein's internal stack and image labels. */
export function labelsOf(labels: Settings | null | undefined): ReadonlyMap<string, unknown> {
  return new Map([...mapOf(labels)].filter(([key]) => key !== STACK_LABEL && key !== IMAGE_LABEL))
}

function processOf(container: ContainerSpec): Settings {
  const health = container.healthcheck
  const hooksOf = (hooks: ContainerSpec['postStart']): ReadonlyMap<string, Settings> =>
    indexed(
      hooks.map(({ dir, env, ...rest }) => ({
        ...rest,
        working_dir: dir,
        environment: pairsOf(env),
      })),
    )
  return {
    image: container.image,
    platform: container.platform,
    pull_policy: container.pull?.policy,
    entrypoint: container.command,
    command: container.args,
    environment: pairsOf(container.env),
    labels: labelsOf(container.labels),
    working_dir: container.dir,
    user: container.user,
    group_add: container.groups,
    init: container.init,
    tty: container.tty,
    stdin_open: container.openStdin,
    stop_signal: container.stopSignal,
    stop_grace_period: String(container.stopGraceMs),
    pre_start: indexed(
      (container.preStart?.steps ?? []).map(({ image, command, user, privileged, dir, env }) => ({
        image: image?.name ?? container.image,
        command,
        user,
        privileged,
        working_dir: dir,
        environment: pairsOf(env),
      })),
    ),
    post_start: hooksOf(container.postStart),
    pre_stop: hooksOf(container.preStop),
    healthcheck:
      health?.test[0] === 'NONE'
        ? { test: health.test }
        : {
            test: health?.test,
            interval: health?.intervalMs,
            timeout: health?.timeoutMs,
            start_period: health?.startPeriodMs,
            start_interval: health?.startIntervalMs,
            retries: health?.retries,
          },
    hostname: container.hostname,
    domainname: container.domainname,
    extra_hosts: hostsOf(container.hosts),
    dns: container.dns?.nameservers,
    dns_search: container.dns?.search,
    dns_opt: container.dns?.options,
  }
}

function isolationOf(container: ContainerSpec): Settings {
  const devices = container.devices.map(
    ({ pathOnHost: source, pathInContainer: target, permissions }) =>
      ({ source, target, permissions }) as const,
  )
  // Compose lists Container Device Interface (CDI) devices together with device files.
  const cdi = container.deviceRequests
    .flatMap(({ driver, deviceIds, capabilities }) =>
      driver === 'cdi' && capabilities.length === 0 ? deviceIds : [],
    )
    .map(id => ({ source: id, target: id, permissions: 'rwm' }))
  const requests = container.deviceRequests
    .filter(({ driver, capabilities }) => driver !== 'cdi' || capabilities.length > 0)
    .map(({ deviceIds, options, ...rest }) => ({
      ...rest,
      device_ids: deviceIds,
      options: mapOf(options),
    }))
  return {
    read_only: container.readOnly,
    privileged: container.privileged,
    cap_add: container.capAdd,
    cap_drop: container.capDrop,
    security_opt: container.securityOptions,
    sysctls: mapOf(container.sysctls),
    ulimits: new Map(container.ulimits.map(({ name, soft, hard }) => [name, { soft, hard }])),
    devices: new Map([...devices, ...cdi].map(device => [device.target, device])),
    device_cgroup_rules: container.deviceCgroupRules,
    gpus: indexed(requests),
    oom_score_adj: container.oomScoreAdj,
    shm_size: container.shmSizeBytes,
    userns_mode: container.usernsMode,
    cgroup: container.cgroupnsMode,
    cgroup_parent: container.cgroupParent,
    runtime: container.runtime,
    isolation: container.isolation,
  }
}

function indexed(items: readonly Settings[]): ReadonlyMap<string, Settings> {
  return new Map(items.map((item, i) => [String(i), item]))
}

function attachmentOf(attachment: NetworkAttachmentSpec): Settings {
  return {
    aliases: setOf(attachment.aliases),
    driver_opts: mapOf(attachment.driverOptions),
    ipv4_address: attachment.addresses.join(),
    ipv6_address: attachment.ipv6Addresses.join(),
  }
}

function portsOf(ports: readonly Port[]): ReadonlyMap<string, Settings> {
  const keyOf = ({ published, target, protocol }: Port): string =>
    `${published}:${target}/${v1.PortProtocol[protocol]?.toLowerCase()}`
  const addresses = new Map<string, readonly string[]>()
  for (const port of ports)
    addresses.set(keyOf(port), [...(addresses.get(keyOf(port)) ?? []), port.hostIp || '0.0.0.0'])
  return new Map(
    ports.map(port => [
      keyOf(port),
      {
        name: port.name,
        published: String(port.published),
        mode: v1.PublishMode[port.mode]?.toLowerCase(),
        host_ip: addresses.get(keyOf(port))?.toSorted(),
      },
    ]),
  )
}

function mountOf(mount: Mount): Settings {
  const recursive = {
    disabled: mount.bindNonRecursive,
    writable: mount.bindReadOnlyNonRecursive,
    readonly: mount.bindReadOnlyForceRecursive,
  }
  return {
    type: v1.MountType[mount.type]?.toLowerCase(),
    source: ANONYMOUS_LABEL in mount.volumeLabels ? '' : mount.source,
    read_only: mount.readOnly,
    consistency: mount.consistency,
    bind: {
      propagation: mount.bindPropagation,
      create_host_path: mount.type === MountType.BIND && !mount.bindMustExist,
      recursive: Object.entries(recursive).find(([, isOn]) => isOn)?.[0],
    },
    volume: { nocopy: mount.volumeNoCopy, subpath: mount.volumeSubpath },
    tmpfs: { size: mount.tmpfsSizeBytes, mode: mount.tmpfsMode, options: mount.tmpfsOptions },
    image: { subpath: mount.imageSubpath },
  }
}

function fileOf(
  source: string,
  { file }: Pick<ContainerSpec['secrets'][number], 'file'>,
  directory: string,
): readonly [string, Settings] {
  const { name = '', uid, gid, mode = 0 } = file ?? {}
  return [
    name.startsWith('/') ? name : `${directory}/${name}`,
    { source, uid, gid, mode: `0${mode.toString(8)}` },
  ]
}

/** Compose's limit covers memory plus swap, whereas the spec's limit covers only swap. */
function swapOf({ resources }: TaskSpec): Settings {
  const swap = resources?.swapBytes ?? undefined
  return {
    memswap_limit:
      swap === undefined || swap < 0 ? swap : swap + (resources?.limits?.memoryBytes ?? 0),
    mem_swappiness: resources?.swappiness?.toString(),
  }
}

function deployOf(spec: ServiceSpec, task: TaskSpec): Settings {
  const { limits, reservations } = task.resources ?? {}
  const { placement, restart } = task
  return {
    mode: spec.mode && MODES[spec.mode],
    replicas: (spec.replicated?.replicas ?? spec.replicatedJob?.totalCompletions)?.toString(),
    endpoint_mode: v1.EndpointMode[spec.endpoint?.mode ?? 0]?.toLowerCase(),
    labels: labelsOf(spec.annotations?.labels),
    placement: {
      constraints: placement?.constraints,
      preferences: placement?.preferences,
      max_replicas_per_node: placement?.maxReplicasPerNode,
    },
    resources: {
      limits: {
        cpus: cpusOf((limits?.nanoCpus ?? 0) / NANOS),
        memory: limits?.memoryBytes,
        pids: task.container?.pidsLimit,
      },
      reservations: {
        cpus: cpusOf((reservations?.nanoCpus ?? 0) / NANOS),
        memory: reservations?.memoryBytes,
        generic_resources: reservations?.generic.map(({ kind, count }) => ({
          discrete_resource_spec: { kind, value: count },
        })),
      },
    },
    restart_policy: restart && {
      condition: wordOf(v1.RestartCondition[restart.condition]),
      delay: restart.delayMs,
      max_attempts: restart.maxAttempts,
      window: restart.windowMs,
    },
    update_config: updateOf(spec.update),
    rollback_config: updateOf(spec.rollback),
  }
}

function updateOf(given: UpdateConfig | null): Settings {
  // Jobs have no update policy.
  const update = given ?? defaultUpdate()
  return {
    parallelism: update.parallelism,
    delay: update.delayMs,
    failure_action: wordOf(v1.UpdateFailureAction[update.failureAction]).replace('failure-', ''),
    monitor: update.monitorMs,
    max_failure_ratio: update.maxFailureRatio,
    order: wordOf(v1.UpdateOrder[update.order]),
  }
}

/** Converts an enum name such as `ON_FAILURE` to `on-failure`. */
function wordOf(name = ''): string {
  return name.toLowerCase().replaceAll('_', '-')
}
