// Declares how each field of a container spec affects authorization.
import type * as P from '../../proto/index.ts'
import { MountType } from '../../proto/index.ts'
import {
  CAPABILITIES,
  hostUnless,
  IPC_MODE,
  LABELS,
  OOM_SCORE,
  SECURITY_OPTIONS,
  VOLUME_DRIVER,
  VOLUME_OPTIONS,
} from './common.ts'
import {
  each,
  type FieldPolicy,
  host,
  list,
  message,
  PLAIN_MAP,
  plain,
  secret,
  sequence,
} from './field.ts'
import { COMMAND, DRIVER_OPTIONS, ENVIRONMENT, HEALTH_TEST } from './hidden-values.ts'
import { isTimeZoneMount, timeZoneHostAccess } from '../data/time-zone.ts'
import { serviceOfMode } from '../service/joined.ts'

export const MOUNT_FIELDS = message<P.Mount>({
  ...plain('type source target readOnly consistency imageSubpath imageId imageContent imageDigest'),
  ...plain('bindPropagation bindCreateSource bindMustExist bindNonRecursive'),
  ...plain('bindReadOnlyNonRecursive bindReadOnlyForceRecursive'),
  ...plain('volumeNoCopy volumeLocality volumeSubpath volumeCreateSubpath volumeExclusive'),
  ...plain('volumeShared'),
  ...plain('tmpfsSizeBytes tmpfsMode tmpfsOptions'),
  // A bundle is looked up only within the task's stack, and `bindVolume` requires host access.
  ...plain('bundle bindVolume'),
  volumeLabels: LABELS,
  volumeDriver: VOLUME_DRIVER,
  volumeOptions: VOLUME_OPTIONS,
  entries: list(message<P.DirectoryEntry>(plain('path uid gid mode linkTarget isFile'))),
})
const CONFINED_MOUNTS: readonly MountType[] = [MountType.VOLUME, MountType.TMPFS, MountType.IMAGE]

/** The meaning of a mount's source depends on the mount type. */
const MOUNT: FieldPolicy<P.Mount> = {
  ...MOUNT_FIELDS,
  hostAccess: mount =>
    CONFINED_MOUNTS.includes(mount.type) || (isTimeZoneMount(mount) && mount.bindVolume === '')
      ? (MOUNT_FIELDS.hostAccess?.(mount) ?? [])
      : [timeZoneHostAccess(mount.source) ?? `host path ${mount.source}`],
  references(mount) {
    const { type, source, volumeDriver: driver, volumeOptions: options } = mount
    // A template can expand to any name that starts with its literal prefix, so replace the rest
    // with a wildcard.
    const name = source.replace(/\{\{.*/s, '*')
    const spec = { annotations: { name, labels: mount.volumeLabels }, driver, options }
    const isNamed = type === MountType.VOLUME && name !== ''
    const stacks = MOUNT_FIELDS.references?.(mount) ?? []
    return isNamed ? [{ kind: 'volume', name, spec }, ...stacks] : stacks
  },
}

const FILE = message<P.FileTarget>(plain('name uid gid mode onChange writable'))
const SECRET = message<P.SecretReference>({
  secretId: { references: id => [{ kind: 'secret', id }] },
  ...plain('secretName'),
  file: FILE,
})
const CONFIG = message<P.ConfigReference>({
  configId: { references: id => [{ kind: 'config', id }] },
  ...plain('configName'),
  file: FILE,
})

const HOOK = message<P.Hook>({
  command: COMMAND,
  ...plain('user dir'),
  privileged: host(isSet => isSet && 'a privileged hook'),
  env: ENVIRONMENT,
})

const STEP_IMAGE = message<P.StepImage>({
  ...plain('name'),
  version: message<P.ImageVersion>(plain('id content digest')),
  registryAuth: secret(''),
})
/** Apart from these fields, a step has no more access than the service's tasks. */
const STEP = message<P.PreStartStep>({
  command: COMMAND,
  ...plain('user dir timeoutMs force'),
  image: STEP_IMAGE,
  privileged: host(isSet => isSet && 'a privileged pre_start step'),
  overrides: message<P.StepOverrides>({
    entrypoint: COMMAND,
    capAdd: CAPABILITIES,
    ...plain('noCommand unprivileged readOnly'),
  }),
  env: ENVIRONMENT,
})

const DEVICE_REQUEST = message<P.DeviceRequest>({
  driver: host(driver => `devices of driver ${driver || '(default)'}`),
  ...plain('count deviceIds capabilities'),
  options: DRIVER_OPTIONS,
})

export const CONTAINER_SPEC = message<P.ContainerSpec>({
  ...plain('image imageId imageContent imageDigest imagePlatforms imageEmulated'),
  ...plain('platform isolation'),
  ...each('command args', COMMAND),
  ...plain('hostname domainname dir user groups init tty openStdin readOnly'),
  ...plain('stopSignal stopGraceMs hosts capDrop pidsLimit shmSizeBytes umask'),
  labels: LABELS,
  env: ENVIRONMENT,
  // The engine accepts only sysctls that are scoped to the container's namespaces.
  sysctls: PLAIN_MAP,
  dns: message<P.DnsConfig>(plain('nameservers search options')),
  ulimits: list(message<P.Ulimit>(plain('name soft hard'))),
  healthcheck: message<P.Healthcheck>({
    test: HEALTH_TEST,
    ...plain('intervalMs timeoutMs startPeriodMs startIntervalMs retries'),
  }),
  pull: message<P.PullOptions>({ registryAuth: secret(''), ...plain('policy') }),
  secrets: list(SECRET),
  configs: list(CONFIG),
  privileged: host(isSet => isSet && 'privileged mode'),
  mounts: list(MOUNT, ({ target }) => target),
  ...each('postStart preStop', sequence(HOOK, 'hooks')),
  preStart: message<P.PreStart>({
    steps: sequence(STEP, 'pre_start steps'),
    serviceImage: STEP_IMAGE,
  }),
  capAdd: CAPABILITIES,
  devices: list(
    message<P.Device>({
      pathOnHost: host(path => `device ${path}`),
      ...plain('pathInContainer permissions'),
    }),
  ),
  deviceRequests: list(DEVICE_REQUEST),
  deviceCgroupRules: list(host(rule => `device rule ${rule}`)),
  pidMode: hostUnless('pid mode'),
  ipcMode: IPC_MODE,
  usernsMode: hostUnless('user namespace'),
  // The access of `service:NAME` depends on that service (manager/access/joined-network.ts).
  networkMode: host(
    mode => !['', 'none'].includes(mode) && !serviceOfMode(mode) && `network mode ${mode}`,
  ),
  cgroupParent: hostUnless('cgroup parent'),
  cgroupnsMode: hostUnless('cgroup namespace', ['', 'private']),
  runtime: hostUnless('runtime', ['', 'runc']),
  oomScoreAdj: OOM_SCORE,
  securityOptions: SECURITY_OPTIONS,
})
