// Goal: each task field is converted to the matching field of the engine's create request, and no
// other fields are set.
// Method: set one field at a time on a minimal task, and check that unset fields are absent.
import t from 'tap'
import type { TaskNetworking } from '../../../agent/network/types.ts'
import { connectBodies, createBody } from '../../../agent/executor/docker/convert.ts'
import type { FileMount } from '../../../agent/executor/files.ts'
import { boundPorts, routablePorts } from '../../../agent/executor/docker/ports.ts'
import { type MountInit, MountType, PortProtocol, PublishMode } from '../../../proto/index.ts'
import { aTask } from '../builders.ts'
import { atLeast } from '../../../services/docker/api-compat.ts'

type TaskInit = NonNullable<Parameters<typeof aTask>[0]>
type SpecInit = NonNullable<TaskInit['spec']>
type ContainerInit = NonNullable<SpecInit['container']>

const NONE: TaskNetworking = { attachments: [], dns: [], resolvConf: undefined }
const TWO: TaskNetworking = {
  attachments: [
    { networkId: 'a', engineNetwork: 'neta', address: '10.1.0.2', mac: '02:42:0a:01:00:02' },
    { networkId: 'b', engineNetwork: 'netb', address: '10.2.0.2', mac: '02:42:0a:02:00:02' },
  ],
  dns: ['10.1.0.254'],
  resolvConf: 'nameserver 10.1.0.254\n',
}

const body = (
  container: ContainerInit = {},
  more: {
    spec?: SpecInit
    task?: TaskInit
    networking?: TaskNetworking
    apiVersion?: string
    files?: readonly FileMount[]
  } = {},
) =>
  createBody(
    aTask({ ...more.task, spec: { ...more.spec, container: { image: 'app:1', ...container } } }),
    {
      clusterId: 'c1',
      networking: more.networking ?? NONE,
      files: more.files ?? [],
      apiVersion: more.apiVersion ?? '1.51',
    },
  )

t.test('a minimal task sets only the image, labels and stop timeout', async t => {
  t.strictSame(body(), {
    Image: 'app:1',
    Labels: {
      'io.skein.task.id': 't1',
      'io.skein.task.name': 'web.1',
      'io.skein.service.id': 's1',
      'io.skein.service.name': 'web',
      'io.skein.owner': 'web',
      'io.skein.node.id': 'n1',
      'io.skein.cluster': 'c1',
    },
    StopTimeout: 10,
    HostConfig: { RestartPolicy: { Name: 'no' } },
  })
})

