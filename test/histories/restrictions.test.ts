// Goal: a setting that restricts exposure or privileges is honoured or rejected, whether it comes
// from a file, a command or an engine's settings.
// Method: run the real CLI and control API against simulated nodes.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { type NetworkSpecInit, TaskState, v1 } from '../../proto/index.ts'
import { readRun } from '../../services/docker/containers/read-run.ts'
import { readNetworkSpec } from '../../services/docker/swarm/read-objects.ts'
import { observedState } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster, type SimulatedCluster } from './cluster.ts'
import type { NodeOptions } from './node.ts'

const BRIDGE = 'com.docker.network.bridge.'
const BINDING = `${BRIDGE}host_binding_ipv4`
const LOOPBACK = { [BINDING]: '127.0.0.1' }

const file = (db: object, networks: object = {}) => ({
  'compose.yml': JSON.stringify({ services: { db: { image: 'store:1', ...db } }, networks }),
})
const PUBLISHED = { ports: ['5432:5432'] }
const engineWith = (newNetworks = {}, defaultBridge = {}): NodeOptions => ({
  engine: { networkDefaults: { newNetworks, defaultBridge } },
})

function addresses({ store }: SimulatedCluster, name = 'app_db'): readonly string[] {
  const ports = store.view(tx => tx.resolve('service', name).endpoint?.ports) ?? []
  return ports.map(({ hostIp, published }) => `${hostIp || '*'}:${published}`)
}

function runningTasks({ store }: SimulatedCluster) {
  return store.view(tx => tx.list('task')).filter(it => observedState(it) === TaskState.RUNNING)
}

function createNetwork(cluster: SimulatedCluster, spec: NetworkSpecInit): Promise<unknown> {
  return cluster.during(cluster.api.control.createNetwork({ spec }))
}

/** Creates a container as `docker create -p` does, and returns a function that starts it. */
async function createContainer(cluster: SimulatedCluster, port: number, NetworkMode = '') {
  const PortBindings = { '80/tcp': [{ HostIp: '', HostPort: String(port) }] }
  const run = readRun({ Image: 'store:1', HostConfig: { NetworkMode, PortBindings } })
  const id = `c${port}`
  const engineConfig = Buffer.from(JSON.stringify(run.config))
  const spec = { ...run.spec, annotations: { name: id }, engineConfig }
  await cluster.during(cluster.api.control.createContainer({ spec }))
  return async (): Promise<string | undefined> => {
    await cluster.during(cluster.api.control.takePorts({ id }))
    return cluster.store.view(
      tx => tx.get('task', tx.resolve('container', id).taskId)?.endpoint?.ports[0]?.hostIp,
    )
  }
}

t.test("a network's host binding applies to the ports that have no address", async t => {
  const cluster = await aCluster(t)
  const ports = ['5432:5432', '0.0.0.0:8080:8080', { target: 9000, published: 9000, mode: 'host' }]
  const files = file({ ports }, { default: { driver_opts: LOOPBACK } })
  const { exit, output } = await cluster.deploy(files)
  t.equal(exit, 0, output)
  t.match(output, '127.0.0.1:5432')
  t.notMatch(output, /\*:5432|ignored/)
  t.strictSame(addresses(cluster), ['127.0.0.1:5432', '0.0.0.0:8080', '127.0.0.1:9000'])
  await cluster.deploy(files)
  t.equal(cluster.store.view(tx => tx.list('task')).length, 1, 'a second deploy changes nothing')
})

t.test('the plan shows a binding that is new to a running stack', async t => {
  const cluster = await aCluster(t)
  // A stack that was deployed while the option was ignored is stored like this one.
  await cluster.deploy(file(PUBLISHED))
  const bound = file(PUBLISHED, { default: { driver_opts: LOOPBACK } })
  t.match((await cluster.deploy(bound, '--dry-run')).output, 'hostIp: "" → 127.0.0.1')
  t.match(await cluster.deploy(bound), { exit: 0 })
  t.strictSame(addresses(cluster), ['127.0.0.1:5432'])
  t.equal(cluster.store.view(tx => tx.list('network')).length, 2, 'the network is not replaced')
  t.match(await cluster.skein('stack', 'rollback', 'app'), { exit: 0 })
  t.strictSame(addresses(cluster), ['*:5432'], 'a rollback restores the revision as it was')
})

