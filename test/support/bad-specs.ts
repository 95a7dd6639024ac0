// More than a hundred invalid service specs, each with a single mistake and the error that it
// should produce.
import {
  ClientIp,
  MountType,
  PortProtocol,
  PublishMode,
  type ServiceSpecInit,
} from '../../proto/index.ts'
import { withDefaults } from '../../services/spec/defaults.ts'

type TaskInit = NonNullable<ServiceSpecInit['task']>
type Container = NonNullable<TaskInit['container']>
type Mounts = NonNullable<Container['mounts']>
type Ports = NonNullable<NonNullable<ServiceSpecInit['endpoint']>['ports']>

/** Returns a valid spec for a service named `web`, with the given overrides. */
export const web = (container: Container = {}, task: TaskInit = {}, rest: ServiceSpecInit = {}) =>
  withDefaults({
    annotations: { name: 'web' },
    ...rest,
    task: { ...task, container: { image: 'nginx:1', ...container } },
  })

type Spec = ReturnType<typeof web>
export type BadSpecCase = readonly [spec: Spec, message: string]

const c = (container: Container, message: string): BadSpecCase => [
  web(container),
  `task.container.${message}`,
]
const k = (task: TaskInit, message: string): BadSpecCase => [web({}, task), `task.${message}`]
const s = (rest: ServiceSpecInit, message: string): BadSpecCase => [web({}, {}, rest), message]
const mount = (mounts: Mounts, message: string): BadSpecCase => c({ mounts }, `mounts${message}`)
const ports = (list: Ports, message: string): BadSpecCase =>
  s({ endpoint: { ports: list } }, message)

const volume = (more: Mounts[number]): Mounts => [
  { type: MountType.VOLUME, source: 'v', target: '/v', ...more },
]
const bind = (more: Mounts[number]): Mounts => [{ source: '/a', target: '/v', ...more }]
const tmpfs = (more: Mounts[number]): Mounts => [{ type: MountType.TMPFS, target: '/t', ...more }]
const MIGRATE = { command: ['migrate'] }
const gpu = { count: 1, capabilities: ['gpu'] }