t.test('each field of a container is converted', async t => {
  const cases: readonly (readonly [ContainerInit, object])[] = [
    [
      { command: ['/init'], args: ['a', 'b'] },
      { Entrypoint: ['/init'], Cmd: ['a', 'b'] },
    ],
    [{ env: ['A=1'] }, { Env: ['A=1'] }],
    [
      { hostname: 'h', domainname: 'd' },
      { Hostname: 'h', Domainname: 'd' },
    ],
    [
      { user: '1000:1000', dir: '/srv' },
      { User: '1000:1000', WorkingDir: '/srv' },
    ],
    [
      { tty: true, openStdin: true },
      { Tty: true, OpenStdin: true },
    ],
    [
      { stopSignal: 'SIGINT', stopGraceMs: 1_500 },
      { StopSignal: 'SIGINT', StopTimeout: 2 },
    ],
    [{ stopGraceMs: 0 }, { StopTimeout: 0 }],
    [{ groups: ['audio'] }, { HostConfig: { GroupAdd: ['audio'] } }],
    [{ init: false }, { HostConfig: { Init: false } }],
    [
      { readOnly: true, privileged: true },
      { HostConfig: { ReadonlyRootfs: true, Privileged: true } },
    ],
    [{ hosts: ['db:10.0.0.9'] }, { HostConfig: { ExtraHosts: ['db:10.0.0.9'] } }],
    [
      { dns: { nameservers: ['9.9.9.9'], search: ['corp'], options: ['ndots:2'] } },
      { HostConfig: { Dns: ['9.9.9.9'], DnsSearch: ['corp'], DnsOptions: ['ndots:2'] } },
    ],
    [
      { capAdd: ['NET_ADMIN'], capDrop: ['ALL'] },
      { HostConfig: { CapAdd: ['NET_ADMIN'], CapDrop: ['ALL'] } },
    ],
    [
      { sysctls: { 'net.core.somaxconn': '1024' } },
      { HostConfig: { Sysctls: { 'net.core.somaxconn': '1024' } } },
    ],
    [
      { ulimits: [{ name: 'nofile', soft: 10, hard: 20 }] },
      { HostConfig: { Ulimits: [{ Name: 'nofile', Soft: 10, Hard: 20 }] } },
    ],
    [
      { devices: [{ pathOnHost: '/dev/fuse' }] },
      {
        HostConfig: {
          Devices: [
            { PathOnHost: '/dev/fuse', PathInContainer: '/dev/fuse', CgroupPermissions: 'rwm' },
          ],
        },
      },
    ],
    [
      { deviceRequests: [{ driver: 'nvidia', count: -1, capabilities: ['gpu'] }] },
      {
        HostConfig: {
          DeviceRequests: [
            { Driver: 'nvidia', Count: -1, DeviceIDs: null, Capabilities: [['gpu']], Options: {} },
          ],
        },
      },
    ],
    [{ pidsLimit: 100, oomScoreAdj: -5 }, { HostConfig: { PidsLimit: 100, OomScoreAdj: -5 } }],
    [{ shmSizeBytes: 1_024 }, { HostConfig: { ShmSize: 1_024 } }],
    [
      { securityOptions: ['no-new-privileges'] },
      { HostConfig: { SecurityOpt: ['no-new-privileges'] } },
    ],
    [
      {
        pidMode: 'host',
        ipcMode: 'private',
        usernsMode: 'host',
        cgroupParent: '/p',
        cgroupnsMode: 'private',
        umask: 0o27,
        runtime: 'runsc',
      },
      {
        HostConfig: {
          PidMode: 'host',
          IpcMode: 'private',
          UsernsMode: 'host',
          CgroupParent: '/p',
          CgroupnsMode: 'private',
          Umask: 23,
          Runtime: 'runsc',
        },
      },
    ],
    [{ networkMode: 'host' }, { HostConfig: { NetworkMode: 'host' } }],
    [{ isolation: 'default' }, { HostConfig: { Isolation: 'default' } }],
    [
      {
        healthcheck: {
          test: ['CMD', 'true'],
          intervalMs: 1_000,
          timeoutMs: 2_000,
          startPeriodMs: 3_000,
          startIntervalMs: 500,
          retries: 4,
        },
      },
      {
        Healthcheck: {
          Test: ['CMD', 'true'],
          Interval: 1e9,
          Timeout: 2e9,
          StartPeriod: 3e9,
          StartInterval: 5e8,
          Retries: 4,
        },
      },
    ],
    [{ healthcheck: { test: ['NONE'] } }, { Healthcheck: { Test: ['NONE'] } }],
  ]
  for (const [init, expected] of cases) t.match(body(init), expected, JSON.stringify(init))
})

t.test('system labels override user labels', async t => {
  const { Labels } = body({ labels: { 'io.skein.task.id': 'forged', mine: 'yes' } })
  t.equal(Labels['io.skein.task.id'], 't1')
  t.equal(Labels['mine'], 'yes')
})

t.test(
  'limits are converted; swap is added to memory; generic resources are environment variables',
  async t => {
    const memoryBytes = 64 * 1_048_576
    const limited = body(
      { env: ['A=1'] },
      {
        spec: {
          resources: {
            limits: { nanoCpus: 5e8, memoryBytes },
            reservations: { memoryBytes: 8_388_608 },
            swapBytes: 1_048_576,
            swappiness: 10,
          },
        },
        task: {
          assignedGeneric: {
            generic: [
              { kind: 'gpu', names: ['U1', 'U2'] },
              { kind: 'fpga', count: 2 },
            ],
          },
        },
      },
    )
    t.match(limited.HostConfig, {
      NanoCpus: 5e8,
      Memory: memoryBytes,
      MemoryReservation: 8_388_608,
      MemorySwap: memoryBytes + 1_048_576,
      MemorySwappiness: 10,
    })
    t.strictSame(limited.Env, ['A=1', 'DOCKER_RESOURCE_GPU=U1,U2', 'DOCKER_RESOURCE_FPGA=2'])
    const little = { reservations: { memoryBytes: 5 * 1024 * 1024 } }
    t.notOk(
      'MemoryReservation' in body({}, { spec: { resources: little } }).HostConfig,
      'the engine rejects limits below 6 MiB',
    )
    const unlimited = body({}, { spec: { resources: { limits: { memoryBytes }, swapBytes: -1 } } })
    t.equal(unlimited.HostConfig.MemorySwap, -1)
  },
)

