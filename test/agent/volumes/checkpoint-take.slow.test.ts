// Goal: a checkpoint's copies show one instant, never fill a disk, and leave no container paused.
// Method: send requests to agents that use real tools and disks, and directories as engine volumes.
import { EventEmitter, once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import t from 'tap'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import { orderNode, orderNodes } from '../../../manager/data/volumes/node-orders.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { copyName } from '../../../services/data/checkpoint.ts'
import { aNode, type CheckpointNode, COPY, DB, leaderOf, orderOf } from './checkpoint-fixture.ts'
import { aDisk, describeTree, sh } from './disks.ts'

const base = t.testdir()
const NEVER = new AbortController().signal
let count = 0

async function aBusyNode(root = `${base}/${count++}`): Promise<CheckpointNode> {
  const node = aNode(root)
  await node.fill('db', 'echo 1 > f')
  node.side.volumes.users.add('app')
  return node
}

/** Runs `act` when the container is about to be paused. */
function beforePause({ side }: CheckpointNode, act: () => unknown): void {
  side.volumes.pause = async id => {
    await act()
    side.volumes.paused.add(id)
  }
}

const textOf = ({ side }: CheckpointNode): string => readFileSync(`${side.path(COPY)}/f`, 'utf8')

function takeTogether(nodes: readonly CheckpointNode[], signal = NEVER): Promise<void> {
  const orders = new Map(nodes.map((_, at) => [String(at), orderOf('TAKE', [DB])]))
  return orderNodes(leaderOf(nodes), orders, signal, () => undefined)
}

t.test('copies volumes, directories and single files as of the pause', async t => {
  const node = await aBusyNode()
  const { side } = node
  sh(side.path('db'), 'mkdir ../.skein-seed; echo record > ../.skein-seed/record')
  sh(base, 'mkdir project project/data; echo 1 > project/data/f; echo 1 > project/app.db')
  const sources = [
    DB,
    { volume: 'dir', directory: `${base}/project/data`, copy: copyName('c1', 1) },
    { volume: 'file', directory: `${base}/project/app.db`, copy: copyName('c1', 2) },
    { volume: 'unborn', copy: copyName('c1', 3) },
    { volume: 'unborn-dir', directory: `${base}/project/none`, copy: copyName('c1', 4) },
  ]
  beforePause(node, () =>
    sh(base, `echo 22 | tee project/data/f project/app.db ${side.path('db')}/f`),
  )
  const report = await node.run('TAKE', sources)
  t.same(report?.bytes, Object.fromEntries([0, 1, 2].map(at => [copyName('c1', at), 3])))
  t.same(describeTree(side.path(COPY)), describeTree(side.path('db')))
  t.same(describeTree(side.path(copyName('c1', 1))), describeTree(`${base}/project/data`))
  t.equal(sh(side.path(copyName('c1', 2)), 'cat app.db'), '22\n')
  t.equal(sh(side.path(COPY), 'cat ../.skein-seed/record'), 'record\n')
  t.equal(side.volumes.paused.size, 0)
  await node.run('VERIFY', sources.slice(0, 3))
  await t.rejects(node.run('TAKE', [{ ...sources[3], dataMark: 'm' }]), /is missing/)
  await t.rejects(node.run('REMOVE', [{ copy: 'db' }]), { code: 'InvalidArgument' })
  sh(side.path(COPY), 'rm -r ../_data')
  await t.rejects(node.run('VERIFY'), /has been removed/)
  await node.run(
    'REMOVE',
    sources.map(({ copy = '' }) => ({ copy })),
  )
  t.same(node.names(), ['db'])
})

t.test('no node resumes before all have paused, including one without data', async t => {
  const [quick, slow] = [await aBusyNode(), await aBusyNode()]
  const copied = new EventEmitter()
  quick.hooks.onCommand = argv => void (argv.join().includes('rsync') && copied.emit('done'))
  let wasPaused = false
  beforePause(slow, async () => {
    await once(copied, 'done')
    sh(slow.side.path('db'), 'echo 2 > f')
    await new Promise(resolve => setTimeout(resolve, 200))
    wasPaused = quick.side.volumes.paused.has('app')
  })
  await takeTogether([quick, slow, aNode(`${base}/empty`)])
  t.ok(wasPaused)
  t.same([quick, slow].map(textOf), ['1\n', '2\n'])
  t.same([...quick.side.volumes.paused, ...slow.side.volumes.paused], [])
})

for (const cause of ['the leader is lost', 'another node never pauses']) {
  t.test(`a node resumes its containers if ${cause}`, async t => {
    const [node, stuck] = [await aBusyNode(), await aBusyNode()]
    const [events, leader, clock] = [new EventEmitter(), new AbortController(), new SimClock()]
    node.agent = new VolumeOrders({ ...node.side, clock })
    node.hooks.onCommand = argv => void (argv.join().includes('rsync') && events.emit('copied'))
    beforePause(stuck, () => once(events, 'unstuck'))
    const taking = t.rejects(takeTogether([node, stuck], leader.signal), /cancelled|did not pause/)
    await once(events, 'copied')
    t.equal(node.side.volumes.paused.size, 1)
    if (cause === 'the leader is lost') leader.abort()
    else clock.advance(10_000)
    await Promise.all([taking, node.idle()])
    t.equal(node.side.volumes.paused.size, 0)
    await t.rejects(node.run('VERIFY'), /is incomplete/)
    events.emit('unstuck')
    await stuck.idle()
    t.equal(stuck.side.volumes.paused.size, 0)
  })
}

t.test('a checkpoint runs beside a backup, and an exchange cancels the backup', async t => {
  const node = await aBusyNode()
  const { side } = node
  const events = new EventEmitter()
  side.volumes.exec = async (_id, _command, signal) => {
    events.emit('started')
    await once(signal, 'abort')
  }
  const backup = {
    backup: { repository: `${side.stateDir}/repository`, before: 'dump' },
    environment: { RESTIC_PASSWORD: 'p' },
  }
  const order = make(v1.VolumeOrder, { volume: 'db', kind: 'backup', backup })
  let outcome = 'running'
  const backingUp = orderNode(leaderOf([node]), '0', order, NEVER).catch(
    (error: Error) => (outcome = error.message),
  )
  await once(events, 'started')
  const [first, second] = await Promise.allSettled([node.run('TAKE'), node.run('TAKE')])
  t.same([first.status, second.status], ['rejected', 'fulfilled'], 'a repeated request takes over')
  t.equal(outcome, 'running')
  side.volumes.users.clear()
  await node.run('EXCHANGE')
  await backingUp
  t.match(outcome, /cancelled/)
})

t.test('counts all sources and earlier attempts, and leaves the reserve free', async t => {
  const node = await aBusyNode(aDisk(t, 'ext4', '128M'))
  const other = { volume: 'other', copy: copyName('c1', 1) }
  for (const name of ['db', 'other']) await node.fill(name, 'head -c 27M /dev/urandom > large')
  await t.rejects(node.run('TAKE', [DB, other]), {
    code: 'ResourceExhausted',
    message: /needs \d+.*MB and must leave .*MB free, but only .*MB is free/,
  })
  t.same(node.names(), ['db', 'other'])
  await node.run('TAKE')
  await node.run('TAKE')
  await node.run('VERIFY')
})

t.test('stops and removes the copy if the data grows', async t => {
  const node = await aBusyNode(aDisk(t, 'ext4', '128M'))
  beforePause(node, () => sh(node.side.path('db'), 'head -c 53M /dev/urandom > large'))
  await t.rejects(node.run('TAKE'), { code: 'ResourceExhausted' })
  t.same(node.names(), ['db'])
  t.equal(node.side.volumes.paused.size, 0)
})

t.test('reflinks need no room for the data, but stay out of disk pressure', async t => {
  const disk = aDisk(t, 'xfs')
  const node = await aBusyNode(disk)
  sh(node.side.path('db'), 'fallocate -l 150M large')
  await node.run('TAKE')
  const diskSettings = {
    gcHighPercent: 100,
    gcLowPercent: 90,
    diskPressurePercent: 50,
    diskBasisGib: 100,
  }
  node.agent = new VolumeOrders({ ...node.side, diskSettings })
  await t.rejects(node.run('TAKE'), { code: 'ResourceExhausted' })
  node.agent = new VolumeOrders(node.side)
  sh(disk, 'cat /dev/zero > filler || true')
  await t.rejects(node.run('TAKE'), { code: 'ResourceExhausted' })
  t.notOk(existsSync(node.side.path(COPY)))
})
