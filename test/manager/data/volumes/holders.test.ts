// Goal: a volume's backups are kept on the requested number of other nodes, and no copy is removed
// before its replacement is verified.
// Method: test the node ranking as a pure function. Then run the leader's loops in virtual time,
// with agents that model repositories as lists of snapshots.
import t, { type Test } from 'tap'
import { backupSources } from '../../../../manager/data/volumes/backup/sources.ts'
import { mergeSettings, withSettings } from '../../../../manager/data/volumes/backup/settings.ts'
import {
  type HolderCandidate,
  rankHolders,
} from '../../../../manager/data/volumes/holders/choose.ts'
import { requireHolders } from '../../../../manager/data/volumes/holders/first-holder.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeAvailability, v1, type VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { randomBelow, seededRandom } from '../../../../runtime/random.ts'
import { SECOND } from '../../world.ts'
import { HolderWorld } from './holder-world.ts'
import { volumeFindings } from '../../../../services/status/backups.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../../support/backup-secret.ts'

async function cluster(t: Test, nodes: number, volumes = ['data']): Promise<HolderWorld> {
  const h = new HolderWorld()
  t.teardown(() => h.world.stop())
  await h.start(nodes, volumes)
  return h
}

t.test('ranks candidate holder nodes', async t => {
  const base = { isReady: true, failedAtMs: 0, held: 0, capturedAtMs: 0, canRun: true, load: 0 }
  const rank = (all: Record<string, Partial<HolderCandidate>>, group = 'g'): readonly string[] =>
    rankHolders(
      Object.entries(all).map(([nodeId, facts]) => ({ ...base, nodeId, ...facts })),
      group,
    )
  t.same(
    rank({
      failed: { held: 1, capturedAtMs: 9, failedAtMs: 1 },
      unsuited: { canRun: false },
      away: { isReady: false },
      loaded: { load: 3 },
      free: {},
      older: { held: 1, capturedAtMs: 1, isReady: false },
      newer: { held: 1, capturedAtMs: 2, canRun: false, load: 9 },
    }),
    ['newer', 'older', 'free', 'loaded', 'unsuited', 'failed'],
  )
  const firsts = 'abcdefghijkl'.split('').map(group => rank({ x: {}, y: {}, z: {} }, group)[0])
  t.equal(new Set(firsts).size, 3, 'groups are spread across equally ranked nodes')
})

t.test('validates and merges the backup settings', async t => {
  const none = make(v1.VolumeBackup, {})
  const s3 = { ...none, repository: 's3:b/db', secret: 'keys', everyMs: 60_000 }
  const moved = mergeSettings(s3, { repository: 'cluster', everyMs: 60_000 }).settings
  t.match(moved, { copies: 1, keep: 0, retention: { daily: 10 }, secret: /^$/ })
  t.throws(() => mergeSettings(s3, { repository: 'cluster' }), /add --every/)
  t.throws(() => mergeSettings(s3, { copies: 2 }), /requires --to cluster/)
  t.throws(() => mergeSettings(moved, { copies: 6 }), /limit 5/)
})

t.test('without another node there is no holder', async t => {
  const h = await cluster(t, 1)
  t.throws(() => h.world.store.view(tx => requireHolders(tx, h.volume())), /no other node/)
})

t.test('a backup set shares its holder nodes, and the home node writes to one of them', async t => {
  const h = await cluster(t, 5, ['data', 'wal'])
  await h.backUp({ copies: 2 })
  t.equal(h.holders().length, 2)
  t.notOk(h.holders().includes('n1'))
  t.same(h.holders('wal'), h.holders())
  t.same(h.stored(), h.holders())
  t.equal(h.writes.filter(write => write.startsWith('n1>')).length, 2, 'once per volume')
  const before = h.holders()
  await h.backUp()
  t.same(h.holders(), before)
  const sources = h.world.store.view(tx => backupSources(tx, h.volume()))
  const { setId } = h.backup()
  t.same(
    sources.map(source => source.setId),
    [setId, setId],
  )
  t.equal(h.backup().copiesError, '')
})

t.test('a drained holder keeps its copy until another node has it', async t => {
  const h = await cluster(t, 3)
  await h.backUp()
  await h.backUp()
  const [old = ''] = h.holders()
  const other = old === 'n2' ? 'n3' : 'n2'
  h.rejections.set(other, new StatusError('ResourceExhausted', 'the disk is too full'))
  await h.changeNode(old, node => ({
    spec: { ...node.spec, availability: NodeAvailability.DRAIN },
  }))
  await h.world.run(10 * SECOND)
  t.equal(h.backup().copiesError, `0 of 1 copies: ${other}: the disk is too full`)
  t.same([h.holders(), h.stored()], [[old], [old]])
  t.equal(h.rejected, 1, 'the failed node is not retried immediately')

  h.rejections.clear()
  await h.world.run(120 * SECOND)
  t.same([h.holders(), h.stored(), h.backup().copiesError], [[other], [other], ''])
  t.equal(h.snapshotsOn(other).length, 2)
})

t.test(
  'a backup skips a node that rejects it, and reports the reasons if all nodes do',
  async t => {
    const h = await cluster(t, 3)
    for (const id of ['n2', 'n3'])
      h.rejections.set(id, new StatusError('FailedPrecondition', 'restic is not installed'))
    await h.backUp()
    t.match(h.backup().error, /on n\d: restic is not installed; on n\d: restic is not/)
    h.rejections.delete('n3')
    await h.backUp()
    t.same([h.holders(), h.backup().error], [['n3'], ''])
  },
)

