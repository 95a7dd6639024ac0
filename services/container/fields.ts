// The single table of container fields. It lists each field's limits and its name in the wire
// format, the CLI, compose files, the Docker API and the engine's create body. Flags, parsers,
// serializers and validation all iterate over this table. To add a field, see
// docs/contributing/add-a-field.md.
import type { ContainerSpec } from '../../proto/index.ts'
import { checkKeys } from '../spec/check.ts'
import { isSignal } from '../spec/kernel-names.ts'
import * as checks from './checks.ts'
import { each, namespace, oneOf, only } from './checks.ts'
import { deviceRequests, devices } from './devices.ts'
import { dns } from './dns.ts'
import { healthcheck } from './healthcheck.ts'
import { hooks } from './hooks.ts'
import { hosts } from './hosts.ts'
import type { FieldValidator, ContainerFieldType } from './kind.ts'
import { commandLine, duration, integer, map, size, text, texts, truth } from './kinds.ts'
import { checkSecurityOption } from './security.ts'
import { ulimits } from './ulimits.ts'
import { umask } from './umask.ts'

/**
 * A field's name in each format. A name is omitted if the format does not have the field or if
 * custom code handles it.
 */
export interface ContainerField<T> {
  readonly kind: ContainerFieldType<T>
  /** The flag for `service create` and `service update`, and its help text. */
  readonly flag?: readonly [option: string, what: string]
  /** The field's key in the service section of a compose file. */
  readonly compose?: string
  /** The field's name in Docker's ContainerSpec. If an update omits the field, it is reset. */
  readonly docker?: string
  /**
   * The field's name in ContainerSpec, if the field is a Skein extension. Docker clients do not
   * send such fields back, so the current value is preserved if an update omits the field.
   */
  readonly own?: string
  /** The field's name in the engine's create body, or in that body's HostConfig. */
  readonly config?: string
  readonly hostConfig?: string
  /** Additional validation, which runs after the field type's own check. */
  readonly check?: FieldValidator<T>
}

/** Fields that are handled by custom code in every format, instead of by this table. */
export const SPECIAL = [
  'image',
  'mounts',
  'secrets',
  'configs',
  'pull',
  'networkMode',
  'preStart',
] as const satisfies readonly (keyof ContainerSpec)[]

export type FieldName = Exclude<keyof ContainerSpec, (typeof SPECIAL)[number]>
export type ContainerFieldValue<K extends FieldName> = NonNullable<ContainerSpec[K]>

