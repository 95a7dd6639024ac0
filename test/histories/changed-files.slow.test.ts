// Goal: a deploy whose only change is a broken file in a volume ends soon, and its advice works.
// Method: drain a group's directory into a volume, and announce edits as the CLI does, because
// simulated nodes do not list the files of a move. Restarted tasks crash.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aCluster } from './cluster.ts'

const member = (name: string) => ({
  image: 'bus:1',
  restart: 'always',
  volumes: ['./config:/etc/bus', `${name}:/data`],
  'x-skein': { group: 'bus' },
})
const FILE = JSON.stringify({
  services: { a: member('a'), b: member('b'), c: member('c') },
  volumes: { a: {}, b: {}, c: {} },
})

async function aBrokenGroup(t: Test) {
  const cluster = await aCluster(t)
  await cluster.deploy({ 'compose.yml': FILE, 'config/bus.conf': 'good' })
  const drain = await cluster.skein('node', 'drain', '--move-data', 'n1')
  t.equal(drain.exit, 0)
  await cluster.run(70_000)
  const health = { isBroken: true }
  for (const node of cluster.nodes) {
    const usual = node.outcome
    node.outcome = task =>
      health.isBroken && task.spec?.forceUpdate ? TaskState.FAILED : usual(task)
  }
  const deployEdit = async () => {
    const { spec } = cluster.store.view(tx => tx.resolve('volume', 'app_path-config'))
    const change = { spec, nodeId: 'n2', beginsChange: true, mountedFiles: [''] }
    await cluster.during(cluster.api.control.prepareSeed(change))
    return cluster.deploy({}, '--timeout', '90s')
  }
  return { cluster, health, deployEdit }
}

t.test('the whole group fails, and all advice is to roll the stack back', async t => {
  const { cluster, health, deployEdit } = await aBrokenGroup(t)
  const startMs = cluster.clock.now()
  const { exit, output } = await deployEdit()
  t.equal(exit, 5)
  t.ok(cluster.clock.now() - startMs < 30_000)
  t.match(
    output,
    /no automatic rollback \(only a rollback of the stack restores the changed files\)/,
  )
  t.equal(output.match(/why +the update of app_. in the same group failed/g)?.length, 2)
  await cluster.run(35_000)
  for (const text of [output, (await cluster.skein('status')).output]) {
    t.match(text, /skein stack rollback app/)
    t.notMatch(text, /skein service rollback/)
  }
  health.isBroken = false
  const fixed = await deployEdit()
  t.equal(fixed.exit, 0)

  health.isBroken = true
  const later = await cluster.skein('service', 'update', '--env-add', 'A=1', 'app_a')
  t.match(later, { exit: 5, output: /skein service rollback app_a/ })
})

t.test('a deploy does not wait for members that a failed restart holds up', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy({ 'compose.yml': FILE, 'config/bus.conf': 'good' })
  await cluster.run(70_000)
  for (const node of cluster.nodes) {
    const usual = node.outcome
    node.outcome = task => (task.spec?.forceUpdate ? TaskState.FAILED : usual(task))
  }
  await cluster.skein('service', 'update', '--force', 'app_a')
  const startMs = cluster.clock.now()
  const file = JSON.parse(FILE)
  file.services.b.image = 'bus:2'
  const { exit, output } = await cluster.deploy(
    { 'compose.yml': JSON.stringify(file) },
    '--timeout',
    '90s',
  )
  t.not(exit, 0)
  // Three more crashes take about 30 s, with random restart delays.
  t.ok(cluster.clock.now() - startMs < 45_000)
  t.match(output, /Error: .*app_a.*\n(?: .*\n)* +app_b .*waiting for app_a.1 of group bus/)
})
