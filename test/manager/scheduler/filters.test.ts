// Goal: the scheduler rejects a node only if the node fails a requirement, and the reason
// identifies that requirement.
// Method: test one filter per subtest on hand-built nodes.
import t from 'tap'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { filtersFor } from '../../../manager/scheduler/filters.ts'
import { SchedulerNodeInfo, PlacedTask } from '../../../manager/scheduler/node-info.ts'
import { rankingKey } from '../../../manager/scheduler/ranking.ts'
import type { TaskSpecInit } from '../../../proto/index.ts'
import { MountType, PublishMode } from '../../../proto/index.ts'
import { aDescription } from '../fake-agent.ts'
import { aNode, aService, aTask, aTaskSpec } from '../world.ts'

type Description = ReturnType<typeof aDescription>

/**
 * Returns the reason that the named filter rejects a node with this description, or undefined if
 * the node passes or the filter does not apply.
 */
function verdict(name: string, spec: TaskSpecInit, description: Description): string | undefined {
  const task = aTask(aService('web', { task: aTaskSpec(spec) }), { nodeId: '' })
  const filter = filtersFor(task, new ClusterView()).find(each => each.name === name)
  return filter?.check(
    new SchedulerNodeInfo(aNode('n1', { description: { ...aDescription('n1'), ...description } })),
  )
}

const plugins = (...list: readonly (readonly [type: string, name: string])[]): Description => ({
  engine: { plugins: list.map(([type, name]) => ({ type, name })) },
})
const volume = (volumeDriver: string): TaskSpecInit => ({
  container: {
    image: 'x',
    mounts: [{ type: MountType.VOLUME, source: 'v', target: '/v', volumeDriver }],
  },
})

t.test('a volume driver must be installed', async t => {
  const check = (driver: string, description: Description) =>
    verdict('plugins', volume(driver), description)
  t.equal(check('nfs', plugins(['Volume', 'local'])), 'volume driver nfs is not installed')
  t.equal(check('nfs', plugins()), 'volume driver nfs is not installed')
  t.equal(check('nfs', plugins(['Volume', 'nfs:latest'])), undefined)
  t.equal(check('nfs:latest', plugins(['Volume', 'nfs'])), undefined)
  t.equal(check('nfs', plugins(['Log', 'nfs'])), 'volume driver nfs is not installed')
  t.equal(check('local', plugins()), undefined)
  t.equal(check('', plugins()), undefined)
})

t.test('a log driver must be installed, if the engine lists them', async t => {
  const check = (name: string, description: Description) =>
    verdict('plugins', { logDriver: { name } }, description)
  t.equal(check('fluentd', plugins(['Log', 'local'])), 'log driver fluentd is not installed')
  t.equal(check('fluentd', plugins(['Log', 'local'], ['Log', 'fluentd'])), undefined)
  t.equal(
    check('fluentd', plugins(['Volume', 'local'])),
    undefined,
    'the engine lists no log drivers',
  )
  t.equal(check('none', plugins(['Log', 'local'])), undefined)
})

t.test('a node-local network needs its configuration on the node', async t => {
  const task = (serviceNetworks: readonly object[]) =>
    aTask(aService('web'), { nodeId: '', localNetworks: serviceNetworks })
  const filter = (networks: readonly object[]) =>
    filtersFor(task(networks), new ClusterView()).find(({ name }) => name === 'network-config')
  const node = (...networkConfigs: string[]) =>
    new SchedulerNodeInfo(
      aNode('n1', { description: { ...aDescription('n1'), engine: { networkConfigs } } }),
    )
  const office = { networkId: 'n', name: 'office', driver: 'macvlan', configFrom: 'lan' }
  t.equal(filter([]), undefined)
  t.equal(filter([office])?.check(node('wan', 'lan')), undefined)
  t.match(
    filter([office])?.check(node('wan')),
    'config-only network lan, required by network office, does not exist',
  )
  t.match(filter([office])?.explain(2), 'missing configuration for network office (lan) on 2 nodes')
})

t.test('the image must support the node’s platform', async t => {
  const check = (
    platforms: readonly { readonly os?: string; readonly architecture?: string }[],
    platform: { readonly os: string; readonly architecture: string },
  ) => verdict('platform', { placement: { platforms } }, { platform })
  const x86 = { os: 'linux', architecture: 'x86_64' }
  t.equal(check([], x86), undefined)
  t.equal(check([{ os: 'linux', architecture: 'amd64' }], x86), undefined)
  t.equal(
    check([{ os: 'linux', architecture: 'arm64' }], x86),
    'image does not support platform linux/amd64 (it supports linux/arm64)',
  )
  t.equal(
    check([{ os: 'linux', architecture: 'arm64' }], { os: 'linux', architecture: 'aarch64' }),
    undefined,
  )
  t.equal(
    check([{ os: 'windows' }, { architecture: 'x86_64' }], x86),
    undefined,
    'an empty field matches any value',
  )
  t.match(check([{ os: 'windows' }], x86), /does not support platform linux.amd64/)
})

