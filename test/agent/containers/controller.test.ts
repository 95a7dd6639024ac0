// Goal: a node creates a standalone container on the cluster's networks exactly as the user
// requested. After that, the engine controls the container. Skein starts the container only if it
// was running on a lost node or if the engine failed to start it.
// Method: run the controller against an in-memory engine that supports create, list, inspect,
// connect, start, stop and remove.
import t from 'tap'
import { runBody } from '../../../agent/containers/body.ts'
import { ContainerController } from '../../../agent/containers/controller.ts'
import { EngineAdapter } from '../../../agent/executor/docker/adapter.ts'
import type { Engine, EngineApiRequest } from '../../../agent/executor/docker/engine.ts'
import { LocalNetworks } from '../../../agent/executor/docker/local-networks.ts'
import type { TaskNetworking } from '../../../agent/network/types.ts'
import { make } from '../../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../../proto/index.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { isServing } from '../../../services/model/task.ts'

const NETWORKING: TaskNetworking = {
  attachments: [{ networkId: 'net', engineNetwork: 'redis', address: '172.38.0.11', mac: 'm' }],
  dns: ['172.38.255.254'],
  resolvConf: 'nameserver 172.38.255.254\n',
}

interface Held {
  readonly id: string
  readonly name: string
  readonly body: {
    readonly Labels: Record<string, string>
    readonly HostConfig: { readonly Mounts?: readonly { readonly Target: string }[] }
  }
  state: { Status: string; Running: boolean; Error: string; ExitCode: number; StartedAt: string }
}

/**
 * Simulates a reboot. If `lost` is set, the agent's files are missing. `mountinfo` lists the mounts
 * of the container's process.
 */
interface Reboot {
  lost: boolean
  mountinfo: string
}

function rig(task: Task, reboot: Reboot = { lost: false, mountinfo: '' }) {
  const held = new Map<string, Held>()
  const calls: string[] = []
  const onHost = new Map([['/mydata/redis.conf', 'port 6379']])
  const answer = (request: EngineApiRequest): unknown => {
    const { method, path } = request
    calls.push(`${method} ${path.replace(/[0-9a-f]{64}/, 'ID')}`)
    const id = /[0-9a-f]{64}/.exec(path)?.[0] ?? ''
    const one = held.get(id)
    if (path === '/containers/create') {
      const made = String(held.size + 1).padStart(64, '0')
      const name = String(request.query?.['name'])
      const state = { Status: 'created', Running: false, Error: '', ExitCode: 0, StartedAt: '' }
      held.set(made, { id: made, name, body: request.body as Held['body'], state })
      return { Id: made, Warnings: ['a warning'] }
    }
    if (path === '/containers/json') {
      const { label } = JSON.parse(String(request.query?.['filters'])) as { label: string[] }
      const [key = '', value] = (label[0] ?? '').split('=')
      return [...held.values()]
        .filter(({ body }) => body.Labels[key] === value)
        .map(each => ({ Id: each.id, State: each.state.Status, Labels: each.body.Labels }))
    }
    if (path.startsWith('/images/')) return {}
    if (path.endsWith('/connect')) return {}
    if (!one) return undefined
    if (path.endsWith('/start'))
      one.state = { ...one.state, Status: 'running', Running: true, Error: '', StartedAt: 'now' }
    if (path.endsWith('/stop')) one.state = { ...one.state, Status: 'exited', Running: false }
    if (method === 'DELETE') held.delete(id)
    return {
      Id: id,
      Name: `/${one.name}`,
      Config: {},
      State: one.state,
      HostConfig: one.body.HostConfig,
      Mounts: [
        { Source: '/state/files/t1/0', Destination: '/etc/resolv.conf' },
        ...(one.body.HostConfig.Mounts ?? []).map(each => ({ ...each, Destination: each.Target })),
      ],
      NetworkSettings: { Ports: {}, Networks: {} },
    }
  }
  const engine = {
    call: async (request: EngineApiRequest) => answer(request),
    find: async (request: EngineApiRequest) => answer(request),
  } as unknown as Engine
  const log = new MemoryLog()
  const files: string[] = []
  const outOfMemory = new Set<string>()
  const controller = new ContainerController(task, {
    adapter: new EngineAdapter(engine, systemClock),
    images: { provideByName: async () => 'redis:5' },
    networks: {
      prepare: async () => NETWORKING,
      started: async () => undefined,
    },
    localNetworks: new LocalNetworks(engine),
    files: {
      writeToDisk: async (_id: string, given: readonly { target: string }[]) =>
        given.map(({ target }, index) => ({ source: `/state/files/t1/${index}`, target })),
      write: async (_id: string, given: readonly { target: string }[]) =>
        given.map(({ target }) => ({ source: '/tmpfs/t1/0', target })),
      grant: async () => undefined,
      has: () => true,
      isLost: async () => reboot.lost,
      restore: async (path: string) => void files.push(path),
      wipe: async () => undefined,
    },
    fs: { read: async () => Buffer.from(reboot.mountinfo), remove: async () => undefined },
    stateDir: '/state/agent',
    privateFiles: {
      write: async (path: string, data: Uint8Array) => void onHost.set(path, String(data)),
    },
    hostPaths: {
      locate: async (path: string) => path,
      identify: async () => ({ mountPoints: [] }),
    },
    hostFiles: {
      kind: async (path: string) => (onHost.has(path) ? 'file' : ''),
      read: async (path: string) =>
        onHost.has(path) && { data: Buffer.from(onHost.get(path) ?? '') },
      overwrite: async () => undefined,
    },
    clusterId: 'c1',
    clock: systemClock,
    log,
    outOfMemory,
    apiVersion: async () => '1.41',
  } as unknown as ConstructorParameters<typeof ContainerController>[1])
  return { controller, held, calls, onHost, files, log, outOfMemory }
}

