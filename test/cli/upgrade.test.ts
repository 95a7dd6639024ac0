// Goal: an upgrade orders the nodes so that quorum is preserved, and reports anything that blocks
// it.
// Method: compute the plan for nodes and managers in various states, and run CLI commands against
// the real control API.
import t from 'tap'
import { checkUpgrade, upgradeOrder } from '../../cli/upgrade/plan.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { groupObject } from '../../cli/output/manager-status.ts'
import { make } from '../../proto/codec.ts'
import { type Node, NodeRole, NodeState, v1 } from '../../proto/index.ts'
import { realControl } from './real-control.ts'

const GIB = 1024 ** 3
/** @param release `VERSION` or `VERSION+BUILD` */
const node = (hostname: string, release: string, init: Partial<Node> = {}): Node => ({
  ...make(v1.Node, {
    id: hostname,
    description: {
      hostname,
      skeinVersion: release.split('+')[0],
      skeinBuild: release.split('+')[1],
    },
    status: { state: NodeState.NODE_READY },
    spec: { role: NodeRole.WORKER },
  }),
  ...init,
})
const manager = (hostname: string, version: string, leader = false): Node =>
  node(hostname, version, {
    manager: make(v1.ManagerStatus, { leader }),
    spec: make(v1.NodeSpec, { role: NodeRole.MANAGER }),
  })
const DOWN = { status: make(v1.NodeStatus, { state: NodeState.DOWN }) }

/** @param lastIndex each manager's last log index, or undefined for an unreachable manager */
const groupOf = (...lastIndex: readonly (number | undefined)[]) =>
  groupObject({
    ...make(v1.GetManagerStatusResponse, {}),
    raftId: 1,
    leader: 1,
    term: 1,
    managers: lastIndex.map((last, at) =>
      make(v1.ManagerReport, {
        raftId: at + 1,
        hostname: `m${at + 1}`,
        error: last === undefined ? 'timeout' : '',
        facts: last === undefined ? null : { lastIndex: last, diskFreeBytes: 9 * GIB },
      }),
    ),
  })

t.test('upgrades followers first, then the leader, then workers that are up', async t => {
  const nodes = [
    node('w2', '1.2.0', DOWN),
    manager('m1', '1.2.0', true),
    node('w1', '1.2.0'),
    manager('m3', '1.2.0'),
    manager('m2', '1.3.0'),
  ]
  t.same(upgradeOrder(nodes, { version: '1.3.0', build: '' }).map(nodeName), ['m3', 'm1', 'w1'])
})

t.test('distinguishes builds of the same version', async t => {
  const release = { version: '1.3.0', build: 'b' }
  const [same, other, unknown] = [node('w1', '1.3.0+b'), node('w2', '1.3.0+a'), node('w3', '1.3.0')]
  t.same(upgradeOrder([same, other, unknown], release).map(nodeName), ['w2', 'w3'])
})

t.test('reports what blocks an upgrade', async t => {
  const cluster = (nodes: readonly Node[], group = groupOf(500, 500, 500)) =>
    checkUpgrade({ nodes, group, volumes: [] }, '1.3.0')
  t.same(cluster([node('w1', '1.2.9'), node('w2', '1.4.0')]), { faults: [], notes: [] })
  t.match(cluster([node('w1', '1.1.0')]).faults, [
    /^w1 is running version 1\.1\.0, .*one minor version at a time/,
  ])
  t.match(cluster([node('w1', '0.3.0')]).faults, [/^w1 is running version 0\.3\.0/])
  t.match(cluster([node('w1', '1.1.0', DOWN)]), { faults: { length: 0 }, notes: [/^w1 is down/] })
  t.match(cluster([], groupOf(500, 20, undefined)), {
    faults: [/^manager m2 is 480 log entries behind/, /^manager m3 is unreachable: timeout/],
    notes: [/^there are too few managers to keep quorum while/],
  })
  const moving = make(v1.Volume, { spec: { annotations: { name: 'db' } }, move: {} })
  const { faults } = checkUpgrade(
    { nodes: [], group: groupOf(1, 1, 1), volumes: [moving] },
    '1.3.0',
  )
  t.match(faults, [/^volume db is being moved/])
})

t.test('announces that an earlier, unfinished upgrade will be finished', async t => {
  const group = { ...groupOf(1, 1, 1), UpgradeToFinish: true }
  const notes = (version: string) =>
    checkUpgrade({ nodes: [manager('m1', version)], group, volumes: [] }, '1.3.0').notes
  t.match(notes('1.2.0').join(), /^the previous upgrade was never finished/)
  t.same(notes('1.3.0'), [], 'the unfinished upgrade is the one to this version')
})

t.test('upgrade --finish finalizes the upgrade', async t => {
  const { skein, store } = await realControl(t)
  t.match(await skein('upgrade', '--finish'), { code: 1, stderr: /older release: host-m1/ })
  await store.update(tx => {
    const m1 = tx.get('node', 'm1')
    if (m1?.description)
      tx.update('node', { ...m1, description: { ...m1.description, logFormat: 99 } })
  })
  for (const preview of ['--check', '--verify', '--dry-run'])
    t.match(await skein('upgrade', '--finish', preview), { code: 125, stderr: '--dry-run' })
  t.match(await skein('upgrade', '--finish'), {
    code: 0,
    stdout: /All features of this version are now available/,
  })
  t.match(await skein('upgrade', '--finish'), { code: 0, stdout: /has already been finalized/ })
})
