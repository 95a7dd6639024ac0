// Declares the container fields of the Engine API, up to version 1.51.
// @see moby api/swagger.yaml: ContainerConfig, HostConfig, Resources, Mount, EndpointSettings
import type Dockerode from 'dockerode'
import * as common from './common.ts'
import * as values from './hidden-values.ts'
import { asObject } from '../../runtime/json.ts'
import {
  type DockerFieldDeclarations,
  type DockerField,
  each,
  hidden,
  host,
  hostIf,
  like,
  plain,
  stringMap,
  strings,
  struct,
  text,
} from './docker-field.ts'
import { timeZoneFileOf, timeZoneHostAccess } from '../data/time-zone.ts'

/** Agents, engines and monitoring tools identify containers and volumes by these labels. */
const RESERVED_LABEL = /^(?:com\.docker\.swarm\.|io\.skein\.(?!exclusive$|depends_on$))/

export const LABELS: DockerField = {
  ...like(common.LABELS, stringMap),
  hostAccess: labels =>
    Object.keys(asObject(labels))
      .filter(key => RESERVED_LABEL.test(key))
      .map(key => `reserved label ${key}`),
}

export const ENV: DockerField = like(values.ENVIRONMENT, strings)
export const COMMAND: DockerField = like(values.COMMAND, strings)
const DRIVER_OPTIONS: DockerField = like(values.DRIVER_OPTIONS, stringMap)
export const VOLUME_DRIVER: DockerField = like(common.VOLUME_DRIVER, text)
export const VOLUME_OPTIONS: DockerField = like(common.VOLUME_OPTIONS, stringMap)

const isLocalLog = (driver: string): boolean => common.LOCAL_LOG_DRIVERS.includes(driver)

/**
 * An empty list grants host access, because it overrides the engine's default list of protected
 * paths under /proc and /sys.
 */
const protectedPaths = (name: string): DockerField => ({ ...host(name), isSetWhenEmpty: true })

/** The access that this mode grants depends on the container (manager/access/joined-network.ts). */
export const JOINED_CONTAINER = /^container:([0-9a-f]{64})$/

const networkMode = (mode: string): string | false =>
  /^host$|:/.test(mode) && `network mode ${mode}`

const MOUNT = struct({
  Type: hostIf(type => !/^(?:volume|tmpfs|image)$/.test(type) && 'a host path'),
  Source: hostIf(source => timeZoneHostAccess(source) ?? false),
  Target: plain,
  ReadOnly: plain,
  Consistency: plain,
  BindOptions: {
    ...struct({
      Propagation: plain,
      NonRecursive: plain,
      CreateMountpoint: plain,
      ReadOnlyNonRecursive: plain,
      ReadOnlyForceRecursive: plain,
    }),
    hostAccess: () => ['bind mount options'],
  },
  VolumeOptions: struct({
    NoCopy: plain,
    Labels: LABELS,
    DriverConfig: struct({ Name: VOLUME_DRIVER, Options: VOLUME_OPTIONS }),
    Subpath: plain,
  }),
  TmpfsOptions: struct({ SizeBytes: plain, Mode: plain, Options: plain }),
  ImageOptions: struct({ Subpath: plain }),
  ClusterOptions: host('a cluster volume'),
} satisfies DockerFieldDeclarations<Dockerode.MountSettings>)

const LOG_CONFIG: DockerField = struct({
  Type: hostIf(name => !isLocalLog(name) && `log driver ${name}`),
  Config: DRIVER_OPTIONS,
})

const blockDevices = host('block device limits')

