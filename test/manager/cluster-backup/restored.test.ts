// Goal: a restored cluster never uses an outdated snapshot or an empty volume, and keeps its
// backups.
// Method: restore a store snapshot that was taken during a cluster backup.
import t from 'tap'
import { decideFailover } from '../../../manager/relocation/failover/decide.ts'
import { readRestorable, restoredState } from '../../../manager/cluster-backup/restore/state.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../manager/state/store/snapshot.ts'
import { nextBackupMs } from '../../../manager/data/volumes/backup/schedule.ts'
import { backupSources } from '../../../manager/data/volumes/backup/sources.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { requireDataOfNode } from '../../../services/data/takeover.ts'
import { bench } from '../api/fixture.ts'

const HOUR_MS = 3_600_000

t.test('backups after the restore of a cluster', async t => {
  const { store } = await bench()
  const backup = make(v1.VolumeBackup, { everyMs: HOUR_MS, runId: 'running', snapshot: 'aaaa' })
  const holders = [make(v1.BackupHolder, { nodeId: 'n1', snapshot: 'bbbb' })]
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), backup })
    tx.create(
      'node',
      make(v1.Node, { id: 'n1', spec: { annotations: {} }, status: { fenced: true } }),
    )
    const volume = (id: string) => make(v1.Volume, { id, spec: { annotations: { name: id } } })
    tx.create('volume', { ...volume('saved'), backup: { ...backup, holders, setId: 'set' } })
    tx.create('volume', { ...volume('used'), copies: [make(v1.VolumeCopy, { nodeId: 'n1' })] })
    tx.create('volume', { ...volume('never'), backup: { ...backup, snapshot: '' } })
  })
  const state = readRestorable(await encodeSnapshot(store.captureSnapshot()))
  const nowMs = 100 * HOUR_MS
  const { tables } = decodeSnapshot(
    await restoredState(state, make(v1.Node, { id: 'n2' }), { id: 'r1', atMs: nowMs }),
  )

  t.ok(tables.of('volume').get('used')?.awaitsInventory)
  t.same(tables.of('node').get('n1')?.lostChanges, {
    afterVersion: state.version,
    untilMs: nowMs,
    mayWrite: true,
  })
  const schedule = tables.of('cluster').list()[0]?.backup
  t.equal(schedule?.runId, '')
  t.equal(schedule && nextBackupMs(schedule), nowMs + HOUR_MS)
  const saved = tables.of('volume').get('saved')?.backup
  t.same([saved?.snapshot, saved?.holders[0]?.snapshot], ['latest', 'latest'])
  t.equal(tables.of('volume').get('never')?.backup?.snapshot, '')

  const volume = make(v1.Volume, {
    backup: saved ?? null,
    failover: { afterMs: 1, maxAgeMs: 1e12 },
  })
  const members = [{ volume, sources: store.view(tx => backupSources(tx, volume)) }]
  const home = tables.of('node').get('n1')
  t.match(
    decideFailover({ members, home, tasks: [], mode: 'automatic', nowMs: nowMs + HOUR_MS }),
    { do: 'block', obstacle: /daemon on n1 .* may still be running/ },
    'a former node may still be running, so its volumes do not fail over',
  )
})

t.test("a host can take over a node only if it has the node's backed-up volumes", async t => {
  const volume = (name: string, nodeId: string, succeededAtMs: number) =>
    make(v1.Volume, {
      spec: { annotations: { name } },
      copies: [{ nodeId }],
      backup: { succeededAtMs },
    })
  const volumes = [volume('db', 'n1', 1), volume('cache', 'n1', 0), volume('files', 'n2', 1)]
  t.throws(() => requireDataOfNode(volumes, 'n1', []), /does not have volume db; /)
  t.doesNotThrow(() => requireDataOfNode(volumes, 'n1', ['db']))
  t.doesNotThrow(() => requireDataOfNode(volumes, 'n1', undefined), 'without an engine')
})