function aTask(config: object, init: { readonly start?: boolean; readonly net?: boolean } = {}) {
  const isOnNet = init.net ?? true
  return make(v1.Task, {
    id: 't1',
    nodeId: 'n1',
    serviceName: 'redis-1',
    containerWorkloadId: 'w1',
    spec: {
      container: { image: 'redis:5', labels: { a: 'of the user' } },
      networks: isOnNet ? [{ target: 'net' }] : [],
    },
    networks: [{ networkId: 'net', address: '172.38.0.11', mac: 'm', aliases: ['r1'] }],
    engine: {
      config: Buffer.from(JSON.stringify(config)),
      files: [{ path: '/mydata/redis.conf', data: Buffer.from('port 6379'), mode: 0o644 }],
      start: init.start ?? false,
    },
  })
}

const CONFIG = {
  Image: 'redis:5',
  Labels: { a: 'of the user' },
  Unheard: { of: 1 },
  HostConfig: {
    NetworkMode: 'redis',
    Binds: ['/mydata/redis.conf:/etc/redis.conf'],
    RestartPolicy: { Name: 'always' },
  },
}

t.test(
  'a container is created as requested, on the cluster’s networks, and not started',
  async t => {
    const { controller, held, calls } = rig(aTask(CONFIG))
    t.match(await controller.observe(), { phase: 'absent' })
    await controller.prepare(new AbortController().signal)
    await controller.prepare(new AbortController().signal)
    t.equal(held.size, 1, 'once')
    const [made] = [...held.values()]
    t.equal(made?.name, 'redis-1')
    t.match(made?.body, {
      Image: 'redis:5',
      Unheard: { of: 1 },
      Labels: { a: 'of the user', 'io.skein.task.id': 't1', 'io.skein.cluster': 'c1' },
      HostConfig: {
        NetworkMode: 'redis',
        Binds: CONFIG.HostConfig.Binds,
        RestartPolicy: { Name: 'always' },
        Dns: NETWORKING.dns,
        Mounts: [{ Source: '/state/files/t1/0', Target: '/etc/resolv.conf' }],
      },
      NetworkingConfig: {
        EndpointsConfig: {
          redis: { IPAMConfig: { IPv4Address: '172.38.0.11' }, MacAddress: 'm', Aliases: ['r1'] },
        },
      },
    })
    const container = { state: 'created', warnings: ['a warning'] }
    t.match(await controller.observe(), { phase: 'running', container })
    t.notOk(calls.some(call => call.endsWith('/start')))
  },
)

