// Goal: the API enforces the rules for networks, secrets, configs, volumes and the cluster, and
// never returns secret data.
// Method: call the Control handlers on an in-memory store.
import t from 'tap'
import { LOCAL_METHODS } from '../../../manager/api/control.ts'
import { defaultIngressNetwork } from '../../../manager/allocator/ingress.ts'
import { make } from '../../../proto/codec.ts'
import { serviceDefinition } from '../../../proto/grpc.ts'
import type { Caller } from '../../../proto/service.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  NodeRole,
  TaskState,
  v1,
  type ClusterSpec,
  type NetworkSpecInit,
} from '../../../proto/index.ts'
import { parseToken } from '../../../proto/join-token.ts'
import { roleOfSecret } from '../../../manager/nodes/ca/token.ts'
import { aNode, aSpec, aTask, bench, caller } from './fixture.ts'

const networkSpec = (name: string, init: NetworkSpecInit = {}) => ({
  spec: make(v1.NetworkSpec, { annotations: { name }, ...init }),
})

t.test('networks: adds valid subnets and rejects invalid ones with a reason', async t => {
  const { control, store } = await bench()
  await store.update(tx => tx.create('node', aNode('w1', { routes: ['192.168.7.0/24'] })))
  const two = [{ subnet: '10.9.0.0/24' }, { subnet: '10.9.1.0/24', gateway: '10.9.1.1' }]
  await control.createNetwork(networkSpec('a', { ipam: two }), caller)
  await control.createNetwork(networkSpec('b', {}), caller)
  const add = (network: string, ...subnets: Parameters<typeof make<typeof v1.IpamConfig>>[1][]) =>
    control.addSubnets({ network, subnets: subnets.map(each => make(v1.IpamConfig, each)) }, caller)
  await t.rejects(add('b', { subnet: '10.8.0.0/24' }), {
    code: 'FailedPrecondition',
    message: 'network b: still waiting for its first subnet to be allocated',
  })
  await store.update(tx => {
    const [b] = tx.byName('network', 'b')
    if (b) tx.update('network', { ...b, subnet: '10.0.0.0/20', vni: 4098 })
  })
  const refused = (init: Parameters<typeof make<typeof v1.IpamConfig>>[1], message: RegExp) =>
    t.rejects(add('b', init), { code: 'InvalidArgument', message })
  await refused({ subnet: '10.9.1.128/25' }, /overlaps with network a \(10.9.1.0\/24\)/)
  await refused({ subnet: '192.168.0.0/16' }, /overlaps with route 192.168.7.0\/24 of node host-w1/)
  await refused(
    { subnet: '10.0.1.0/24' },
    /10.0.1.0\/24 overlaps 10.0.0.0\/20, another subnet of this network/,
  )
  await refused({ subnet: 'fd00::/64' }, /expected an IPv4 subnet/)
  await refused({ subnet: '10.8.0.0/24', range: '10.7.0.0/25' }, /range .* is not within/)
  await refused({ subnet: '10.8.0.0/24', gateway: '10.7.0.1' }, /gateway .* is not a host address/)
  await refused({}, /specify at least one subnet/)
  const { network } = await add('b', { subnet: '10.8.0.0/24' }, { subnet: '10.7.0.0/24' })
  t.same(
    network?.spec?.ipam?.map(({ subnet }) => subnet),
    ['10.0.0.0/20', '10.8.0.0/24', '10.7.0.0/24'],
  )
  await t.rejects(
    control.createNetwork(networkSpec('in', { ingress: true, ipam: two }), caller),
    /the ingress network can have only one subnet/,
  )
})

t.test('node-local networks have no subnets in the cluster', async t => {
  const { control } = await bench()
  const spec = { driver: 'macvlan', configFrom: 'lan' }
  const { network } = await control.createNetwork(networkSpec('office', spec), caller)
  t.match(network, { subnet: '', spec })
  const subnets = [make(v1.IpamConfig, { subnet: '10.8.0.0/24' })]
  await t.rejects(control.addSubnets({ network: 'office', subnets }, caller), {
    message:
      'network office: cannot add subnets to a node-local network; its addresses are configured on each node in lan',
  })
})

