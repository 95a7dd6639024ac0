// Goal: a restored cluster leaves a surviving node as it is until the user releases it, and never
// deletes or hides a copy of a volume that may be newer than the backup.
// Method: restore a snapshot, and run the leader's loops with fake agents in virtual time.
import t, { type Test } from 'tap'
import { settleVolume } from '../../../../manager/api/volume/volume.ts'
import { addFound } from '../../../../manager/data/volumes/discovery.ts'
import { readRestorable, restoredState } from '../../../../manager/state/store/restored.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../../manager/state/store/snapshot.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, v1 } from '../../../../proto/index.ts'
import { INVENTORY_WAIT_MS } from '../../../../services/model/restored-copy.ts'
import { copyConflictFinding } from '../../../../services/status/backups.ts'
import { nodeFindings } from '../../../../services/status/nodes.ts'
import { aDirectoryWorld, VOLUME } from '../../data/paths/directory-world.ts'
import { aNode, aService, SECOND, tablesAt } from '../../world.ts'

/** Restores on n2, which has the volume. The backup still plans to delete an old copy on n3. */
async function restored(t: Test) {
  const p = await aDirectoryWorld(t)
  const { world: w } = p
  await w.create(aService('web', { endpoint: { ports: [{ target: 80, published: 8080 }] } }))
  await p.settle()
  for (const agent of w.agents.values()) agent.cut()
  await w.stop()
  await w.store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), rootCa: make(v1.RootCa, {}) })
    const leftover = make(v1.VolumeLeftover, { nodeId: 'n3', kind: v1.VolumeLeftover.Kind.SOURCE })
    tx.update('volume', { ...p.volume(), leftovers: [leftover] })
    for (const { id } of p.tasks('db')) tx.delete('task', id)
  })
  const saved = readRestorable(await encodeSnapshot(w.store.captureSnapshot()))
  const atMs = w.clock.now()
  const data = await restoredState(saved, aNode('n2'), { id: 'r1', atMs })
  w.store.restore(decodeSnapshot(data), saved.version)
  for (const loop of w.parts.loops) loop.start()
  p.connect('n2')
  await p.settle()
  const node = (id: string) => w.store.view(tx => tx.resolve('node', id))
  const release = (id: string) =>
    w.store.update(tx => tx.update('node', { ...node(id), spec: aNode(id).spec }))
  return { p, w, atMs, node, release }
}

t.test('a surviving node gets no assignments and no traffic until it is released', async t => {
  const { p, w, node, release } = await restored(t)
  const connect = async () => {
    p.connect('n3')
    await w.run(5 * SECOND)
    const isPeer = tablesAt(w.agent('n2')).peers.has('n3')
    return [node('n3').status?.state, tablesAt(w.agent('n3')).networks.size > 0, isPeer]
  }
  t.same(await connect(), [NodeState.DOWN, false, false])
  const findings = w.store.view(tx => nodeFindings(tx, { nowMs: 0, oneSuffices: false }))
  t.match(findings.find(([{ id }]) => id === 'n3')?.[1], [
    { remedy: 'skein node update --label-rm skein.restore-hold n3' },
  ])
  t.same(node('n2').spec?.annotations?.labels, {})
  await release('n3')
  t.same(await connect(), [NodeState.NODE_READY, true, true])
})

t.test('no task starts on a volume while a held node may be writing to a newer copy', async t => {
  const { p, w, release } = await restored(t)
  await w.run(2 * INVENTORY_WAIT_MS)
  t.match(p.where('db'), [/held/])
  for (const id of ['n1', 'n3']) await release(id)
  await w.run(INVENTORY_WAIT_MS + 15 * SECOND)
  t.same(p.mounted('db'), ['n2 /app/data'])
})

for (const isSettled of [false, true])
  t.test(`a copy found after the ${isSettled ? 'choice' : 'wait'} is kept and named`, async t => {
    const { p, w, atMs, node, release } = await restored(t)
    const choose = () => p.during(settleVolume(p.deps, { id: VOLUME, nodeId: 'n2' }))
    const finding = () => copyConflictFinding(p.volume(), new Map([['n3', node('n3')]]), atMs)
    for (const id of ['n1', 'n3']) await release(id)
    if (isSettled) await choose()
    await w.run(2 * INVENTORY_WAIT_MS)
    p.connect('n3')
    const orders = new Set<string | undefined>()
    w.agent('n3').onStream = ({ volume }) => void (volume && orders.add(volume.kind))
    const found = { nodeId: 'n3', volume: { Name: VOLUME } }
    await w.store.update(tx => addFound(tx, found, p.deps.random))
    await w.run(2 * INVENTORY_WAIT_MS)
    t.same(p.mounted('db'), ['n2 /app/data'])
    t.same([...orders], [])
    t.match(finding(), { message: 'copy on n3', remedy: 'skein volume settle' })
    await choose()
    t.notOk(finding())
  })