t.test('the log driver is converted', async t => {
  const { HostConfig } = body(
    {},
    { spec: { logDriver: { name: 'journald', options: { tag: 'x' } } } },
  )
  t.strictSame(HostConfig.LogConfig, { Type: 'journald', Config: { tag: 'x' } })
})

t.test('the engine binds only host-mode ports; the others are exposed', async t => {
  const ports = [
    { target: 80, published: 8_080, mode: PublishMode.HOST, hostIp: '127.0.0.1' },
    { target: 53, published: 0, protocol: PortProtocol.UDP, mode: PublishMode.HOST },
    { target: 443, published: 443, mode: PublishMode.INGRESS },
  ]
  const task: TaskInit = { endpoint: { ports } }
  const made = body({}, { task })
  t.strictSame(made.ExposedPorts, { '80/tcp': {}, '53/udp': {}, '443/tcp': {} })
  t.strictSame(made.HostConfig.PortBindings, {
    '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '8080' }],
    '53/udp': [{ HostIp: '', HostPort: '' }],
  })
  const bound = boundPorts(aTask(task), {
    '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '8080' }],
    '53/udp': [{ HostIp: '0.0.0.0', HostPort: '32768' }],
    '443/tcp': null,
  })
  t.strictSame(
    bound.map(port => port.published),
    [8_080, 32_768],
  )
})

t.test('each host port bound to the same container port is reported once', t => {
  const ports = [8_061, 0, 8_062, 0, 8_063].map(published => ({
    target: 80,
    published,
    mode: PublishMode.HOST,
  }))
  const engine = [8_061, 32_768, 8_062, 32_769].flatMap(port =>
    ['0.0.0.0', '::'].map(address => ({ HostIp: address, HostPort: String(port) })),
  )
  const bound = boundPorts(aTask({ endpoint: { ports } }), { '80/tcp': engine })
  t.strictSame(
    bound.map(port => port.published),
    [8_061, 32_768, 8_062, 32_769],
    'ports that the engine did not bind are not reported',
  )
  t.end()
})

t.test('extra hosts are written in the engine’s format', t => {
  const hosts = ['db:10.0.0.1', 'v6:[::1]', 'old=10.0.0.2', 'out:host-gateway', 'bare:fe80::1']
  t.strictSame(body({ hosts }).HostConfig.ExtraHosts, [
    'db:10.0.0.1',
    'v6:::1',
    'old:10.0.0.2',
    'out:host-gateway',
    'bare:fe80::1',
  ])
  t.end()
})

t.test(
  'the create request contains all networks with API 1.44 or later, and only the first with older versions',
  async t => {
    const modern = body({}, { networking: TWO, apiVersion: '1.51' })
    t.equal(modern.HostConfig.NetworkMode, 'neta')
    t.strictSame(modern.HostConfig.Dns, ['10.1.0.254'])
    t.strictSame(modern.NetworkingConfig?.EndpointsConfig, {
      neta: {
        IPAMConfig: { IPv4Address: '10.1.0.2' },
        MacAddress: '02:42:0a:01:00:02',
        GwPriority: 1,
      },
      netb: { IPAMConfig: { IPv4Address: '10.2.0.2' }, MacAddress: '02:42:0a:02:00:02' },
    })
    t.strictSame(connectBodies('id', { networking: TWO, apiVersion: '1.51' }), [])
    const old = body({}, { networking: TWO, apiVersion: '1.41' })
    t.strictSame(Object.keys(old.NetworkingConfig?.EndpointsConfig ?? {}), ['neta'])
    t.equal(old.NetworkingConfig?.EndpointsConfig['neta']?.GwPriority, undefined)
    t.strictSame(connectBodies('id', { networking: TWO, apiVersion: '1.41' }), [
      {
        network: 'netb',
        body: {
          Container: 'id',
          EndpointConfig: {
            IPAMConfig: { IPv4Address: '10.2.0.2' },
            MacAddress: '02:42:0a:02:00:02',
          },
        },
      },
    ])
  },
)