t.test('the binding of a created network applies to services, stacks and containers', async t => {
  const cluster = await aCluster(t)
  const option = `${BINDING}=127.0.0.1`
  t.match(await cluster.skein('network', 'create', '-o', option, 'private'), { exit: 0 })
  await cluster.skein('service', 'create', '--name=a', '--network=private', '-p81:80', 'store:1')
  await cluster.skein('service', 'update', '--publish-add=82:82', 'a')
  t.strictSame(addresses(cluster, 'a'), ['127.0.0.1:81', '127.0.0.1:82'])
  await cluster.skein('service', 'create', '--name=b', '-p83:80', 'store:1')
  t.strictSame(addresses(cluster, 'b'), ['*:83'])
  await cluster.skein('service', 'update', '--network-add=private', 'b')
  t.strictSame(addresses(cluster, 'b'), ['127.0.0.1:83'])
  await cluster.deploy(file(PUBLISHED, { default: { external: true, name: 'private' } }))
  t.strictSame(addresses(cluster), ['127.0.0.1:5432'])
  t.equal(await (await createContainer(cluster, 84, 'private'))(), '127.0.0.1')
})

t.test('networks that disagree need an address in the port', async t => {
  const cluster = await aCluster(t)
  const networks = { a: { driver_opts: LOOPBACK }, b: { driver_opts: { [BINDING]: '10.9.0.1' } } }
  t.match(await cluster.deploy(file({ ...PUBLISHED, networks: ['a', 'b'] }, networks)), {
    exit: 1,
    output: /port 5432 needs a host address, because network app_a .* but network app_b/,
  })
  await cluster.deploy(file({ ...PUBLISHED, networks: ['a', 'default'] }, networks))
  t.strictSame(addresses(cluster), ['127.0.0.1:5432'], 'a network without the option has no say')
})

t.test('a port on internal networks is not open to everyone unless it says so', async t => {
  const cluster = await aCluster(t)
  const networks = { default: { internal: true } }
  t.match(await cluster.deploy(file(PUBLISHED, networks)), {
    exit: 1,
    output: /all of its networks are internal.*0\.0\.0\.0:5432:5432 for everyone/s,
  })
  t.match(await cluster.deploy(file({ ports: ['0.0.0.0:5432:5432'] }, networks)), { exit: 0 })
  await createNetwork(cluster, readNetworkSpec({ Name: 'sealed', Internal: true }))
  t.equal(await (await createContainer(cluster, 81, 'sealed'))(), '127.0.0.1')
})

t.test("the engines' default-network-opts apply, unless a network has its own option", async t => {
  const cluster = await aCluster(t, { nodes: [engineWith(LOOPBACK), engineWith(LOOPBACK)] })
  await cluster.deploy(file(PUBLISHED))
  t.strictSame(addresses(cluster), ['127.0.0.1:5432'])
  t.equal(await (await createContainer(cluster, 81, 'app_default'))(), '127.0.0.1')
  t.equal(await (await createContainer(cluster, 82))(), '', 'the default bridge is not affected')
  await cluster.deploy(file(PUBLISHED, { default: { driver_opts: { [BINDING]: '0.0.0.0' } } }))
  t.strictSame(addresses(cluster), ['*:5432'])
})

t.test("the engines' ip and icc apply to what asks for the default bridge", async t => {
  const cluster = await aCluster(t, { nodes: [engineWith({}, LOOPBACK)] })
  t.equal(await (await createContainer(cluster, 81))(), '127.0.0.1')
  await cluster.deploy(file(PUBLISHED))
  t.strictSame(addresses(cluster), ['*:5432'])
  await cluster.deploy(file({ ...PUBLISHED, network_mode: 'bridge' }))
  t.strictSame(addresses(cluster), ['127.0.0.1:5432'])

  const strict = await aCluster(t, {
    nodes: [engineWith({}, { [`${BRIDGE}enable_icc`]: 'false' })],
  })
  t.match(await strict.deploy(file({ network_mode: 'bridge' })), {
    exit: 1,
    output: /default bridge on node n1 has \S+enable_icc=false/,
  })
  t.match(await strict.deploy(file({})), { exit: 0 })
})

t.test("an engine's new default changes no running service, and the next deploy asks", async t => {
  const cluster = await aCluster(t, { nodes: [engineWith(), engineWith()] })
  await cluster.deploy(file(PUBLISHED))
  const [task] = runningTasks(cluster)
  await cluster.store.update(tx => {
    const node = tx.resolve('node', 'n2')
    const engine = { ...node.description?.engine, ...engineWith(LOOPBACK).engine }
    const description = make(v1.NodeDescription, { ...node.description, engine })
    tx.update('node', { ...node, description })
  })
  await cluster.run(10 * SECOND)
  t.match(await cluster.skein('service', 'scale', 'app_db=2'), { exit: 0 })
  t.strictSame(addresses(cluster), ['*:5432'])
  t.ok(runningTasks(cluster).some(({ id }) => id === task?.id))
  t.match(await cluster.deploy(file(PUBLISHED)), {
    exit: 1,
    output: /node n1 publishes ports on 0\.0\.0\.0, but the engine on node n2 .* on 127\.0\.0\.1/,
  })
})