t.test(
  'creates a container on its local engine network, then connects it to the cluster networks',
  async t => {
    const config = { ...CONFIG, HostConfig: { NetworkMode: 'default' } }
    const { controller, held, calls } = rig(aTask(config, { net: false }))
    await controller.prepare(new AbortController().signal)
    const [made] = [...held.values()]
    t.match(made?.body, { HostConfig: { NetworkMode: 'default' } })
    t.notOk('NetworkingConfig' in (made?.body ?? {}))
    t.ok(calls.includes('POST /networks/redis/connect'))
  },
)

t.test('changes by the user and the engine are reported, not reverted', async t => {
  const { controller, held, calls } = rig(aTask(CONFIG))
  await controller.prepare(new AbortController().signal)
  const [made] = [...held.values()]
  if (!made) throw new Error('not made')
  made.state = { ...made.state, Status: 'exited', ExitCode: 3 }
  t.match(await controller.observe(), {
    phase: 'running',
    container: { state: 'exited', exitCode: 3 },
  })
  held.clear()
  t.match(
    await controller.observe(),
    { phase: 'absent' },
    'the container is absent after --rm or docker rm',
  )
  t.notOk(calls.some(call => call.endsWith('/start')))
})

t.test('a container that ran on a lost node is started once', async t => {
  const { controller, held } = rig(aTask(CONFIG, { start: true }))
  await controller.prepare(new AbortController().signal)
  t.match(await controller.observe(), { phase: 'created' })
  await controller.start()
  t.match(await controller.observe(), { phase: 'running', container: { state: 'running' } })
  const [made] = [...held.values()]
  if (made) made.state = { ...made.state, Status: 'exited', Running: false }
  t.match(await controller.observe(), { phase: 'running', container: { state: 'exited' } })
})

t.test('starts a container once if the engine failed to start it after a reboot', async t => {
  const reboot = { lost: true, mountinfo: '' }
  const { controller, held, files, log } = rig(aTask(CONFIG), reboot)
  await controller.prepare(new AbortController().signal)
  const [made] = [...held.values()]
  if (!made) throw new Error('not made')
  const failed = { Status: 'exited', Running: false, Error: 'bind source path does not exist' }
  made.state = { ...made.state, ...failed }
  files.length = 0
  t.match(await controller.observe(), { container: { state: 'running' } })
  t.same(files, ['/state/files/t1/0'], 'a lost file is written again')
  t.match(log.lines, [{ message: 'started a container that Docker Engine failed to restart' }])
  made.state = { ...made.state, ...failed }
  t.match(await controller.observe(), { container: { state: 'exited' } })
  const user = rig(aTask({ ...CONFIG, HostConfig: { RestartPolicy: { Name: 'no' } } }))
  await user.controller.prepare(new AbortController().signal)
  const [other] = [...user.held.values()]
  if (other) other.state = { ...other.state, ...failed }
  t.match(
    await user.controller.observe(),
    { container: { state: 'exited' } },
    'a container without a restart policy is not started',
  )
})

t.test('restarts a container that the engine started without its mounted file', async t => {
  for (const [mountinfo, stops] of [
    ['22 21 0:1 / /proc rw', 1],
    ['23 21 0:2 /0 /etc/resolv.conf ro', 0],
  ] as const) {
    const { controller, held, files, calls } = rig(aTask(CONFIG), { lost: true, mountinfo })
    await controller.prepare(new AbortController().signal)
    const [made] = [...held.values()]
    if (!made) throw new Error('not made')
    made.state = { ...made.state, Status: 'running', Running: true, StartedAt: 'boot' }
    t.match(await controller.observe(), { container: { state: 'running' } })
    await controller.observe()
    t.equal(calls.filter(call => call.endsWith('/stop')).length, stops, mountinfo)
    t.equal(calls.filter(call => call.endsWith('/start')).length, stops)
    t.same(files, ['/state/files/t1/0'])
  }
})

t.test('a container is stopped and removed when its task has to stop', async t => {
  const { controller, held, calls } = rig(aTask(CONFIG))
  await controller.prepare(new AbortController().signal)
  const [made] = [...held.values()]
  if (made) made.state = { ...made.state, Status: 'running', Running: true }
  await controller.stop()
  t.equal(held.size, 0)
  t.same(calls.slice(-2), ['POST /containers/ID/stop', 'DELETE /containers/ID'])
  await controller.remove()
})