t.test('driver options of an attachment reach the engine', async t => {
  const driverOptions = { 'com.docker.network.endpoint.ifname': 'back0' }
  const networking = {
    ...TWO,
    attachments: TWO.attachments.map(each => ({ ...each, driverOptions })),
  }
  const { NetworkingConfig } = body({}, { networking, apiVersion: '1.51' })
  t.match(NetworkingConfig?.EndpointsConfig, { neta: { DriverOpts: driverOptions } })
  const [connect] = connectBodies('id', { networking, apiVersion: '1.41' })
  t.match(connect?.body.EndpointConfig, { DriverOpts: driverOptions })
})

t.test('files are bind-mounted read-only, after the user’s mounts', async t => {
  const made = createBody(
    aTask({
      spec: {
        container: { image: 'a', mounts: [{ type: MountType.BIND, source: '/a', target: '/b' }] },
      },
    }),
    {
      clusterId: 'c',
      networking: NONE,
      files: [{ source: '/run/x/0', target: '/run/secrets/k' }],
      apiVersion: '1.51',
    },
  )
  t.strictSame(made.HostConfig.Mounts, [
    { Type: 'bind', Source: '/a', Target: '/b' },
    { Type: 'bind', Source: '/run/x/0', Target: '/run/secrets/k', ReadOnly: true },
  ])
})

t.test('an image mount requires an engine that supports it', async t => {
  const image: MountInit = {
    type: MountType.IMAGE,
    source: 'web',
    target: '/w',
    imageSubpath: 'srv',
  }
  t.throws(
    () => body({ mounts: [image] }, { apiVersion: '1.47' }),
    /require Docker Engine 28 or later; .*1\.47/,
  )
  t.match(body({ mounts: [image] }, { apiVersion: '1.48' }).HostConfig.Mounts, [{ Type: 'image' }])
})

t.test('API versions are compared as numbers', async t => {
  t.ok(atLeast('1.44', '1.44'))
  t.ok(atLeast('1.100', '1.44'))
  t.notOk(atLeast('1.9', '1.44'))
  t.ok(atLeast('2.0', '1.44'))
})

t.test('a task joins the container that the managers chose', async t => {
  const container = { networkMode: 'service:vpn', pidMode: 'service:vpn' }
  const joined = 'container:vpn.1.t9'
  t.match(body(container, { task: { slot: 1, joinedTaskId: 't9' } }), {
    HostConfig: { NetworkMode: joined, PidMode: joined, IpcMode: undefined },
  })
})

t.test('resolv.conf is writable only for a container that can reconfigure its network', async t => {
  const files = [
    { source: '/f/0', target: '/etc/resolv.conf' },
    { source: '/f/1', target: '/run/secrets/a' },
  ]
  const readOnly = (container: ContainerInit) =>
    body(container, { files }).HostConfig.Mounts?.map(mount => mount.ReadOnly === true)
  t.same(readOnly({}), [true, true])
  t.same(readOnly({ capAdd: ['NET_ADMIN'] }), [false, true])
})

t.test('only a routed task reports the TCP ports that its container exposes', async t => {
  const Config = { ExposedPorts: { '8080/tcp': {}, '53/udp': {}, '443': {} } }
  t.strictSame(routablePorts(aTask({ routePorts: [0] }), { Config }), [443, 8_080])
  t.strictSame(routablePorts(aTask({ routePorts: [0] }), { Config: {} }), [])
  t.strictSame(routablePorts(aTask({}), { Config }), [])
})