export const BAD_SPECS: readonly BadSpecCase[] = [
  // Invalid settings for task draining and rebalancing.
  s({ drainWaitMs: -1 }, 'drainWaitMs: must be between 0 and 3600000, got -1'),
  s(
    { global: {}, rebalance: { auto: true } },
    'rebalance.auto: is only supported for replicated services',
  ),
  [
    web({}, { placement: { strategy: 1 } }, { rebalance: { auto: true } }),
    'rebalance.auto: cannot be combined with the binpack placement strategy, because',
  ],
  s({ drainWaitMs: 3_600_001 }, 'drainWaitMs: must be between 0 and 3600000, got 3600001'),
  s({ priority: -1_000_001 }, 'priority: must be between -1000000 and 1000000, got -1000001'),
  // Image and process settings.
  c({ image: '' }, 'image: image reference must be provided'),
  c({ image: 'Nginx' }, 'image: "Nginx" is not a valid repository/tag'),
  c({ image: 'a:b:c' }, 'image: "a:b:c" is not a valid repository/tag'),
  c({ image: 'a@sha256:12' }, 'image: "a@sha256:12" is not a valid repository/tag'),
  c({ image: 'f'.repeat(64) }, `image: "${'f'.repeat(64)}" is not a valid repository/tag`),
  c({ env: ['=1'] }, 'env[0]: "=1" must have the form KEY or KEY=value'),
  c({ env: ['A=1', ''] }, 'env[1]: "" must have the form KEY or KEY=value'),
  c({ env: ['A={{.Nope'] }, 'env[0]: template: expansion:1: unclosed action'),
  c({ hostname: '{{nope}}' }, 'hostname: template: expansion:1: function "nope" not defined'),
  c({ hostname: 'a b' }, 'hostname: "a b" is not a valid host name (maximum 64 characters)'),
  c({ hostname: 'h'.repeat(65) }, `hostname: "${'h'.repeat(65)}" is not a valid host name`),
  c({ domainname: 'a/b' }, 'domainname: "a/b" is not a valid domain name'),
  c({ dir: 'srv' }, 'dir: working directory "srv" must be an absolute path'),
  c({ user: 'a:b:c' }, 'user: "a:b:c" must have the form USER or USER:GROUP'),
  c({ user: 'a b' }, 'user: "a b" must have the form USER or USER:GROUP'),
  c({ groups: ['audio', ''] }, 'groups[1]: "" is not a valid group name or ID'),
  c({ labels: { '': 'x' } }, 'labels: has an entry with an empty key'),
  c({ stopSignal: 'SIGFOO' }, 'stopSignal: "SIGFOO" is not a valid signal'),
  c({ stopSignal: '65' }, 'stopSignal: "65" is not a valid signal'),
  c({ stopGraceMs: -1 }, 'stopGraceMs: must not be negative, got -1'),
  c({ pull: { policy: 'often' } }, 'pull.policy: must be missing, always or never, got "often"'),
  c(
    { platform: 'Linux/ARM' },
    'platform: "Linux/ARM" must have the form os/architecture, such as linux/arm64',
  ),
  // Health checks.
  c(
    { healthcheck: { test: ['curl'] } },
    'healthcheck.test: must start with CMD, CMD-SHELL or NONE',
  ),
  c({ healthcheck: { test: ['NONE', 'x'] } }, 'healthcheck.test: NONE does not accept a command'),
  c({ healthcheck: { test: ['CMD'] } }, 'healthcheck.test: CMD requires a command'),
  c(
    { healthcheck: { test: ['CMD-SHELL'] } },
    'healthcheck.test: CMD-SHELL requires a command line',
  ),
  c({ healthcheck: { intervalMs: -1 } }, 'healthcheck.intervalMs: must not be negative'),
  c({ healthcheck: { timeoutMs: -1 } }, 'healthcheck.timeoutMs: must not be negative'),
  c({ healthcheck: { startPeriodMs: -1 } }, 'healthcheck.startPeriodMs: must not be negative'),
  c({ healthcheck: { startIntervalMs: -1 } }, 'healthcheck.startIntervalMs: must not be negative'),
  // Mounts.
  mount([{ source: '/a', target: '' }], '[0].target: is required'),
  mount(volume({ target: 'v' }), '[0].target: must be an absolute path'),
  mount(volume({ target: '/' }), "[0].target: must not be '/'"),
  mount([...volume({}), ...volume({ target: '/v/' })], '[1].target: duplicate mount point "/v/"'),
  mount(bind({ source: '' }), '[0].source: is required for a bind mount'),
  mount(bind({ source: 'a' }), '[0].source: must be an absolute path for a bind mount'),
  mount(bind({ bindPropagation: 'wide' }), '[0].bindPropagation: unknown value "wide"'),
  mount(bind({ consistency: 'loose' }), '[0].consistency: unknown value "loose"'),
  mount(bind({ volumeDriver: 'nfs' }), '[0]: volume options are not allowed for this mount type'),
  mount(bind({ tmpfsMode: 0o700 }), '[0]: tmpfs options are not allowed for this mount type'),
  mount(
    bind({ bindReadOnlyNonRecursive: true }),
    '[0]: recursive read-only options require a read-only bind mount',
  ),
  mount(
    bind({ readOnly: true, bindReadOnlyForceRecursive: true }),
    '[0].bindPropagation: must be rprivate',
  ),
  mount(
    volume({ bindNonRecursive: true }),
    '[0]: bind options are not allowed for this mount type',
  ),
  mount(volume({ source: 'a b' }), '[0].source: invalid volume name "a b"'),
  mount(
    volume({ source: 'skein-move-checkpoint-1-0' }),
    '[0].source: volume skein-move-checkpoint-1-0 belongs to a checkpoint',
  ),
  mount(
    volume({ source: './a' }),
    '[0].source: invalid volume name "./a"; use a bind mount for a host path',
  ),
  mount(volume({ source: '', readOnly: true }), '[0].readOnly: an anonymous volume cannot be'),
  mount(
    volume({ source: '', volumeExclusive: true }),
    '[0].volumeExclusive: is only supported for named volumes',
  ),
  mount(
    volume({ source: '', volumeShared: true }),
    '[0].volumeShared: is only supported for named',
  ),
  mount(
    volume({ source: 'a-{{.Task.Slot}}', volumeShared: true }),
    '[0].volumeShared: cannot be true for a source',
  ),
  mount(
    volume({ volumeLocality: 1, volumeShared: true }),
    '[0].volumeShared: cannot be true with preferred',
  ),
  mount(
    volume({ volumeOptions: { type: 'nfs' }, volumeShared: false }),
    '[0].volumeShared: can be false only for a local volume',
  ),
  mount(volume({ volumeCreateSubpath: true }), '[0].volumeCreateSubpath: requires a subpath'),
  mount(volume({ volumeLocality: 7 as 0 }), '[0].volumeLocality: unknown value 7'),
  mount(volume({ volumeLabels: { '': 'x' } }), '[0].volumeLabels: has an entry with an empty key'),
  mount(volume({ volumeOptions: { o: '{{x}}' } }), '[0].volumeOptions.o: template: expansion:1'),
  mount(
    [{ type: MountType.IMAGE, source: 'Not', target: '/i' }],
    '[0].source: "Not" is not a valid image reference',
  ),
  mount(volume({ imageSubpath: 'x' }), '[0]: image options are not allowed for this mount type'),
  mount(tmpfs({ source: 'x' }), '[0].source: must not be set for a tmpfs mount'),
  mount(tmpfs({ tmpfsMode: 0o10000 }), '[0].tmpfsMode: is not a valid file mode'),
  mount(tmpfs({ tmpfsSizeBytes: -1 }), '[0].tmpfsSizeBytes: must not be negative'),
  mount(
    [{ type: MountType.NPIPE, source: 'p', target: '/p' }],
    '[0].type: named pipes are only available on Windows',
  ),
  mount(
    [{ type: MountType.CLUSTER_VOLUME, source: 'p', target: '/p' }],
    '[0].type: cluster volumes',
  ),
  mount([{ type: 9 as MountType, source: 'p', target: '/p' }], '[0].type: unknown mount type 9'),
  // Secrets and configs.
  c({ secrets: [{}] }, 'secrets[0]: must specify a secret'),
  c({ configs: [{}] }, 'configs[0]: must specify a config'),
  c(
    { secrets: [{ secretName: 'a' }, { secretName: 'b', file: { name: 'a' } }] },
    "secrets[1]: secret references 'a' and 'b' have a conflicting target: 'a'",
  ),
  c(
    { secrets: [{ secretName: 'a', file: { uid: 'root' } }] },
    'secrets[0].file.uid: must be a number, got "root"',
  ),
  c(
    { configs: [{ configName: 'a', file: { gid: '-1' } }] },
    'configs[0].file.gid: must be a number, got "-1"',
  ),
  c(
    { configs: [{ configName: 'a', file: { mode: 0o10000 } }] },
    'configs[0].file.mode: 4096 is not a valid file mode',
  ),
  c(
    { secrets: [{ secretName: 'a' }], mounts: volume({ target: '/run/secrets/a' }) },
    'secrets[0]: target "a" is also the target of a mount',
  ),
  c(
    { configs: [{ configName: 'v' }], mounts: volume({}) },
    'configs[0]: target "v" is also the target of a mount',
  ),
  c(
    {
      secrets: [{ secretName: 'a', file: { name: '/x' } }],
      configs: [{ configName: 'b', file: { name: '/x' } }],
    },
    'configs[0]: target "/x" is also the target of secret a',
  ),
  // Extra hosts and DNS.
  c({ hosts: ['db'] }, 'hosts[0]: "db" must have the form HOST:IP'),
  c({ hosts: ['db:10.0.0.300'] }, 'hosts[0]: "db:10.0.0.300" must have the form HOST:IP'),
  c({ dns: { nameservers: ['one'] } }, 'dns.nameservers[0]: "one" is not an IP address'),
  c({ dns: { search: ['a b'] } }, 'dns.search[0]: "a b" is not a valid domain name'),
  c({ dns: { options: ['a b'] } }, 'dns.options[0]: "a b" is not a valid DNS option'),
  // Capabilities, security options and namespaces.
  c({ capAdd: ['CAP_FLY'] }, 'capAdd[0]: "CAP_FLY" is not a known capability'),
  c({ capDrop: [''] }, 'capDrop[0]: "" is not a known capability'),
  c(
    { securityOptions: ['magic'] },
    'securityOptions[0]: unknown security option "magic"; valid options: no-new-privileges',
  ),
  c({ securityOptions: ['no-new-privileges=x'] }, 'securityOptions[0]: no-new-privileges must be'),
  c({ securityOptions: ['apparmor='] }, 'securityOptions[0]: apparmor requires a value'),
  c({ securityOptions: ['seccomp=./p.json'] }, 'securityOptions[0]: seccomp must be unconfined'),
  c({ securityOptions: ['seccomp={x'] }, 'securityOptions[0]: seccomp must be unconfined'),
  c({ securityOptions: ['systempaths=all'] }, 'securityOptions[0]: systempaths must be unconfined'),
  c({ pidMode: 'mine' }, 'pidMode: must be host, got "mine"'),
  c(
    { pidMode: 'container:x' },
    'pidMode: container:ID is not supported, because that container may be on another node',
  ),
  c({ ipcMode: 'ours' }, 'ipcMode: must be one of none, private, shareable, host, got "ours"'),
  c(
    { ipcMode: 'container:x' },
    'ipcMode: container:ID is not supported, because that container may be on another node',
  ),
  c({ ipcMode: 'host', shmSizeBytes: 1 }, 'shmSizeBytes: has no effect with ipc mode host'),
  c({ usernsMode: 'mine' }, 'usernsMode: must be host, got "mine"'),
  c({ cgroupParent: '/a/../b' }, 'cgroupParent: "/a/../b" is not a valid cgroup'),
  c({ runtime: 'a b' }, 'runtime: "a b" is not a valid runtime name'),
  c({ isolation: 'hyperv' }, 'isolation: "hyperv" is only available on Windows'),
  c({ networkMode: 'bridge' }, 'networkMode: must be host or none, got "bridge"'),
  c(
    { networkMode: 'service:a', hostname: 'h' },
    'hostname: cannot be set, because the container uses the network namespace of service a',
  ),
  c(
    { networkMode: 'service:a', pidMode: 'service:b' },
    'pidMode: cannot join service b, because the container already joins service a',
  ),
  c({ sysctls: { 'a b': '1' } }, 'sysctls: "a b" is not a kernel parameter'),
  c(
    { sysctls: { 'vm.swappiness': '1' } },
    'sysctls: "vm.swappiness" is not namespaced by the kernel, so it cannot be set for a',
  ),
  c(
    { networkMode: 'host', sysctls: { 'net.core.somaxconn': '1' } },
    'sysctls: "net.core.somaxconn" cannot be set with network mode host',
  ),
  c(
    { ipcMode: 'host', sysctls: { 'kernel.shmmax': '1' } },
    'sysctls: "kernel.shmmax" cannot be set with ipc mode host',
  ),
  // Process limits.
  c({ ulimits: [{ name: 'files', soft: 1, hard: 1 }] }, 'ulimits[0]: unknown ulimit "files"'),
  c({ ulimits: [{ name: 'core', soft: 2, hard: 1 }] }, 'ulimits[0]: soft limit 2 of "core" is'),
  c({ ulimits: [{ name: 'core', soft: -1, hard: 1 }] }, 'ulimits[0]: soft limit -1 of "core"'),
  c({ ulimits: [{ name: 'core', soft: -2, hard: 1 }] }, 'ulimits[0]: limits of "core" must be -1'),
  c(
    {
      ulimits: [
        { name: 'core', soft: 1, hard: 1 },
        { name: 'core', soft: 1, hard: 1 },
      ],
    },
    'ulimits[1]: ulimit "core" is specified twice',
  ),
  c({ pidsLimit: -2 }, 'pidsLimit: must be -1 or more'),
  c({ oomScoreAdj: 1001 }, 'oomScoreAdj: must be between -1000 and 1000'),
  c({ shmSizeBytes: -1 }, 'shmSizeBytes: must not be negative, got -1'),
  // Devices.
  c({ devices: [{}] }, 'devices[0].pathOnHost: is required'),
  c({ devices: [{ pathOnHost: 'fuse' }] }, 'devices[0].pathOnHost: "fuse" is not an absolute path'),
  c(
    { devices: [{ pathOnHost: '/dev/a', pathInContainer: 'a' }] },
    'devices[0].pathInContainer: "a" is not an absolute path',
  ),
  c(
    { devices: [{ pathOnHost: '/dev/a', permissions: 'x' }] },
    'devices[0].permissions: must be a combination of r, w and m, got "x"',
  ),
  c(
    {
      devices: [
        { pathOnHost: '/dev/a', pathInContainer: '/dev/x' },
        { pathOnHost: '/dev/b', pathInContainer: '/dev/x' },
      ],
    },
    'devices[1]: more than one device is mapped to /dev/x',
  ),
  c({ deviceRequests: [{ ...gpu, count: -2 }] }, 'deviceRequests[0].count: must be -1 (all)'),
  c(
    { deviceRequests: [{ ...gpu, count: 0 }] },
    'deviceRequests[0].count: is required unless deviceIds is set',
  ),
  c(
    { deviceRequests: [{ ...gpu, deviceIds: ['a'] }] },
    'deviceRequests[0]: specify either count or deviceIds, not both',
  ),
  c(
    { deviceRequests: [{ driver: 'cdi', deviceIds: [''] }] },
    'deviceRequests[0].deviceIds: has an',
  ),
  c(
    { deviceRequests: [{ driver: 'cdi', deviceIds: ['a', 'a'] }] },
    'deviceRequests[0].deviceIds: has a duplicate entry',
  ),
  c(
    { deviceRequests: [{ count: 1 }] },
    'deviceRequests[0].capabilities: is required if no driver is set (for example, gpu)',
  ),
  // Resources.
  k(
    { resources: { limits: { nanoCpus: 999_999 } } },
    'resources.limits.nanoCpus: invalid cpu value',
  ),
  k(
    { resources: { reservations: { nanoCpus: -1 } } },
    'resources.reservations.nanoCpus: invalid cpu',
  ),
  k({ resources: { limits: { memoryBytes: 1 } } }, 'resources.limits.memoryBytes: invalid memory'),
  k(
    { resources: { limits: { memoryBytes: 2 ** 23 }, reservations: { memoryBytes: 2 ** 24 } } },
    'resources.reservations.memoryBytes: the reservation of 16777216 bytes exceeds the limit',
  ),
  k(
    { resources: { limits: { generic: [{ kind: 'gpu', count: 1 }] } } },
    'resources.limits.generic: ',
  ),
  k({ resources: { swapBytes: 1 } }, 'resources.swapBytes: memory swap provided, but no'),
  k(
    { resources: { limits: { memoryBytes: 2 ** 23 }, swapBytes: -2 } },
    'resources.swapBytes: must be -1 or more',
  ),
  k({ resources: { swappiness: 101 } }, 'resources.swappiness: must be between -1 and 100'),
  ...(
    [
      [[{ count: 1 }], '[0]: must have a kind'],
      [[{ kind: 'gpu' }], '[0]: "gpu" must be at least 1'],
      [
        [
          { kind: 'gpu', count: 1 },
          { kind: 'gpu', count: 1 },
        ],
        '[1]: "gpu" is specified twice',
      ],
    ] as const
  ).map(([generic, message]) =>
    k({ resources: { reservations: { generic } } }, `resources.reservations.generic${message}`),
  ),
  // Placement and restart policy.
  k({ placement: { constraints: ['zone'] } }, 'placement.constraints[0]: '),
  k(
    { placement: { constraints: ['node.zone==a'] } },
    'placement.constraints[0]: invalid constraint',
  ),
  k({ restart: { delayMs: -1 } }, 'restart.delayMs: must not be negative'),
  k({ restart: { windowMs: -1 } }, 'restart.windowMs: must not be negative'),
  k({ restart: { condition: 9 as 0 } }, 'restart.condition: unknown value 9'),
  // Networks.
  k({ networks: [{}] }, 'networks[0].target: must specify a network'),
  k({ networks: [{ target: 'n' }, { target: 'n' }] }, 'networks[1].target: is already attached'),
  k(
    { networks: [{ target: 'n', aliases: ['a b'] }] },
    'networks[0].aliases[0]: "a b" is not a valid host name',
  ),
  k(
    { networks: [{ target: 'n', driverOptions: { '': 'x' } }] },
    'networks[0].driverOptions: has an',
  ),
  k({ networks: [{ target: 'n', addresses: ['x'] }] }, 'networks[0].addresses[0]: invalid IPv4'),
  k(
    { networks: [{ target: 'n', addresses: ['10.0.0.1', '10.0.0.1'] }] },
    'networks[0].addresses[1]: slots 1 and 2 have the same address 10.0.0.1',
  ),
  k(
    { networks: [{ target: 'n', addresses: ['10.0.0.{{.Task.Slot}}', '10.0.0.9'] }] },
    'networks[0].addresses: a template applies to all slots and must be the only entry',
  ),
  [
    web({ networkMode: 'none' }, { networks: [{ target: 'n' }] }),
    'task.networks: network mode none cannot be combined with networks',
  ],
  // Ports.
  ports([{}], 'endpoint.ports[0].target: must be between 1 and 65535, got 0'),
  ports([{ target: 1, published: 65_536 }], 'endpoint.ports[0].published: must be at most 65535'),
  ports([{ target: 1, hostIp: 'x' }], 'endpoint.ports[0].hostIp: invalid IPv4 address "x"'),
  ports(
    [{ target: 1, hostIp: '10.0.0.0/24', mode: PublishMode.HOST }],
    'endpoint.ports[0].hostIp: must be a single address for a host-mode port, not the subnet',
  ),
  ports([{ target: 1, hostIp: '10.0.0.0/99' }], 'endpoint.ports[0].hostIp: invalid IPv4'),
  ports([{ target: 1, clientIp: 9 as 0 }], 'endpoint.ports[0].clientIp: unknown value 9'),
  ports(
    [{ target: 1, clientIp: ClientIp.PROXY_PROTOCOL, protocol: PortProtocol.UDP }],
    'endpoint.ports[0].clientIp: proxy_protocol is only supported for tcp ports',
  ),
  ports(
    [{ target: 1, clientIp: ClientIp.PROXY_PROTOCOL, mode: PublishMode.LOCAL }],
    'endpoint.ports[0].clientIp: proxy_protocol is only supported for ingress-mode ports',
  ),
  ports(
    [{ target: 1, clientIp: ClientIp.MASQUERADE, mode: PublishMode.HOST }],
    'endpoint.ports[0].clientIp: must be preserve for a host-mode port, because Docker',
  ),
  ports([{ target: 1, protocol: 9 as 0 }], 'endpoint.ports[0].protocol: unknown value 9'),
  ports([{ target: 1, mode: 9 as 0 }], 'endpoint.ports[0].mode: unknown value 9'),
  ports(
    [
      { target: 1, published: 5 },
      { target: 2, published: 5 },
    ],
    'endpoint.ports[1]: duplicate published port',
  ),
  s({ endpoint: { mode: 9 as 0 } }, 'endpoint.mode: unknown value 9'),
  s(
    { endpoint: { mode: 1, ports: [{ target: 1 }] } },
    'endpoint: EndpointSpec: port published with',
  ),
  [
    web({ networkMode: 'host' }, {}, { endpoint: { ports: [{ target: 1 }] } }),
    'endpoint.ports: ports cannot be published for tasks with network mode host',
  ],
  // Service-level settings.
  s({ annotations: { name: 'web', labels: { '': 'x' } } }, 'annotations.labels: has an entry'),
  s({ update: { delayMs: -1 } }, 'update.delayMs: must not be negative'),
  s({ update: { monitorMs: -1 } }, 'update.monitorMs: must not be negative'),
  s({ update: { maxFailureRatio: 1.1 } }, 'update.maxFailureRatio: must be between 0 and 1'),
  s({ update: { maxFailureRatio: Number.NaN } }, 'update.maxFailureRatio: must be between 0 and 1'),
  s({ update: { order: 9 as 0 } }, 'update.order: unknown value 9'),
  s({ update: { failureAction: 9 as 0 } }, 'update.failureAction: unknown value 9'),
  s({ rollback: { delayMs: -1 } }, 'rollback.delayMs: must not be negative'),
  s(
    { rollback: { failureAction: 2 } },
    'rollback.failureAction: a rollback cannot be rolled back; use pause or continue',
  ),
  [
    web({}, { placement: { maxReplicasPerNode: 1 } }, { global: {} }),
    'task.placement.maxReplicasPerNode: is only supported for replicated services',
  ],
  [
    web({}, { networks: [{ target: 'n', addresses: ['10.0.0.1'] }] }, { global: {} }),
    'task.networks[0].addresses: static IP addresses are assigned per slot, and a global',
  ],
  [
    web({}, { networks: [{ target: 'n', addresses: ['10.0.0.1'] }] }, { update: { order: 1 } }),
    'update.order: start-first runs the old and new task at the same time, so it cannot be',
  ],
  // Rollout settings.
  s(
    { rollout: { dependsOn: [{ service: 'web' }] } },
    'rollout.dependsOn[0].service: a service cannot depend on itself',
  ),
  s({ rollout: { before: { command: [] } } }, 'rollout.before.command: is required'),
  [
    web({ mounts: volume({ volumeExclusive: true }) }, {}, { rollout: { after: MIGRATE } }),
    "rollout.after: a hook cannot run while the service's tasks use the exclusive volume v",
  ],
  s({ rollout: { canary: { tasks: 0 } } }, 'rollout.canary.tasks: must be between 1 and'),
  s(
    { global: {}, rollout: { canary: { tasks: 1 } } },
    'rollout.canary: is only supported for replicated services',
  ),
]
