// Goal: a drain or move says beforehand that it stops several members of a group, and a drain
// leaves the volumes that only containers outside the cluster use.
// Method: run the real CLI against simulated nodes.
import t, { type Test } from 'tap'
import { NodeAvailability } from '../../proto/index.ts'
import { mountedVolumes } from '../../services/data/selections.ts'
import { isDesired } from '../../services/task/task.ts'
import { aCluster } from './cluster.ts'

const bus = (shared: string, more = '') => ({
  'config/bus.conf': 'port 4222',
  'compose.yml': `services:
${[1, 2, 3].map(at => `  m${at}: { image: "bus:1", volumes: [${shared} "d${at}:/data"] }`).join('\n')}
${more}
volumes: { d1: {}, d2: {}, d3: {}, common: {} }`,
})
const TOGETHER = /group bus: a move stops all 3 members together, because /

t.test('members that write to one directory are said to stop together', async t => {
  const cluster = await aCluster(t)
  const files = bus('"./config:/etc/bus",')
  const first = await cluster.deploy(files)
  t.match(first.output, TOGETHER)
  t.match(first.output, 'add :ro to those mounts, add "./config: { kind: files }" to x-skein.paths')
  t.notMatch((await cluster.deploy(files)).output, TOGETHER, 'a deploy says it once')
  const drain = ['node', 'drain', '--move-data', 'n1']
  t.match((await cluster.skein(...drain, '--dry-run')).output, TOGETHER)
  t.notMatch((await cluster.skein('node', 'drain', '--dry-run', 'n1')).output, TOGETHER)
  const drained = await cluster.skein(...drain)
  t.equal(drained.exit, 0)
  t.match(drained.output, new RegExp(`${TOGETHER.source}.*app_d1 moved`, 's'))
  await cluster.skein('node', 'update', '--availability', 'active', 'n1')
  t.match((await cluster.skein('volume', 'move', 'app_d2', '--to', 'n1')).output, TOGETHER)
})

t.test('the advised lines untie them', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(bus('"./config:/etc/bus",'))
  await cluster.deploy(
    bus('"./config:/etc/bus:ro",', 'x-skein: { paths: { ./config: { kind: files } } }'),
  )
  const { output } = await cluster.skein('node', 'drain', '--move-data', '--dry-run', 'n1')
  t.match(output, 'app_m1.1  moves')
  t.notMatch(output, TOGETHER)
  const tasks = cluster.store.view(tx => tx.list('task')).filter(isDesired)
  t.same(
    tasks
      .flatMap(task => mountedVolumes(task))
      .map(({ name }) => name)
      .sort(),
    ['app_d1', 'app_d2', 'app_d3'],
  )
})

for (const [name, files] of Object.entries({
  'a named volume': bus('"common:/common",'),
  'a service that mounts the volumes of all': bus(
    '',
    '  dump: { image: "dump:1", volumes: ["d1:/1:ro", "d2:/2:ro", "d3:/3:ro"] }',
  ),
}))
  t.test(`${name} ties members too, and :ro is no remedy`, async t => {
    const { output } = await (await aCluster(t)).deploy(files, '--dry-run')
    t.match(output, TOGETHER)
    t.notMatch(output, 'add :ro')
  })

/** Returns a cluster whose stack was removed, and whose data is on n1. */
async function afterLeaving(t: Test, outside: { State: string; Mounts: object[] } | undefined) {
  const cluster = await aCluster(t)
  await cluster.deploy(bus('"./config:/etc/bus",'))
  await cluster.skein('stack', 'rm', 'app')
  const Mounts = outside?.Mounts.map(mount => ({ Source: `${cluster.project}/config`, ...mount }))
  const container = outside && { ...outside, Mounts, Names: ['/bus-m1-1'], Labels: {} }
  for (const node of cluster.nodes) node.outsideContainers = container && [container]
  const nodeOf = (name: string) =>
    cluster.store.view(tx => tx.resolve('volume', name).copies[0]?.nodeId)
  return { cluster, nodeOf }
}

for (const [State, volume, mount] of [
  ['running', 'app_d1', { Name: 'app_d1' }],
  ['exited', 'app_d1', { Name: 'app_d1' }],
  ['running', 'app_path-config', {}],
] as const)
  t.test(`a drain leaves ${volume} to an outside container that is ${State}`, async t => {
    const { cluster, nodeOf } = await afterLeaving(t, { State, Mounts: [mount] })
    const stays = new RegExp(`volume ${volume}  stays on n1: .*bus-m1-1`)
    const drain = ['node', 'drain', '--move-data', 'n1']
    const planned = await cluster.skein(...drain, '--dry-run')
    t.match(planned.output, stays)
    t.notMatch(planned.output, 'would not be drained')
    t.match(await cluster.skein(...drain), { exit: 0, output: stays })
    t.equal(nodeOf(volume), 'n1')
    t.not(nodeOf('app_d2'), 'n1')
    const node = cluster.store.view(tx => tx.resolve('node', 'n1'))
    t.equal(node.spec?.availability, NodeAvailability.DRAIN)
  })

t.test('a drain leaves unused volumes if the engine does not list its containers', async t => {
  const { cluster, nodeOf } = await afterLeaving(t, undefined)
  const result = await cluster.skein('node', 'drain', '--move-data', 'n1')
  t.match(result, { exit: 0, output: /app_d1  stays on n1: .*did not list/ })
  t.equal(nodeOf('app_d1'), 'n1')
})

t.test('a requested move names the stopped container that loses the data', async t => {
  const { cluster } = await afterLeaving(t, { State: 'exited', Mounts: [{ Name: 'app_d1' }] })
  const { output } = await cluster.skein('volume', 'move', 'app_d1', '--to', 'n2')
  t.match(output, /Warning: volume app_d1: .*bus-m1-1.*empty/)
})