t.test('networks: rejects overlapping subnets and reports both sides', async t => {
  const { control, store } = await bench()
  await store.update(tx =>
    tx.create('node', aNode('w1', { routes: ['192.168.7.0/24', '0.0.0.0/0'] })),
  )
  await control.createNetwork(networkSpec('a', { ipam: [{ subnet: '10.9.0.0/24' }] }), caller)
  const refused = (init: NetworkSpecInit, message: RegExp, name = 'b') =>
    t.rejects(control.createNetwork(networkSpec(name, init), caller), {
      code: 'InvalidArgument',
      message,
    })
  await refused(
    { ipam: [{ subnet: '10.9.0.0/16' }] },
    /network b: subnet 10.9.0.0\/16 overlaps with network a \(10.9.0.0\/24\)/,
  )
  await refused(
    { ipam: [{ subnet: '192.168.0.0/16' }] },
    /overlaps with route 192.168.7.0\/24 of node host-w1/,
  )
  await refused({ ipam: [{ subnet: '10.8.0.5/24' }] }, /it should be 10.8.0.0\/24/)
  await refused({ driver: 'macvlan', driverOptions: { parent: 'eth0' } }, /cannot span hosts/)
  await refused({ driverOptions: { colour: 'red' } }, /unknown option "colour"/)
  await refused({}, /reserved by Docker Engine/, 'host')
  const { network } = await control.createNetwork(
    networkSpec('c', {
      driverOptions: { encrypted: 'false', 'com.docker.network.driver.mtu': '1400' },
    }),
    caller,
  )
  t.match(network, { spec: { encrypted: false, mtu: 1400, driver: 'overlay' } })
  await control.createNetwork(networkSpec('in', { ingress: true }), caller)
  await t.rejects(control.createNetwork(networkSpec('in2', { ingress: true }), caller), {
    code: 'AlreadyExists',
  })
})

t.test('a user can replace the default ingress network as long as it is unused', async t => {
  const { control, store } = await bench()
  await store.update(tx => tx.create('network', defaultIngressNetwork('first')))
  await control.createNetwork(networkSpec('mesh', { ingress: true }), caller)
  const { networks } = await control.listNetworks({}, caller)
  t.same(
    networks?.map(({ spec }) => spec?.annotations?.name),
    ['mesh'],
  )
  await control.removeNetwork({ id: 'mesh' }, caller)
  await store.update(tx => tx.create('network', defaultIngressNetwork('second')))
  const spec = aSpec('web', { endpoint: { ports: [{ target: 80 }] } })
  await control.createService({ spec }, caller)
  await t.rejects(control.createNetwork(networkSpec('mesh', { ingress: true }), caller), {
    code: 'AlreadyExists',
  })
})

t.test('networks, secrets, configs and volumes cannot be removed while they are used', async t => {
  const { control, store } = await bench()
  await control.createNetwork(networkSpec('web'), caller)
  await control.createSecret(
    { spec: make(v1.SecretSpec, { annotations: { name: 'key' }, data: Buffer.from('x') }) },
    caller,
  )
  await control.createConfig(
    { spec: make(v1.ConfigSpec, { annotations: { name: 'conf' }, data: Buffer.from('x') }) },
    caller,
  )
  await store.update(tx =>
    tx.create('volume', make(v1.Volume, { id: 'v1', spec: { annotations: { name: 'data' } } })),
  )
  const container = {
    image: 'api:1',
    secrets: [{ secretName: 'key' }],
    configs: [{ configName: 'conf' }],
    mounts: [{ type: 1, source: 'data', target: '/data' }],
  }
  const spec = aSpec('api', { task: { container, networks: [{ target: 'web' }] } })
  const { service } = await control.createService({ spec }, caller)
  await store.update(tx => {
    const task = aTask('t1', { serviceId: String(service?.id), serviceName: 'api', slot: 1 })
    tx.create('task', { ...task, spec: service?.spec?.task as typeof task.spec })
  })
  const removals = [
    ['network web', () => control.removeNetwork({ id: 'web' }, caller)],
    ['secret key', () => control.removeSecret({ id: 'key' }, caller)],
    ['config conf', () => control.removeConfig({ id: 'conf' }, caller)],
    ['volume data', () => control.removeVolume({ id: 'data', force: false, nodeId: '' }, caller)],
  ] as const
  for (const [what, remove] of removals) {
    await t.rejects(remove(), {
      code: 'FailedPrecondition',
      message: `${what} is in use by service api`,
    })
  }
  await control.removeService({ id: 'api' }, caller)
  for (const [what, remove] of removals) {
    await t.rejects(remove(), { message: `${what} is in use by task api.1` })
  }
  await store.update(tx => {
    const task = tx.resolve('task', 't1')
    const status = make(v1.TaskStatus, { state: TaskState.SHUTDOWN })
    tx.update('task', { ...task, status })
  })
  for (const [, remove] of removals) await remove()
  t.match((await control.listNetworks({}, caller)).networks, { length: 0 })
})