export const FIELDS: { readonly [K in FieldName]: ContainerField<ContainerFieldValue<K>> } = {
  labels: {
    kind: map,
    flag: ['--container-label <K=V>', "label for the service's containers"],
    docker: 'Labels',
    check: checkKeys,
  },
  command: {
    kind: commandLine,
    check: checks.checkArguments,
    flag: ['--entrypoint <command>', "override the image's ENTRYPOINT"],
    docker: 'Command',
    config: 'Entrypoint',
  },
  args: { kind: commandLine, docker: 'Args', config: 'Cmd', check: checks.checkArguments },
  hostname: {
    kind: text,
    flag: ['--hostname <name>', 'container host name (templates allowed)'],
    compose: 'hostname',
    docker: 'Hostname',
    config: 'Hostname',
    check: checks.checkHostname,
  },
  domainname: {
    kind: text,
    flag: ['--domainname <name>', 'container domain name'],
    compose: 'domainname',
    own: 'Domainname',
    config: 'Domainname',
    check: only(checks.isDomain, 'is not a valid domain name'),
  },
  env: { kind: texts, docker: 'Env', check: checks.checkEnv },
  dir: {
    kind: text,
    flag: ['-w, --workdir <dir>', 'working directory'],
    compose: 'working_dir',
    docker: 'Dir',
    config: 'WorkingDir',
    check: checks.checkDir,
  },
  user: {
    kind: text,
    flag: ['-u, --user <user>', 'user name or UID, optionally followed by :group'],
    docker: 'User',
    config: 'User',
    check: only(
      user => /^[^\s:]+(?::[^\s:]+)?$/.test(user),
      'must have the form USER or USER:GROUP',
    ),
  },
  groups: {
    kind: texts,
    flag: ['--group <GROUP>', "supplementary group for the container's user"],
    compose: 'group_add',
    docker: 'Groups',
    hostConfig: 'GroupAdd',
    check: each(only(group => /^[^\s:]+$/.test(group), 'is not a valid group name or ID')),
  },
  init: {
    kind: truth,
    flag: ['--init', 'run an init process that forwards signals and reaps processes'],
    compose: 'init',
    docker: 'Init',
    hostConfig: 'Init',
  },
  stopSignal: {
    kind: text,
    flag: ['--stop-signal <signal>', 'signal to stop the container'],
    compose: 'stop_signal',
    docker: 'StopSignal',
    config: 'StopSignal',
    check: only(isSignal, 'is not a valid signal'),
  },
  stopGraceMs: {
    kind: duration,
    flag: [
      '--stop-grace-period <duration>',
      'time to wait before killing a container that does not stop (default: 10s)',
    ],
    compose: 'stop_grace_period',
    docker: 'StopGracePeriod',
  },
  tty: {
    kind: truth,
    flag: ['-t, --tty', 'allocate a pseudo-TTY'],
    compose: 'tty',
    docker: 'TTY',
    config: 'Tty',
  },
  openStdin: { kind: truth, compose: 'stdin_open', docker: 'OpenStdin', config: 'OpenStdin' },
  readOnly: {
    kind: truth,
    flag: ['--read-only', "mount the container's root file system as read-only"],
    compose: 'read_only',
    docker: 'ReadOnly',
    hostConfig: 'ReadonlyRootfs',
  },
  privileged: {
    kind: truth,
    flag: ['--privileged', 'give the containers extended privileges on the host'],
    compose: 'privileged',
    own: 'Privileged',
    hostConfig: 'Privileged',
  },
  healthcheck: {
    kind: healthcheck,
    compose: 'healthcheck',
    docker: 'Healthcheck',
    config: 'Healthcheck',
  },
  hosts: { kind: hosts, compose: 'extra_hosts', docker: 'Hosts', hostConfig: 'ExtraHosts' },
  dns: { kind: dns, docker: 'DNSConfig' },
  sysctls: {
    kind: map,
    flag: ['--sysctl <K=V>', 'kernel parameter to set in the containers'],
    compose: 'sysctls',
    docker: 'Sysctls',
    hostConfig: 'Sysctls',
  },
  capAdd: {
    kind: texts,
    compose: 'cap_add',
    docker: 'CapabilityAdd',
    hostConfig: 'CapAdd',
    check: each(only(checks.isCapability, 'is not a known capability')),
  },
  capDrop: {
    kind: texts,
    compose: 'cap_drop',
    docker: 'CapabilityDrop',
    hostConfig: 'CapDrop',
    check: each(only(checks.isCapability, 'is not a known capability')),
  },
  ulimits: { kind: ulimits, compose: 'ulimits', docker: 'Ulimits', hostConfig: 'Ulimits' },
  devices: { kind: devices, own: 'Devices' },
  deviceCgroupRules: {
    kind: texts,
    flag: [
      '--device-cgroup-rule <rule>',
      "device cgroup rule that allows access to a class of devices, e.g. 'c 189:* rmw'",
    ],
    compose: 'device_cgroup_rules',
    own: 'DeviceCgroupRules',
    hostConfig: 'DeviceCgroupRules',
    check: each(
      only(
        rule => /^[abc] (?:\d+|\*):(?:\d+|\*) [rwm]{1,3}$/.test(rule),
        'must have the form TYPE MAJOR:MINOR ACCESS, such as c 189:* rmw',
      ),
    ),
  },
  deviceRequests: { kind: deviceRequests, own: 'DeviceRequests' },
  pidsLimit: {
    kind: integer(-1),
    flag: ['--limit-pids <n>', 'maximum number of processes per task (0 for no limit)'],
    hostConfig: 'PidsLimit',
  },
  oomScoreAdj: {
    kind: integer(-1000, 1000),
    flag: ['--oom-score-adj <n>', "adjust the containers' OOM killer score (-1000 to 1000)"],
    compose: 'oom_score_adj',
    docker: 'OomScoreAdj',
    hostConfig: 'OomScoreAdj',
  },
  shmSizeBytes: {
    kind: size,
    flag: ['--shm-size <bytes>', 'size of /dev/shm'],
    compose: 'shm_size',
    own: 'ShmSize',
    hostConfig: 'ShmSize',
  },
  pidMode: {
    kind: text,
    flag: ['--pid <mode>', 'PID namespace: host, service:NAME'],
    compose: 'pid',
    own: 'PidMode',
    hostConfig: 'PidMode',
    check: namespace('host'),
  },
  ipcMode: {
    kind: text,
    flag: ['--ipc <mode>', 'IPC namespace: private, shareable, host, none, service:NAME'],
    compose: 'ipc',
    own: 'IpcMode',
    hostConfig: 'IpcMode',
    check: namespace('none', 'private', 'shareable', 'host'),
  },
  usernsMode: {
    kind: text,
    flag: ['--userns <mode>', 'user namespace: host'],
    compose: 'userns_mode',
    own: 'UsernsMode',
    hostConfig: 'UsernsMode',
    check: oneOf('host'),
  },
  cgroupParent: {
    kind: text,
    flag: ['--cgroup-parent <cgroup>', 'parent cgroup for the containers'],
    compose: 'cgroup_parent',
    own: 'CgroupParent',
    hostConfig: 'CgroupParent',
    check: only(checks.isCgroup, 'is not a valid cgroup'),
  },
  cgroupnsMode: {
    kind: text,
    flag: ['--cgroupns <mode>', 'cgroup namespace: private, host'],
    compose: 'cgroup',
    own: 'CgroupnsMode',
    hostConfig: 'CgroupnsMode',
    check: only(mode => ['', 'private', 'host'].includes(mode), 'is not private or host'),
  },
  umask: {
    kind: umask,
    flag: ['--umask <mask>', "octal umask of the containers' processes, e.g. 0027"],
    compose: 'umask',
    own: 'Umask',
    hostConfig: 'Umask',
  },
  securityOptions: {
    kind: texts,
    hostConfig: 'SecurityOpt',
    check: each(checkSecurityOption),
  },
  runtime: {
    kind: text,
    flag: ['--runtime <name>', 'container runtime to use'],
    compose: 'runtime',
    own: 'Runtime',
    hostConfig: 'Runtime',
    check: only(name => /^[a-zA-Z0-9][\w.-]*$/.test(name), 'is not a valid runtime name'),
  },
  isolation: {
    kind: text,
    compose: 'isolation',
    hostConfig: 'Isolation',
    check: only(name => name === 'default', 'is only available on Windows'),
  },
  platform: {
    kind: text,
    flag: ['--platform <os/arch>', 'image platform, e.g. linux/arm64'],
    compose: 'platform',
    own: 'Platform',
    check: only(
      name => /^[a-z0-9_]+(?:\/[a-z0-9_]+){0,2}$/.test(name),
      'must have the form os/architecture, such as linux/arm64',
    ),
  },
  postStart: { kind: hooks, compose: 'post_start', own: 'PostStart' },
  preStop: { kind: hooks, compose: 'pre_stop', own: 'PreStop' },
  imageId: { kind: text, own: 'ImageID' },
  imageContent: { kind: text, own: 'ImageContent' },
  imageDigest: { kind: text, own: 'ImageDigest' },
  imagePlatforms: { kind: texts, own: 'ImagePlatforms' },
  imageEmulated: { kind: truth, own: 'ImageEmulated' },
}
