// Goal: a node turns a checkpoint's copy into a set-aside volume even if it is interrupted, and
// measures and restores set-aside data without changing it.
// Method: use real directories and tools.
import t, { type Test } from 'tap'
import { orderNode } from '../../../manager/data/volumes/node-orders.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { v1, type VolumeReport } from '../../../proto/index.ts'
import { SET_ASIDE_LABEL } from '../../../services/data/set-aside.ts'
import { aNode, type CheckpointNode, leaderOf } from './checkpoint-fixture.ts'
import { aDisk, describeTree, sh } from './disks.ts'

const { STAGE, SWAP } = v1.RestoreOrder.Step
const FILES = `mkdir sub; head -c 1M /dev/urandom > sub/f; ln sub/f link; chown 5:6 .; chmod 750 .
  mkdir ../.skein-seed; echo old > ../.skein-seed/record`

async function send(node: CheckpointNode, order: InitOf<typeof v1.VolumeOrder>) {
  const reports: VolumeReport[] = []
  const { signal } = new AbortController()
  await orderNode(leaderOf([node]), '0', make(v1.VolumeOrder, order), signal, it =>
    reports.push(it),
  )
  return reports
}

const contentOf = (path: string): readonly string[] => [
  ...describeTree(path),
  sh(path, 'cat ../.skein-seed/record'),
]

async function withCheckpoint(t: Test) {
  const node = aNode(aDisk(t, 'ext4', '64M'))
  const path = await node.fill('db', FILES)
  await node.run('TAKE')
  const saved = contentOf(path)
  sh(path, 'rm -r sub; echo new | tee added ../.skein-seed/record')
  return { node, path, saved }
}

t.test('an interrupted rename of a copy is completed', async t => {
  const { node, path, saved } = await withCheckpoint(t)
  const current = contentOf(path)
  let isDone = false
  for (let after = 0; !isDone; after++) {
    let left = after
    node.hooks.onCommand = () => {
      if (left-- <= 0) throw new Error('interrupted')
    }
    isDone = await node.run('SET_ASIDE').then(
      () => true,
      (error: unknown) => left >= 0 && Promise.reject(error),
    )
  }
  node.hooks.onCommand = () => undefined
  await node.run('SET_ASIDE')
  t.strictSame(node.names(), ['db', 'db-before'])
  t.strictSame([contentOf(node.side.path('db-before')), contentOf(path)], [saved, current])
  t.match(await node.side.volumes.inspect('db-before'), { labels: { [SET_ASIDE_LABEL]: 'db' } })
})

t.test("a user's volume with the same name is not replaced", async t => {
  const { node } = await withCheckpoint(t)
  await node.fill('db-before', 'true')
  await t.rejects(node.run('SET_ASIDE'), /already in use/)
  t.equal(node.names().length, 3)
})

t.test('set-aside data is measured, and a restore copies it', async t => {
  const { node, path, saved } = await withCheckpoint(t)
  const current = contentOf(path)
  await node.run('SET_ASIDE')
  const reports = await send(node, { kind: 'sizeOf', sizeOf: 'db-before' })
  const bytes = reports.find(each => each.sizeBytes)?.sizeBytes ?? 0
  t.ok(bytes > 2 ** 20 && bytes < 1.1 * 2 ** 20, `${bytes} bytes`)
  const restore = (moveId: string, order: InitOf<typeof v1.RestoreOrder>) =>
    send(node, { moveId, volume: 'db', kind: 'restore', restore: order })
  await t.rejects(restore('m', { step: STAGE, setAside: 'gone' }), /does not exist/)
  await t.rejects(restore('m', { step: STAGE, setAside: `${path}/gone` }), /does not exist/)
  await restore('m', { step: STAGE, setAside: 'db-before' })
  await restore('m', { step: SWAP })
  t.strictSame(
    ['db', 'db-before', 'db-before-m'].map(name => contentOf(node.side.path(name))),
    [saved, saved, current],
  )
})