t.test(
  'secrets: the size is limited, the data is never returned, and only labels can be updated',
  async t => {
    const { control } = await bench()
    const spec = make(v1.SecretSpec, {
      annotations: { name: 'key' },
      data: Buffer.from('hunter2'),
    })
    const { secret } = await control.createSecret({ spec }, caller)
    t.equal(secret?.spec?.data?.length, 0)
    const shown = [
      await control.getSecret({ id: 'key' }, caller),
      await control.listSecrets({}, caller),
    ]
    t.notMatch(JSON.stringify(shown), 'hunter2')
    t.notMatch(JSON.stringify(shown), JSON.stringify(Buffer.from('hunter2').toJSON().data))
    const big = { ...spec, data: new Uint8Array(500 * 1024 + 1) }
    await t.rejects(control.createSecret({ spec: big }, caller), { code: 'InvalidArgument' })
    const labelled = {
      ...spec,
      data: new Uint8Array(),
      annotations: { name: 'key', labels: { a: '1' } },
    }
    const request = { id: 'key', specVersion: 0 }
    t.match(await control.updateSecret({ ...request, spec: labelled }, caller), {
      secret: { spec: { annotations: { labels: { a: '1' } } } },
    })
    const rename = { ...labelled, annotations: { name: 'key2', labels: {} } }
    for (const changed of [{ ...spec, data: Buffer.from('other') }, rename]) {
      await t.rejects(control.updateSecret({ ...request, spec: changed }, caller), {
        code: 'InvalidArgument',
        message: /only updates to labels are allowed/,
      })
    }
  },
)

t.test('configs: the data is returned, and only labels can be updated', async t => {
  const { control } = await bench()
  const spec = make(v1.ConfigSpec, { annotations: { name: 'conf' }, data: Buffer.from('a=1') })
  await control.createConfig({ spec }, caller)
  const { config } = await control.getConfig({ id: 'conf' }, caller)
  t.equal(Buffer.from(config?.spec?.data ?? []).toString(), 'a=1')
  const request = { id: 'conf', specVersion: 0 }
  await control.updateConfig({ ...request, spec: { ...spec, data: new Uint8Array() } }, caller)
  await t.rejects(
    control.updateConfig({ ...request, spec: { ...spec, data: Buffer.from('a=2') } }, caller),
    { code: 'InvalidArgument' },
  )
})

t.test('the cluster object exposes no keys or secrets, and tokens rotate immediately', async t => {
  const { control, store } = await bench()
  const { cluster } = await control.getCluster({}, caller)
  t.match(cluster?.rootCa, { keyPem: '', workerSecret: '', managerSecret: '', digest: /^.{50}$/ })
  const before = await control.getJoinTokens({}, caller)
  t.same(before.managerAddresses, ['m1:2377'])
  const rotate = make(v1.UpdateClusterRequest, { rotateWorkerToken: true })
  const updated = await control.updateCluster(rotate, caller)
  t.match(updated.cluster, { tokenGeneration: 1, rootCa: { workerSecret: '' } })
  t.equal(updated.cluster?.meta?.specVersion, cluster?.meta?.specVersion)
  const after = await control.getJoinTokens({}, caller)
  t.equal(after.manager, before.manager)
  t.not(after.worker, before.worker)
  const rootCa = store.view(tx => tx.cluster().rootCa)
  t.ok(rootCa)
  if (rootCa) {
    t.equal(roleOfSecret(rootCa, parseToken(String(before.worker)).secret), undefined)
    t.equal(roleOfSecret(rootCa, parseToken(String(after.worker)).secret), NodeRole.WORKER)
  }
  const spec = cluster?.spec as ClusterSpec
  const set = (init: Partial<ClusterSpec>) =>
    control.updateCluster(
      { ...make(v1.UpdateClusterRequest, {}), spec: { ...spec, ...init } },
      caller,
    )
  t.match(await set({ heartbeatMs: 2000 }), { cluster: { spec: { heartbeatMs: 2000 } } })
  await t.rejects(set({ heartbeatMs: 1 }), { code: 'InvalidArgument' })
  await t.rejects(set({ certificateValidityMs: 1000 }), {
    message: /minimum certificate expiry time is 1 h/,
  })
  await t.rejects(set({ defaultAddressPools: [] }), { message: /cannot be changed/ })
})