t.test('platform names are matched in all their spellings', async t => {
  const nodes = ['x86_64', 'i686', 'aarch64', 'armv7l', 'armv6l', 's390x']
  const runOn = (platform: string): string =>
    nodes
      .filter(architecture => {
        const container = { image: 'x', imagePlatforms: [platform] }
        return !verdict('platform', { container }, { platform: { os: 'linux', architecture } })
      })
      .join(' ')
  t.equal(runOn('linux/amd64/v2'), 'x86_64')
  t.equal(runOn('linux/386'), 'x86_64 i686')
  t.equal(runOn('linux/arm64/v8'), 'aarch64')
  t.equal(runOn('linux/arm/v7'), 'aarch64 armv7l')
  t.equal(runOn('linux/arm/v6'), 'aarch64 armv7l armv6l')
  t.equal(runOn('linux/arm'), 'aarch64 armv7l armv6l')
  t.equal(runOn('windows/amd64'), '')
})

t.test('an emulator is used only if the task requests or needs one', async t => {
  const platform = { os: 'linux', architecture: 'x86_64' }
  const emulators = [{ architectures: ['arm64'] }, { architectures: [] }, null]
  const passes = (more: object): boolean[] =>
    emulators.map(emulation => {
      const container = { image: 'x', imagePlatforms: ['linux/arm64'], ...more }
      return !verdict('platform', { container }, { platform, emulation })
    })
  t.same(passes({}), [false, false, false])
  t.same(passes({ imageEmulated: true }), [true, false, false])
  t.same(passes({ platform: 'linux/arm64' }), [true, false, true])
  t.same(passes({ platform: 'aarch64' }), [true, false, true])
  t.same(passes({ platform: 'linux/386' }), [true, true, true])
})

t.test('the number of replicas on a node is limited', async t => {
  const service = aService('web', { task: aTaskSpec({ placement: { maxReplicasPerNode: 2 } }) })
  const task = aTask(service, { nodeId: '' })
  const [filter] = filtersFor(task, new ClusterView()).filter(({ name }) => name === 'max-replicas')
  const info = new SchedulerNodeInfo(aNode('n1'))
  info.put(new PlacedTask(aTask(service, { slot: 1 })))
  t.equal(filter?.check(info), undefined)
  info.put(new PlacedTask(aTask(service, { slot: 2 })))
  t.equal(
    filter?.check(info),
    "node already has 2 of the service's tasks (limit: 2 tasks per node)",
  )
  info.put(new PlacedTask(aTask(aService('db'), { slot: 3 })))
  t.equal(
    filter?.check(info),
    "node already has 2 of the service's tasks (limit: 2 tasks per node)",
  )
})

t.test('tasks share a ranking only when their node filters have the same inputs', async t => {
  const keyOf = (spec: TaskSpecInit): string =>
    rankingKey(aTask(aService('web', { task: aTaskSpec(spec) }), { nodeId: '' }))
  const specs: readonly TaskSpecInit[] = [
    {},
    { placement: { constraints: ['node.role==worker'] } },
    { placement: { constraints: ['node.role==manager'] } },
    { placement: { platforms: [{ os: 'linux', architecture: 'arm64' }] } },
    { placement: { preferences: [{ spread: 'node.labels.zone' }] } },
    { placement: { strategy: 1 } },
    { container: { image: 'x', imagePlatforms: ['linux/amd64'] } },
    { container: { image: 'x', imagePlatforms: ['linux/amd64'], imageEmulated: true } },
    { container: { image: 'x', platform: 'linux/amd64' } },
    { logDriver: { name: 'fluentd' } },
    volume('nfs'),
  ]
  t.equal(new Set(specs.map(keyOf)).size, specs.length)
  t.equal(keyOf({ container: { image: 'y' } }), keyOf({}))
})

t.test('a node that is nearly full is rejected', async t => {
  const check = (diskPressure: string) => verdict('disk', {}, { diskPressure })
  t.equal(check('/d is nearly full'), 'disk pressure: /d is nearly full')
  t.equal(check(''), undefined)
})

t.test("a host-mode port must not be one of the node's own ports", async t => {
  const endpoint = { ports: [{ published: 2443, target: 80, mode: PublishMode.HOST }] }
  const task = aTask(aService('web'), { nodeId: '', endpoint })
  const filter = filtersFor(task, new ClusterView()).find(({ name }) => name === 'host-port')
  const check = (address: string) =>
    filter?.check(
      new SchedulerNodeInfo(aNode('n1', { description: { listeners: { 'api-listen': address } } })),
    )
  t.equal(check('0.0.0.0:2443'), 'port 2443/tcp is reserved for the Skein daemon (--api-listen)')
  t.equal(check('0.0.0.0:8443'), undefined)
})
