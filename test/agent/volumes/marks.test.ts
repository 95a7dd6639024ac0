// Goal: a node tells its data from an empty stand-in, without writing inside the data.
// Method: use real directories as engine volumes and as a host's root with its mount table.
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { checkData, requireData } from '../../../agent/volumes/marks.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { directoryNode } from './two-nodes.ts'

const MISSING = { code: 'FailedPrecondition', reason: 'data-missing' }
const DB = { name: 'db', labels: {}, options: {} }

function rig(t: Test) {
  const mountinfo = '2 1 8:1 / /mnt rw - ext4 /dev/sdb rw\n'
  const root = t.testdir({ proc: { 1: { mountinfo } }, mnt: { db: { file: 'x' } } })
  const node = { ...directoryNode(root, 'n1', {} as VolumeLinks), hostPaths: systemHostPaths(root) }
  const markOf = async (source: string) => (await checkData(node, { source, mark: '' })).mark
  return { root, node, markOf }
}

t.test('a pruned volume is missing, even after it was created again', async t => {
  const { node, markOf } = rig(t)
  t.equal(await markOf('db'), '', 'there is nothing to mark')
  await node.volumes.create(DB)
  const [mark, again] = await Promise.all([markOf('db'), markOf('db')])
  t.equal(again, mark)
  t.same(readdirSync(node.path('db')), [], 'initdb finds an empty directory')
  await t.resolves(requireData(node, 'db', mark))
  await node.volumes.remove('db')
  await t.rejects(requireData(node, 'db', mark), MISSING)
  await node.volumes.create(DB)
  await t.rejects(requireData(node, 'db', mark), MISSING)
  const order = make(v1.BackupOrder, { dataMark: mark, backup: { repository: node.heldDir } })
  const set = { id: 's', members: [{ volume: 'db', order }] }
  await t.rejects(
    backupVolumes(node, set, new AbortController().signal, () => undefined),
    MISSING,
  )
})

t.test('a path may be emptied or copied back, but not replaced by an empty directory', async t => {
  const { root, node, markOf } = rig(t)
  const mark = await markOf('/mnt/db')
  rmSync(`${root}/mnt/db/file`)
  await t.resolves(requireData(node, '/mnt/db', mark))
  renameSync(`${root}/mnt/db`, `${root}/old`)
  await t.rejects(requireData(node, '/mnt/db', mark), MISSING)
  mkdirSync(`${root}/mnt/db`)
  await t.rejects(requireData(node, '/mnt/db', mark), MISSING)
  writeFileSync(`${root}/mnt/db/file`, 'x')
  t.has(await checkData(node, { source: '/mnt/db', mark }), {
    mark: await markOf('/mnt/db'),
    missing: '',
  })
  writeFileSync(`${root}/proc/1/mountinfo`, '')
  await t.rejects(requireData(node, '/mnt/db', mark), /nothing is mounted at \/mnt/)
})
