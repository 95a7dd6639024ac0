// Goal: a lost volume is restored from a directory without --to if only one node can have it.
// Method: choose the reader in clusters of one and two nodes.
import t from 'tap'
import { defaultReader } from '../../../manager/data/volumes/restore/select/reader.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { aNode, bench } from './fixture.ts'

t.test('the only node reads a directory', async t => {
  const { store } = await bench()
  const restore = make(v1.VolumeRestore, { repository: '/mnt/backups/db' })
  const reader = (): string => store.view(tx => defaultReader(tx, restore, undefined, '--to'))
  t.equal(reader(), 'm1')
  await store.update(tx => tx.create('node', aNode('w1')))
  t.throws(reader, /specify the node/)
})
