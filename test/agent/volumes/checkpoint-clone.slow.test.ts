// Goal: a node turns copies into a sealed copy's volumes without copying them again, touches no
// other volume, and lets all other work on the source go first.
// Method: send requests to an agent that uses real tools, and directories as engine volumes.
import { readFileSync, statSync } from 'node:fs'
import t from 'tap'
import { orderNode } from '../../../manager/data/volumes/node-orders.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { copyName, stagingIdOf } from '../../../services/data/checkpoint.ts'
import { CLONE_LABEL } from '../../../services/stack/clone.ts'
import { Workspace } from '../../../agent/volumes/workspace.ts'
import { aNode, type CheckpointNode, COPY, DB, leaderOf, orderOf } from './checkpoint-fixture.ts'
import { aDisk, sh } from './disks.ts'

const base = t.testdir()
const NEVER = new AbortController().signal
const TRIAL = { volume: 'trial_db', copy: COPY, labels: { [CLONE_LABEL]: 'c1' } }
let count = 0

async function aNodeWithData(): Promise<CheckpointNode> {
  const node = aNode(`${base}/${count++}`)
  await node.fill('db', 'echo 1 > f')
  return node
}

const textOf = ({ side }: CheckpointNode, volume: string): string =>
  readFileSync(`${side.path(volume)}/f`, 'utf8')

function takeYielding(node: CheckpointNode): Promise<void> {
  const { checkpoint } = orderOf('TAKE', [{ volume: 'db', copy: COPY }])
  const order = make(v1.VolumeOrder, {
    kind: 'checkpoint',
    checkpoint: { ...checkpoint, yields: true },
  })
  return orderNode(leaderOf([node]), '0', order, NEVER)
}

t.test('renames the copy into place, even if any command fails once', async t => {
  for (let failing = 1, hasFailed = true; hasFailed; failing++) {
    const node = await aNodeWithData()
    await node.run('TAKE')
    const { ino } = statSync(`${node.side.path(COPY)}/f`)
    let commands = 0
    node.hooks.onCommand = () => {
      if (++commands === failing) throw new Error('the daemon has crashed')
    }
    hasFailed = await node.run('PLACE', [TRIAL]).then(
      () => false,
      () => true,
    )
    node.hooks.onCommand = () => undefined
    await node.run('PLACE', [TRIAL])
    await node.run('REMOVE', [{ copy: COPY }])
    t.same(statSync(`${node.side.path('trial_db')}/f`).ino, ino, `command ${failing}`)
    t.same([node.names(), textOf(node, 'db')], [['db', 'trial_db'], '1\n'])
  }
})

t.test('places a staged backup, but no incomplete copy', async t => {
  const node = await aNodeWithData()
  await node.fill(COPY, 'echo half > f')
  await t.rejects(node.run('PLACE', [TRIAL]), /has been removed from the node/)
  await new Workspace(node.side, 'trial_db', stagingIdOf(COPY)).stage(async path => {
    sh(path, 'echo restored > f')
    return 'snapshot'
  })
  await node.run('PLACE', [TRIAL])
  t.same(textOf(node, 'trial_db'), 'restored\n')
})

t.test('neither fills nor deletes a volume that the copy has not created', async t => {
  const node = await aNodeWithData()
  await node.fill('trial_db', 'echo theirs > f')
  await node.run('TAKE')
  await t.rejects(node.run('PLACE', [TRIAL]), /already has a volume named trial_db/)
  await node.run('DELETE', [TRIAL])
  t.same([node.names(), textOf(node, 'trial_db')], [['db', 'trial_db'], 'theirs\n'])
  await node.run('DELETE', [{ volume: 'trial_db' }, { volume: 'missing' }])
  t.same(node.names(), ['db'])
})

t.test('measures without leaving anything', async t => {
  const node = await aNodeWithData()
  await node.run('MEASURE', [DB, { volume: 'unborn' }])
  t.same(sh(await node.side.volumes.directory(), 'ls -A'), 'db\n')
  t.capture(node.side.largeFiles, 'space', async () => ({ freeBytes: 1e9, totalBytes: 20e9 }))
  await t.rejects(node.run('MEASURE'), { code: 'ResourceExhausted' })
})

t.test('needs room for the data only without reflinks', async t => {
  for (const type of ['xfs', 'ext4'] as const) {
    const node = aNode(aDisk(t, type))
    await node.fill('db', 'fallocate -l 150M large && echo 1 > f')
    if (type === 'xfs') await t.resolves(node.run('MEASURE'))
    else await t.rejects(node.run('MEASURE'), /needs 16\d.*MB/)
  }
})

t.test('does not pause a container that only reads', async t => {
  const node = await aNodeWithData()
  const user = { name: 'app', service: 'app', state: 'running', isWriter: false }
  node.side.volumes.running = async () => [{ ...user, id: 'app' }]
  const pauses = t.capture(node.side.volumes, 'pause', async () => undefined)
  await takeYielding(node)
  t.same([pauses().length, textOf(node, COPY)], [0, '1\n'])
})

t.test('fails instead of waiting for a pause, or cancelling other work', async t => {
  const node = await aNodeWithData()
  node.side.volumes.users.add('app')
  const [paused, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  node.side.volumes.pause = async id => {
    node.side.volumes.paused.add(id)
    paused.resolve()
    await resumed.promise
  }
  const own = { ...DB, copy: copyName('c2', 0) }
  const checkpoint = node.run('TAKE', [own])
  await paused.promise
  await t.rejects(takeYielding(node), { code: 'Unavailable', message: /still pausing/ })
  resumed.resolve()
  await checkpoint

  node.side.volumes.users.clear()
  let during: Promise<void> | undefined
  node.hooks.onCommand = async () => {
    await (during ??= t.rejects(takeYielding(node), { code: 'Unavailable' }).then(() => undefined))
  }
  await t.resolves(node.run('EXCHANGE', [own]))
})

t.test("a deploy's files interrupt the copy, and are not rejected", async t => {
  const node = await aNodeWithData()
  const reached = Promise.withResolvers<void>()
  node.hooks.onCommand = () => reached.resolve()
  const taking = t.rejects(takeYielding(node), { code: 'Unavailable' })
  await reached.promise
  const seed = make(v1.SeedOrder, { kind: 'apply', stepId: 's1', apply: {} })
  const order = make(v1.VolumeOrder, { kind: 'seed', volume: 'db', seed })
  await t.resolves(orderNode(leaderOf([node]), '0', order, NEVER))
  await taking
})