t.test(
  'a volume with a schedule is backed up immediately when its only holder node is lost',
  async t => {
    const h = await cluster(t, 3)
    await h.backUp({ everyMs: 3_600 * SECOND })
    const [lost = ''] = h.holders()
    h.world.agent(lost).cut()
    await h.world.run(60 * SECOND)
    const next = lost === 'n2' ? 'n3' : 'n2'
    t.same([h.holders(), h.backup().copiesError], [['n2', 'n3'], ''])
    const history = [...h.snapshotsOn(next), ...h.snapshotsOn(lost)]
    await h.connect(lost)
    t.same(h.snapshotsOn(next), history, 'the earlier backup is copied when its node returns')
    t.same([h.holders(), h.stored()], [[next], [next]], 'only then is the old copy removed')
    t.equal(h.backup().holders[0]?.snapshot, history[0], 'the newer backup is still the latest')
  },
)

t.test('no backup is lost while holders come and go, or reject copies', async t => {
  const h = await cluster(t, 5)
  const random = seededRandom(1)
  const anyHolder = () => `n${2 + randomBelow(random, 4)}`
  const everywhere = () => h.stored().flatMap(id => h.snapshotsOn(id))
  const made = new Set<string>()
  for (let round = 0; round < 8; round++) {
    const away = h.holders().filter(() => random.next() < 0.7)
    for (const id of away) h.world.agent(id).cut()
    await h.world.run(70 * SECOND)
    await h.backUp({ copies: 1 + randomBelow(random, 2) })
    for (const snapshot of everywhere()) made.add(snapshot)
    h.rejections.set(anyHolder(), new StatusError('ResourceExhausted', 'the disk is too full'))
    for (const id of away) await h.connect(id)
    h.rejections.clear()
  }
  await h.backUp({ copies: 1 })
  await h.world.run(180 * SECOND)
  t.ok(made.size > 5, `${made.size} backups were made`)
  t.equal(h.stored().length, 1)
  t.strictSame(
    [...made].filter(snapshot => !everywhere().includes(snapshot)),
    [],
  )
})

t.test('the first scheduled backup waits for a task that mounts the volume', async t => {
  const h = await cluster(t, 3)
  const { id } = h.world.store.view(tx => tx.resolve('service', 'db'))
  await h.world.update(id, () => ({ replicated: { replicas: 0 } }))
  await h.world.run(10 * SECOND)
  const backup = make(v1.VolumeBackup, { repository: 'cluster', everyMs: 900 * SECOND })
  await h.changeVolumes(() => ({ backup }))
  await h.world.run(120 * SECOND)
  t.same(h.stored(), [])
  await h.world.update(id, () => ({ replicated: { replicas: 1 } }))
  await h.world.run(10 * SECOND)
  t.equal(h.stored().length, 1)
})

t.test('existing backups move off a holder node that becomes the home node', async t => {
  const h = await cluster(t, 3)
  await h.backUp()
  const [home = ''] = h.holders()
  await h.changeVolumes(({ backup }) => ({
    copies: [make(v1.VolumeCopy, { nodeId: home })],
    backup: backup && { ...backup, runId: 'moved', askedAtMs: h.world.clock.now() },
  }))
  await h.world.run(5 * SECOND)
  const [next = ''] = h.holders()
  t.not(next, home)
  t.same(h.stored(), [next])
  t.equal(h.snapshotsOn(next).length, 2)
})

t.test('recreates a copy that has disappeared from its holder node', async t => {
  const h = await cluster(t, 3)
  await h.backUp({ copies: 3 })
  t.match(h.backup().copiesError, /^2 of 3 copies: no other node/)
  h.repositories.delete(`n2/${h.volume().id}`)
  h.world.agent('n2').cut()
  await h.world.run(SECOND)
  await h.connect('n2')
  t.equal(h.snapshotsOn('n2').length, 1)
})

t.test('copies are needed until another destination has a backup', async t => {
  const h = await cluster(t, 2)
  await h.backUp()
  const elsewhere = (backup: VolumeBackup): VolumeBackup =>
    withSettings(backup, { ...backup, repository: 's3:b/data', copies: 0 }, h.world.clock.now())
  await h.changeVolumes(({ backup }) => ({ backup: backup && elsewhere(backup) }))
  await h.world.run(SECOND)
  t.same(h.holders(), ['n2'])
  await addBackupSecret(h.world.store)
  await h.backUp({ repository: 's3:b/data', secret: BACKUP_SECRET })
  t.same([h.holders(), h.stored()], [[], ['n2']], 'the node removes it after the grace period')
})

t.test('a copy that is under way is a problem only if it is overdue or failing', async t => {
  const h = await cluster(t, 3)
  const output = (laterMs = 0) =>
    volumeFindings(h.volume(), () => '', h.world.clock.now() + laterMs).flatMap(
      each => (each && each.output) || [],
    )
  await h.backUp()
  const other = h.holders().includes('n2') ? 'n3' : 'n2'
  await h.changeVolumes(() => ({ backup: { ...h.backup(), copies: 2 } }))
  await h.world.run(150)
  t.same([output(), output(600 * SECOND)], [[], [`1 of 2 copies: copying to ${other}`]])
  h.rejections.set(other, new StatusError('Unavailable', 'connection reset'))
  await h.world.run(25 * SECOND)
  t.match(output(), [/connection reset/])
  h.rejections.clear()
  await h.world.run(25 * SECOND)
  t.same(output(600 * SECOND), [])
})