/** The fields that `docker update` can change. */
const UPDATABLE = {
  BlkioDeviceReadBps: blockDevices,
  BlkioDeviceReadIOps: blockDevices,
  BlkioDeviceWriteBps: blockDevices,
  BlkioDeviceWriteIOps: blockDevices,
  BlkioWeight: plain,
  BlkioWeightDevice: blockDevices,
  CgroupParent: host('a cgroup parent'),
  CpuCount: plain,
  CpuPercent: plain,
  CpuPeriod: plain,
  CpuQuota: plain,
  CpuRealtimePeriod: plain,
  CpuRealtimeRuntime: plain,
  CpuShares: plain,
  CpusetCpus: plain,
  CpusetMems: plain,
  DeviceCgroupRules: host('device rules'),
  DeviceRequests: {
    ...host('device requests'),
    hide: (requests: unknown) => hidden(each(struct({ Options: DRIVER_OPTIONS })), requests),
  },
  Devices: host('devices'),
  DiskQuota: plain,
  IOMaximumBandwidth: plain,
  IOMaximumIOps: plain,
  Init: plain,
  KernelMemory: plain,
  KernelMemoryTCP: plain,
  Memory: plain,
  MemoryReservation: plain,
  MemorySwap: plain,
  MemorySwappiness: plain,
  NanoCpus: plain,
  OomKillDisable: plain,
  PidsLimit: plain,
  RestartPolicy: struct({ Name: plain, MaximumRetryCount: plain }),
  Ulimits: each(struct({ Name: plain, Soft: plain, Hard: plain })),
}

export const CONTAINER_UPDATE: DockerField = struct(UPDATABLE)

export const HOST_CONFIG: DockerField = struct({
  ...UPDATABLE,
  // Container runtimes interpret annotations, for example as properties of the container's systemd
  // unit.
  Annotations: host('runtime annotations'),
  AutoRemove: plain,
  // `name:/path:ro` mounts a named volume and `/path` an anonymous one. Neither grants host access.
  Binds: hostIf(
    bind =>
      bind.includes(':') &&
      !/^[a-z0-9][\w.-]*:/i.test(bind) &&
      !timeZoneFileOf(bind) &&
      (timeZoneHostAccess(bind.split(':')[0]) ?? `host path ${bind.split(':')[0]}`),
  ),
  CapAdd: like(common.CAPABILITIES, strings),
  CapDrop: plain,
  Capabilities: host('a list of capabilities'),
  Cgroup: host('the cgroup of another container'),
  CgroupnsMode: hostIf(mode => mode !== 'private' && `cgroup namespace ${mode}`),
  ConsoleSize: plain,
  // This file is written by the client, not by the engine.
  ContainerIDFile: plain,
  Dns: plain,
  DnsOptions: plain,
  DnsSearch: plain,
  ExtraHosts: plain,
  GroupAdd: plain,
  IpcMode: like(common.IPC_MODE, text),
  Isolation: plain,
  // The cluster implements links. Links that are passed on to the engine are checked in
  // docker-create.ts.
  Links: plain,
  LogConfig: LOG_CONFIG,
  MaskedPaths: protectedPaths('MaskedPaths'),
  Mounts: each({ ...MOUNT, isHarmless: mount => timeZoneFileOf(mount) !== undefined }),
  NetworkMode: hostIf(mode => !JOINED_CONTAINER.test(mode) && networkMode(mode)),
  OomScoreAdj: like(common.OOM_SCORE, Number),
  PidMode: hostIf(mode => `pid mode ${mode}`),
  PortBindings: each(each(struct({ HostIp: plain, HostPort: plain }))),
  Privileged: host('privileged mode'),
  PublishAllPorts: plain,
  ReadonlyPaths: protectedPaths('ReadonlyPaths'),
  ReadonlyRootfs: plain,
  Runtime: hostIf(name => name !== 'runc' && `runtime ${name}`),
  SecurityOpt: like(common.SECURITY_OPTIONS, strings),
  ShmSize: plain,
  StorageOpt: host('storage driver options'),
  // Container runtimes accept only sysctls that are scoped to the container's namespaces.
  Sysctls: plain,
  Tmpfs: plain,
  UTSMode: hostIf(mode => `uts mode ${mode}`),
  Umask: plain,
  UsernsMode: hostIf(mode => `user namespace ${mode}`),
  VolumeDriver: VOLUME_DRIVER,
  VolumesFrom: host('the volumes of another container'),
} satisfies DockerFieldDeclarations<Dockerode.HostConfig>)