t.test(
  'autolock creates a key, keeps it through other changes, rotates and deletes it',
  async t => {
    const { control } = await bench()
    const { cluster } = await control.getCluster({}, caller)
    const set = async (autolock: boolean, rotateUnlockKey = false): Promise<string> => {
      const spec = { ...(cluster?.spec as ClusterSpec), autolock }
      const answer = await control.updateCluster(
        { ...make(v1.UpdateClusterRequest, { rotateUnlockKey }), spec },
        caller,
      )
      t.same(answer.cluster?.unlockKey, new Uint8Array(), 'the response does not contain the key')
      return (await control.getUnlockKey({}, caller)).key ?? ''
    }
    await t.rejects(set(false, true), {
      message: /cannot rotate because autolock is not turned on/,
    })
    const first = await set(true)
    t.match(first, /^SKNKEY-1-[A-Za-z0-9+/]{43}$/)
    t.equal(await set(true), first)
    const second = await set(true, true)
    t.not(second, first)
    t.equal(await set(false), '')
    t.not(await set(true), second, 'a deleted key is not reused')
  },
)

t.test('managers report their Raft state', async t => {
  const status = {
    raftId: 7,
    role: 'leader',
    term: 3,
    leader: 7,
    lastIndex: 9,
    commitIndex: 9,
    appliedIndex: 9,
    snapshotIndex: 0,
    peers: [
      { raftId: 1, address: 'm1:2377', learner: false, matchIndex: 9, lastContactMs: 3 },
      { raftId: 7, address: 'm7:2377', learner: false, matchIndex: 9, lastContactMs: 0 },
      { raftId: 8, address: 'm8:2377', learner: true, matchIndex: 2, lastContactMs: 9 },
      { raftId: 9, address: 'm9:2377', learner: false, matchIndex: 2, lastContactMs: -1 },
    ],
  }
  const own = make(v1.ManagerFacts, { role: 'leader', term: 3, lastIndex: 9 })
  const asked: string[] = []
  const raft = {
    status: () => status,
    facts: async () => own,
    fetchFacts: async (address: string) => {
      asked.push(address)
      if (address === 'm8:2377') throw new StatusError('Unavailable', 'no route to m8')
      // Node m9 lost its disk, and its host rejoined as member 1.
      return { ...own, role: 'follower', raftId: 1 }
    },
  }
  const { control } = await bench({ raft })
  t.match(await control.getManagerStatus({ all: false }, caller), {
    ...status,
    facts: own,
    managers: { length: 0 },
  })
  t.same(asked, [], 'a manager does not query other managers when the request comes from a manager')
  const { managers } = await control.getManagerStatus({ all: true }, caller)
  t.match(managers, [
    { raftId: 1, nodeId: 'm1', hostname: 'host-m1', facts: { role: 'follower' }, error: '' },
    { raftId: 7, nodeId: '', facts: { role: 'leader' }, error: '' },
    { raftId: 8, learner: true, facts: null, error: 'no route to m8' },
    { raftId: 9, facts: null, error: /^lost: its address is now used by host-m1/ },
  ])
  t.same(asked, ['m1:2377', 'm8:2377', 'm9:2377'])
  await t.rejects((await bench()).control.getManagerStatus({ all: true }, caller), {
    code: 'FailedPrecondition',
  })
})

t.test('every read confirms leadership before responding', async t => {
  const refused = new StatusError('Unavailable', 'no majority')
  const { control } = await bench({ current: () => Promise.reject(refused) })
  const reads = Object.keys(serviceDefinition(v1.Control, v1)).filter(
    name => /^(get|list|explain)/.test(name) && !/Container/.test(name),
  )
  t.ok(reads.length > 10)
  for (const name of reads) {
    // listProblems reports the lack of a leader as a problem.
    if ([...LOCAL_METHODS, 'listProblems'].includes(name)) continue
    const handler = control[name as 'getConfig'] as (request: object, by: Caller) => Promise<object>
    await t.rejects(handler({ id: 'x', self: false }, caller), refused, name)
  }
})