t.test(
  'a mesh port does not silently bypass the firewall of an engine without iptables',
  async t => {
    const cluster = await aCluster(t, { nodes: [{}, { engine: { iptablesDisabled: true } }] })
    t.match(await cluster.deploy(file(PUBLISHED)), { exit: 1, output: /n2 has iptables=false/ })
    const ports = ['0.0.0.0:81:80', { target: 80, published: 82, mode: 'host' }]
    t.match(await cluster.deploy(file({ ports })), { exit: 0 })
  },
)

t.test('a network cannot drop a restriction of an engine unless it says so', async t => {
  const option = `${BRIDGE}enable_icc`
  const cluster = await aCluster(t, { nodes: [{}, engineWith({ [option]: 'false' })] })
  const rejection = { exit: 1, output: /engine on node n2 has \S+enable_icc=false/ }
  t.match(await cluster.deploy(file({})), rejection)
  t.match(await cluster.skein('network', 'create', 'a'), rejection)
  t.match(await cluster.skein('network', 'create', '-o', `${option}=true`, 'a'), { exit: 0 })
  const networks = { default: { driver_opts: { [option]: 'true' } } }
  t.match(await cluster.deploy(file({}, networks)), { exit: 0 })
})

t.test('a driver option that a network cannot enforce is rejected everywhere', async t => {
  const cluster = await aCluster(t)
  for (const option of [
    `${BRIDGE}enable_icc=false`,
    `${BRIDGE}enable_ip_masquerade=0`,
    `${BRIDGE}gateway_mode_ipv4=isolated`,
    `${BRIDGE}gateway_mode_ipv6=routed`,
    `${BRIDGE}inhibit_ipv4=true`,
    `${BINDING}=::`,
    `${BRIDGE}host_binding_ip4=127.0.0.1`,
    'com.docker.network.host_ipv4=10.9.0.1',
  ]) {
    const [name = '', value] = option.split('=')
    const Options = { [name]: value }
    const rejection = { exit: 1, output: `${name}: ` }
    t.match(await cluster.deploy(file({}, { default: { driver_opts: Options } })), rejection)
    t.match(await cluster.skein('network', 'create', '-o', option, 'a'), rejection)
    await t.rejects(createNetwork(cluster, readNetworkSpec({ Name: 'a', Options })), {
      message: `${name}: `,
    })
  }
  t.throws(() => readNetworkSpec({ Name: 'a', EnableIPv4: false }), /IPv4 cannot be disabled/)
  const Options = { [`${BRIDGE}trusted_host_interfaces`]: 'eth1', [`${BRIDGE}name`]: 'br0' }
  await t.resolves(createNetwork(cluster, readNetworkSpec({ Name: 'a', Options })))
  const byMode = { a: { name: 'b', driver_opts: { [`${BRIDGE}enable_icc`]: 'false' } } }
  t.match(await cluster.deploy(file({ network_mode: 'b' }, byMode)), { output: 'enable_icc: ' })
})

t.test('a task with a umask runs only on an engine that sets it', async t => {
  const restricted = file({ umask: '0077', cgroup: 'private', deploy: { replicas: 3 } })
  const old = await aCluster(t)
  t.match(await old.deploy(restricted), { exit: 1, output: /umask requires Docker Engine 29\.8/ })

  const cluster = await aCluster(t, { nodes: [{}, { engine: { apiVersion: '1.56' } }, {}] })
  t.match(await cluster.deploy(restricted), { exit: 0 })
  t.strictSame(
    runningTasks(cluster).map(({ nodeId, spec }) => [
      nodeId,
      spec?.container?.umask,
      spec?.container?.cgroupnsMode,
    ]),
    Array.from({ length: 3 }, () => ['n2', 0o77, 'private']),
  )
})

t.test('a restriction that an outdated node would drop is rejected', async t => {
  const cluster = await aCluster(t)
  await cluster.store.update(tx => {
    const node = tx.resolve('node', 'n2')
    const description = make(v1.NodeDescription, { ...node.description, skeinVersion: '0.6.0' })
    tx.update('node', { ...node, description })
  })
  for (const db of [{ umask: '0077' }, { cgroup: 'private' }])
    t.match(await cluster.deploy(file(db)), { exit: 1, output: /earlier release: n2/ })
})