export const ENDPOINT: DockerField = struct({
  Aliases: plain,
  DriverOpts: DRIVER_OPTIONS,
  GwPriority: plain,
  IPAMConfig: struct({ IPv4Address: plain, IPv6Address: plain, LinkLocalIPs: plain }),
  Links: plain,
  MacAddress: plain,
  // The engine assigns these fields. Clients send them back when they recreate a container.
  DNSNames: plain,
  EndpointID: plain,
  Gateway: plain,
  GlobalIPv6Address: plain,
  GlobalIPv6PrefixLen: plain,
  IPAddress: plain,
  IPPrefixLen: plain,
  IPv6Gateway: plain,
  NetworkID: plain,
} satisfies DockerFieldDeclarations<Omit<Dockerode.EndpointSettings, 'GlobalIPV6PrefixLen'>>)

/**
 * Endpoint settings for a predefined engine network are forwarded to the engine, which may look up
 * the network by `NetworkID` instead of by name.
 */
export function endpointAccess(network: string, endpoint: unknown): readonly string[] {
  const id = text(asObject(endpoint)['NetworkID'] ?? '')
  const isOther = /^(?:|default|bridge|none|nat)$/.test(network) && !/^(?:|bridge|none)$/.test(id)
  return [networkMode(network), isOther && `engine network ${id}`].filter(is => is !== false)
}

const CONFIG = {
  ArgsEscaped: plain,
  AttachStderr: plain,
  AttachStdin: plain,
  AttachStdout: plain,
  Cmd: COMMAND,
  Domainname: plain,
  Entrypoint: COMMAND,
  Env: ENV,
  ExposedPorts: plain,
  Healthcheck: struct({
    Test: like(values.HEALTH_TEST, strings),
    Interval: plain,
    Timeout: plain,
    Retries: plain,
    StartPeriod: plain,
    StartInterval: plain,
  } satisfies DockerFieldDeclarations<Dockerode.HealthConfig>),
  Hostname: plain,
  Image: plain,
  Labels: LABELS,
  MacAddress: plain,
  NetworkDisabled: plain,
  OnBuild: plain,
  OpenStdin: plain,
  Shell: plain,
  StdinOnce: plain,
  StopSignal: plain,
  StopTimeout: plain,
  Tty: plain,
  User: plain,
  Volumes: plain,
  WorkingDir: plain,
}

/** The settings that a container and an image have in common. */
export const CONTAINER_CONFIG: DockerField = struct(CONFIG)

/**
 * Older engines also read HostConfig fields at the top level of the body. Those top-level fields
 * are not declared, so they require host access.
 */
export const CONTAINER_CREATE: DockerField = struct({
  ...CONFIG,
  HostConfig: HOST_CONFIG,
  NetworkingConfig: struct({
    EndpointsConfig: {
      ...each(ENDPOINT),
      hostAccess: all => Object.entries(asObject(all)).flatMap(entry => endpointAccess(...entry)),
    },
  }),
  // dockerode repeats the query parameters in the body, where the engine ignores them.
  name: plain,
  platform: plain,
} satisfies DockerFieldDeclarations<Dockerode.ContainerCreateOptions>)

export const EXEC_CREATE: DockerField = struct({
  AttachStderr: plain,
  AttachStdin: plain,
  AttachStdout: plain,
  Cmd: plain,
  ConsoleSize: plain,
  // docker-py repeats the container ID from the URL here. The engine ignores it.
  Container: plain,
  Detach: plain,
  DetachKeys: plain,
  Env: ENV,
  Privileged: host('privileged mode'),
  Tty: plain,
  User: plain,
  WorkingDir: plain,
} satisfies DockerFieldDeclarations<Dockerode.ExecCreateOptions>)

export const EXEC_START: DockerField = struct({
  ConsoleSize: plain,
  Detach: plain,
  Tty: plain,
  // These are dockerode's client-side options. The engine ignores them.
  hijack: plain,
  stdin: plain,
} satisfies DockerFieldDeclarations<Dockerode.ExecStartOptions>)
