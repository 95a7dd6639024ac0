// Goal: after a cluster restore, no task starts on a copy while another node may have a newer one.
// Method: give the leader's loops the restored cluster and volume objects, in virtual time.
import t, { type Test } from 'tap'
import { settleVolume } from '../../../../manager/api/volume/volume.ts'
import { addFound } from '../../../../manager/data/volumes/discovery.ts'
import { INVENTORY_WAIT_MS } from '../../../../services/data/restored-copy.ts'
import { aDirectoryWorld, VOLUME } from '../paths/directory-world.ts'
import { aNode } from '../../world.ts'

/** The data is on n2, which has no record of a move. One other node has not connected. */
async function restored(t: Test) {
  const p = await aDirectoryWorld(t)
  const { store } = p.world
  await p.settle()
  await p.lose('n2')
  await store.update(tx => {
    const restores = [{ id: 'r1', atMs: p.deps.clock.now() }]
    tx.update('cluster', { ...tx.list('cluster')[0]!, restores })
    tx.update('volume', { ...p.volume(), awaitsInventory: true })
    tx.create('node', aNode('absent'))
    for (const { id } of tx.list('task')) tx.delete('task', id)
  })
  await p.world.run(2 * INVENTORY_WAIT_MS)
  p.connect('n2')
  await p.settle()
  t.match(p.where('db'), [/waiting up to 2 minutes.*skein volume settle \S+ --node n2/])
  const choose = async (nodeId: string): Promise<void> => {
    await p.during(settleVolume(p.deps, { id: VOLUME, nodeId }))
    await p.settle()
  }
  return { p, store, choose }
}

t.test('another copy holds the task until the user chooses', async t => {
  const { p, store, choose } = await restored(t)
  await store.update(tx => addFound(tx, { nodeId: 'n3', volume: { Name: VOLUME } }, p.deps.random))
  await p.world.run(2 * INVENTORY_WAIT_MS)
  t.match(p.where('db'), ['may have newer data on n3'])
  await choose('n3')
  t.same(p.mounted('db'), [`n3 ${VOLUME}`])
})

for (const end of ['time limit', 'choice', 'removal of the absent node'])
  t.test(`the wait ends with the ${end}`, async t => {
    const { p, store, choose } = await restored(t)
    if (end === 'time limit') await p.world.run(INVENTORY_WAIT_MS)
    else if (end === 'choice') await choose('n2')
    else await store.update(tx => tx.delete('node', 'absent'))
    await p.settle()
    t.same(p.mounted('db'), ['n2 /app/data'])
  })
