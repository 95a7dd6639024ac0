// Goal: a node creates a standalone container on the cluster's networks exactly as the user
// requested. After that, the engine controls the container. Skein starts the container only if it
// was running on a lost node or if the engine failed to start it.
// Method: run the controller against an in-memory engine that supports create, list, inspect,
// connect, start, stop and remove.
import t from 'tap'
import { runBody } from '../../../agent/standalone/body.ts'
import { TaskManager } from '../../../agent/task/task-manager.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { wasFenced } from '../../../services/data/fencing.ts'
import { isServing } from '../../../services/task/task.ts'
import { advance } from '../builders.ts'
import { NETWORKING, rig, aTask, CONFIG } from './rig.ts'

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
    t.notOk(files.includes('/tmpfs/t1/lease'))
    await controller.reinstate()
    t.ok(files.includes('/tmpfs/t1/lease'))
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

t.test("a CPU limit is capped at the node's cores, with a warning", async t => {
  for (const [given, applied, warnings] of [
    [4e9, 2e9, [/limit of 4 CPUs.* 2 /, 'a warning']],
    [2e9, 2e9, ['a warning']],
    [5e8, 5e8, ['a warning']],
  ] as const) {
    const { controller, held } = rig(aTask({ ...CONFIG, HostConfig: { NanoCpus: given } }))
    await controller.prepare(new AbortController().signal)
    t.has([...held.values()][0]?.body.HostConfig, { NanoCpus: applied })
    t.match((await controller.observe()).container?.warnings, warnings)
  }
})

for (const [path, isKept] of Object.entries({ '/notes': true, '/tmp/cache': false }))
  t.test(`a replaced container that has written ${path} is kept: ${isKept}`, async t => {
    const { controller, held, changes } = rig(aTask(CONFIG))
    await controller.prepare(new AbortController().signal)
    await controller.start()
    changes.push({ Path: path, Kind: 1 })
    controller.keepVolumes()
    await controller.stop()
    await controller.remove()
    t.equal((await controller.observe()).phase, 'absent')
    t.strictSame(
      [...held.values()].map(({ name, state }) => `${name} ${state.Status}`),
      isKept ? ['redis-1.set-aside-000000000000 exited'] : [],
    )
  })

for (const [path, isKept] of Object.entries({ '/notes': true, '/tmp/cache': false }))
  t.test(`a fenced container that has written ${path} is kept: ${isKept}`, async t => {
    const task = { ...aTask(CONFIG, { start: true }), desiredState: TaskState.RUNNING }
    const { controller, held, changes, log } = rig(task)
    const clock = new SimClock(1_000_000)
    const deps = { clock, random: seededRandom(1), log, onStatus() {}, onPhase() {} }
    const manager = new TaskManager(task, { ...deps, controller })
    t.teardown(() => manager.stop())
    const containers = () => [...held.values()].map(({ name, state }) => `${name} ${state.Status}`)
    manager.poke()
    await advance(clock, 100)
    t.strictSame(containers(), ['redis-1 running'])
    changes.push({ Path: path, Kind: 1 })
    manager.fence()
    await advance(clock, 2_000, 100)
    const expected = isKept ? ['redis-1.set-aside-000000000000 exited'] : []
    t.strictSame([containers(), wasFenced(manager.task)], [expected, true])

    const restarted = rig(manager.task)
    for (const [id, container] of held) restarted.held.set(id, container)
    await restarted.controller.stop()
    t.equal(restarted.held.size, expected.length, 'a restarted agent keeps it too')
  })

t.test('a set-aside container that a user has started is stopped again', async t => {
  const { controller, held, changes } = rig(aTask(CONFIG))
  await controller.prepare(new AbortController().signal)
  changes.push({ Path: '/notes', Kind: 1 })
  controller.keepVolumes()
  await controller.stop()
  for (const each of held.values()) each.state = { ...each.state, Running: true }
  await controller.stop()
  t.strictSame(
    [...held.values()].map(({ state }) => state.Running),
    [false],
  )
})
