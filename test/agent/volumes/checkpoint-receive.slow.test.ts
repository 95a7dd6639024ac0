// Goal: a checkpoint's copy that another node has fetched can be restored there.
// Method: two local agents with real rsync and TLS. Requires root, as agents do.
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import t, { type Test } from 'tap'
import { copyLeftPath } from '../../../agent/volumes/checkpoint/left-path.ts'
import { markPath } from '../../../agent/volumes/marks.ts'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import { recordPath } from '../../../agent/volumes/seed/record.ts'
import { openOffer, orderNode } from '../../../manager/data/volumes/node-orders.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { copyName } from '../../../services/data/checkpoint.ts'
import { SET_ASIDE_LABEL } from '../../../services/data/set-aside.ts'
import { ensurePackages } from '../../lab/install.ts'
import { aNode, COPY, DB, leaderOf } from './checkpoint-fixture.ts'
import { sh } from './disks.ts'
import { type Side, twoNodes } from './two-nodes.ts'

const isRoot = process.getuid?.() === 0
const skip = isRoot ? false : 'needs root'
if (isRoot) await ensurePackages(['rsync'])

const RECEIVED = copyName('c2', 0)
const LISTING = `find . -printf '%P %y %m %U %G %n %l %T@\\n' | sort; cat d/f`

function linkedNode({ runDir, links, nodeId }: Side) {
  const node = aNode(dirname(runDir))
  node.agent = new VolumeOrders({ ...node.side, links })
  return Object.assign(node, { nodeId, links })
}

async function withCheckpoint(t: Test) {
  const sides = await twoNodes(t)
  const [from, to] = [linkedNode(sides[0]), linkedNode(sides[1])]
  const path = await from.fill(
    'db',
    'mkdir d; echo one > d/f; chown 12:34 d/f; ln d/f g; chmod 700 .',
  )
  sh(path, `mkdir ${recordPath(path)}; echo seeded > ${recordPath(path)}/list`)
  await from.run('TAKE')
  const transfer = async (): Promise<void> => {
    const [leader, { signal }] = [leaderOf([from, to]), new AbortController()]
    const offer = make(v1.OfferVolume, { toNodeId: to.nodeId })
    const offering = { moveId: '', volume: COPY, kind: 'offer', offer } as const
    const opened = await openOffer(leader, '0', offering, signal)
    const fetch = { fromNodeId: from.nodeId, offer: opened.offer, last: true }
    await orderNode(leader, '1', { moveId: '', volume: RECEIVED, kind: 'fetch', fetch }, signal)
      .finally(() => opened.close())
      .finally(() => from.idle())
  }
  return { from, to, path, transfer }
}

t.test('a fetched copy replaces the data, with its metadata and seed record', { skip }, async t => {
  const { to, path, transfer } = await withCheckpoint(t)
  const moved = await to.fill('db', 'echo two > f')
  await transfer()
  await transfer()
  await to.run('EXCHANGE', [{ ...DB, copy: RECEIVED }])
  t.equal(sh(moved, LISTING), sh(path, LISTING))
  t.equal(sh(recordPath(moved), 'cat list').trim(), 'seeded')
  t.same(to.names(), ['db', 'db-before'])
})

t.test('a repeated request compares the files that have arrived by content', { skip }, async t => {
  const { from, to, transfer } = await withCheckpoint(t)
  await transfer()
  // The source can also be a user's directory, which may change between the requests.
  sh(from.side.path(COPY), 'touch -r g ../time; echo two > g; touch -r ../time g')
  await transfer()
  t.equal(sh(to.side.path(RECEIVED), 'cat g'), 'two\n')
})

t.test("a copy that would use the disk's reserve is removed", { skip }, async t => {
  const { to, transfer } = await withCheckpoint(t)
  const space = async () => ({ freeBytes: 1e6, totalBytes: 100e9 })
  const largeFiles = { ...to.side.largeFiles, space }
  to.agent = new VolumeOrders({ ...to.side, links: to.links, largeFiles })
  await t.rejects(transfer(), { code: 'ResourceExhausted' })
  t.same(to.names(), [])
})

t.test('the old copy of a moved volume is set aside without its mark', { skip }, async t => {
  const { from, path } = await withCheckpoint(t)
  sh(path, `touch ${markPath(path)}`)
  // The engine keeps a volume that a stopped container refers to.
  const volumes = { ...from.side.volumes, remove: async () => false }
  from.agent = new VolumeOrders({ ...from.side, volumes })
  const remove = make(v1.VolumeLeftover, { kind: v1.VolumeLeftover.Kind.KEPT_SOURCE })
  const order = { moveId: 'm', volume: 'db', kind: 'remove', remove } as const
  let setAside = false
  await orderNode(leaderOf([from]), '0', order, new AbortController().signal, report => {
    setAside ||= report.setAside
  })
  const aside = await volumes.inspect('db-before-m')
  t.same([setAside, aside?.labels], [true, { [SET_ASIDE_LABEL]: 'db' }])
  t.same([sh(aside?.path ?? '', 'cat d/f').trim(), existsSync(markPath(path))], ['one', false])
})

t.test('an interrupted copy of a directory does not keep outdated files', { skip }, async t => {
  const { side } = linkedNode((await twoNodes(t))[0])
  const leftAt = `${side.stateDir}/left`
  const copyWith = async (text: string): Promise<void> => {
    sh('/', `mkdir -p ${leftAt}; echo ${text} > ${leftAt}/f; touch -d @1000 ${leftAt}/f`)
    const source = make(v1.CheckpointSource, { volume: 'db', copy: 'db-before', leftAt })
    await copyLeftPath(side, source, new AbortController().signal)
  }
  await copyWith('old')
  sh(side.path('db-before'), 'rm ../.skein-complete')
  await copyWith('new')
  t.equal(sh(side.path('db-before'), 'cat f'), 'new\n')
})