t.test('engines that accept several networks in create receive all of them there', t => {
  const ingress = { networkId: 'in', engineNetwork: '0.ingress', address: '10.0.0.9', mac: 'i' }
  const networking = {
    ...NETWORKING,
    attachments: [ingress, ...NETWORKING.attachments],
  }
  const endpointsOf = (config: object, net: boolean, apiVersion = '1.51') =>
    runBody(aTask(config, { net }), {
      clusterId: 'c1',
      networking: net ? networking : { ...networking, attachments: [ingress] },
      files: [],
      apiVersion,
    })
  const own = { ...CONFIG, MacAddress: '02:00:00:00:00:09', HostConfig: { NetworkMode: 'default' } }
  t.match(endpointsOf(own, false), {
    MacAddress: undefined,
    HostConfig: { NetworkMode: 'default' },
    NetworkingConfig: {
      EndpointsConfig: {
        bridge: { MacAddress: '02:00:00:00:00:09' },
        '0.ingress': { IPAMConfig: { IPv4Address: '10.0.0.9' }, MacAddress: 'i', GwPriority: 1 },
      },
    },
  })
  t.notOk(
    'NetworkingConfig' in endpointsOf(own, false, '1.43'),
    'older engines connect the network after creation',
  )
  const asked = {
    ...CONFIG,
    NetworkingConfig: {
      EndpointsConfig: {
        redis: {
          MacAddress: '02:00:00:00:00:07',
          GwPriority: 5,
          DriverOpts: { 'com.docker.network.endpoint.ifname': 'lan0' },
          IPAMConfig: { IPv4Address: '', LinkLocalIPs: ['169.254.8.8'] },
        },
        bridge: {},
      },
    },
  }
  const created = endpointsOf(asked, true) as unknown as typeof asked
  t.strictSame(created.NetworkingConfig.EndpointsConfig.bridge, {})
  t.match(
    created,
    {
      NetworkingConfig: {
        EndpointsConfig: {
          '0.ingress': { MacAddress: 'i', GwPriority: 6 },
          redis: {
            MacAddress: '02:00:00:00:00:07',
            GwPriority: 5,
            DriverOpts: { 'com.docker.network.endpoint.ifname': 'lan0' },
            IPAMConfig: { IPv4Address: '172.38.0.11', LinkLocalIPs: ['169.254.8.8'] },
            Aliases: ['r1'],
          },
        },
      },
    },
    'the user’s endpoint settings reach the engine, and the ingress network remains the default route',
  )
  t.end()
})

t.test(
  'a container joins a node-local network, which is kept while the container is stopped',
  async t => {
    const lan = { networkId: 'abcdefghij', name: 'office', driver: 'macvlan', configFrom: 'lan' }
    const endpoint = { IPAMConfig: { IPv4Address: '192.168.7.20' }, Aliases: ['desk'] }
    const config = {
      ...CONFIG,
      HostConfig: { NetworkMode: 'office' },
      NetworkingConfig: { EndpointsConfig: { office: endpoint } },
    }
    const base = aTask(config)
    const spec = base.spec && {
      ...base.spec,
      networks: [make(v1.NetworkAttachmentSpec, { target: 'abcdefghij', aliases: ['desk'] })],
    }
    const local = make(v1.LocalNetwork, { ...lan, aliases: ['desk'] })
    const task = { ...base, spec, networks: [], localNetworks: [local] }
    const { controller, held, calls } = rig(task)
    await controller.prepare(new AbortController().signal)
    const [made] = [...held.values()]
    t.match(made?.body, {
      HostConfig: { NetworkMode: 'office.abcdefgh' },
      NetworkingConfig: {
        EndpointsConfig: {
          'office.abcdefgh': { ...endpoint, Aliases: ['redis-1', 'desk'] },
        },
      },
    })
    await controller.observe()
    t.notOk(calls.includes('DELETE /networks/office.abcdefgh'))
    await controller.remove()
    t.equal(calls.at(-1), 'DELETE /networks/office.abcdefgh')
  },
)

t.test('rejects a create body that is not valid JSON', async t => {
  const task = aTask({})
  const around = { clusterId: 'c1', networking: NETWORKING, files: [], apiVersion: '1.41' }
  const engine = { config: Buffer.from('{'), files: [], start: false, clientNodeId: '' }
  const bad = { ...task, engine }
  t.throws(() => runBody(bad, around), { code: 'InvalidArgument' })
})

t.test(
  'the restart policy stored in the cluster overrides the one in the create request',
  async t => {
    const task = aTask({ HostConfig: { RestartPolicy: { Name: 'always' }, Init: true } })
    const around = { clusterId: 'c1', networking: NETWORKING, files: [], apiVersion: '1.51' }
    const engine = task.engine && { ...task.engine, restartPolicy: 'on-failure:2' }
    t.match(runBody({ ...task, engine }, around)['HostConfig'], {
      RestartPolicy: { Name: 'on-failure', MaximumRetryCount: 2 },
      Init: true,
    })
    t.match(runBody(task, around)['HostConfig'], { RestartPolicy: { Name: 'always' } })
  },
)

t.test('removing a container discards the record that it ran out of memory', async t => {
  const { controller, outOfMemory } = rig(aTask(CONFIG))
  outOfMemory.add('t1')
  await controller.remove()
  t.equal(outOfMemory.size, 0)
})

t.test('a bind-mounted file is never an outdated file of another node', async t => {
  const hostConfig = async (content: string | undefined, clientNodeId: string) => {
    const Mounts = [{ Type: 'bind', Source: '/mydata//redis.conf', Target: '/a', ReadOnly: true }]
    const Binds = ['/mydata/redis.conf:/b:ro', '/mydata:/c']
    const task = aTask({ ...CONFIG, HostConfig: { Binds, Mounts } })
    const { controller, held, onHost } = rig({
      ...task,
      engine: task.engine && { ...task.engine, clientNodeId },
    })
    onHost.clear()
    if (content !== undefined) onHost.set('/mydata/redis.conf', content)
    await controller.prepare(new AbortController().signal)
    return [...held.values()][0]?.body.HostConfig
  }
  const copied = {
    Binds: ['/state/files/t1/1:/b:ro', '/mydata:/c'],
    Mounts: [{ Source: '/state/files/t1/1', Target: '/a' }],
  }
  t.has(await hostConfig('port 1111', 'n2'), copied)
  t.has(await hostConfig(undefined, 'n2'), copied)
  t.has(await hostConfig('edited since', 'n1'), { Binds: ['/mydata/redis.conf:/b:ro'] })
})

t.test('writes to a copied file outlive the container', async t => {
  const { controller, held, onHost } = rig(
    aTask({ ...CONFIG, HostConfig: { Binds: ['/mydata/redis.conf:/b'] } }),
  )
  onHost.clear()
  await controller.prepare(new AbortController().signal)
  const [copy = ''] = onHost.keys()
  onHost.set(copy, 'rewritten')
  await controller.remove()
  await controller.prepare(new AbortController().signal)
  t.has([...held.values()][0]?.body.HostConfig, { Binds: [`${copy}:/b`] })
  t.equal(onHost.get(copy), 'rewritten')
})

for (const [policy, error, expected] of [
  ['always', 'no such file', 'running'],
  ['on-failure', 'no such file', 'running'],
  ['unless-stopped', '', 'exited'],
  ['no', 'port in use', 'exited'],
] as const)
  t.test(`after a reboot, an exclusive container (${policy}) waits for the lease`, async t => {
    const plain = aTask({ ...CONFIG, HostConfig: { RestartPolicy: { Name: policy } } })
    const container = { image: 'redis:5', labels: { 'io.skein.exclusive': 'db' } }
    const task = make(v1.Task, { ...plain, spec: { ...plain.spec, container } })
    const { controller, held, files } = rig(task, { lost: true, mountinfo: '' })
    await controller.prepare(new AbortController().signal)
    for (const made of held.values()) made.state = { ...made.state, Status: 'exited', Error: error }
    t.match(await controller.observe(), { isSetAside: true, container: { state: 'exited' } })
    t.notOk(files.includes('/tmpfs/t1/0'))
    await controller.reinstate()
    t.ok(files.includes('/tmpfs/t1/0'))
    t.equal((await controller.observe()).container?.state, expected)
  })

t.test('a container stays in service discovery while a backup pauses it', async t => {
  const serves = (state: string): boolean =>
    isServing(
      make(v1.Task, {
        ...aTask(CONFIG),
        status: { state: TaskState.RUNNING, container: { state } },
      }),
    )
  t.same(['paused', 'exited'].map(serves), [true, false])
})
