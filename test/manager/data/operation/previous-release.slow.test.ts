// Goal: a data operation that a leader of release 0.6 has begun ends correctly after an upgrade.
// Method: on a simulated cluster, stop the leader during an operation, and replace the operation's
// record with one that has only the fields and values that 0.6 writes. Then start the next leader.
import t from 'tap'
import type { Tx } from '../../../../manager/state/store/types.ts'
import { make } from '../../../../proto/codec.ts'
import { v1, type VolumeMove } from '../../../../proto/index.ts'
import { Interrupter } from './interrupter.ts'
import { aSite, type Commands, SOURCES } from './site.ts'

t.setTimeout(300_000)

// The stored numbers are spelled out, because their meaning must not change.
const [COPYING, SETTLING] = [0, 1] as const
const [STOPPING, EXCHANGING, REVERTING] = [0, 1, 2] as const
const PARTIAL = 0

const moves = (phase: VolumeMove['phase']) => (tx: Tx) => {
  for (const volume of tx.list('volume')) {
    if (!volume.move) continue
    const { id, fromNodeId, toNodeId, startedAtMs, together, restore } = volume.move
    const move = make(v1.VolumeMove, {
      id,
      fromNodeId,
      toNodeId,
      startedAtMs,
      together,
      phase,
      settlingAtMs: phase === SETTLING ? startedAtMs : 0,
      restore: restore && {
        repository: restore.repository,
        secret: restore.secret,
        snapshot: restore.snapshot,
        volume: restore.volume,
        volumeId: restore.volumeId,
        ...(restore.stack && { stack: restore.stack }),
      },
    })
    tx.update('volume', { ...volume, move })
  }
}

/** Release 0.6 aborts the volumes of one move in separate transactions. */
const halfAborted = (phase: VolumeMove['phase']) => (tx: Tx) => {
  moves(phase)(tx)
  const volume = tx.resolve('volume', 'app_wal')
  const { id = '', fromNodeId = '', toNodeId = '' } = volume.move ?? {}
  tx.update('volume', {
    ...volume,
    move: null,
    lastMove: make(v1.VolumeMoved, { id, fromNodeId, toNodeId, error: 'cancelled' }),
    leftovers: [make(v1.VolumeLeftover, { nodeId: toNodeId, moveId: id, kind: PARTIAL })],
  })
}

const rollback = (phase: 0 | 1 | 2) => (tx: Tx) => {
  const stack = tx.resolve('stack', 'app')
  const checkpoints = stack.checkpoints.map(checkpoint => {
    if (!checkpoint.restore) return checkpoint
    const { setAsideId, revision, replacedRevision, startedAtMs } = checkpoint.restore
    const targets = checkpoint.restore.targets.map(({ name, volume, nodeId, copy }) => ({
      name,
      volume,
      nodeId,
      copy,
    }))
    const fields = { phase, setAsideId, targets, revision, replacedRevision, startedAtMs }
    const error = phase === REVERTING ? 'the rollback was cancelled' : ''
    return { ...checkpoint, restore: make(v1.CheckpointRestore, fields), error }
  })
  tx.update('stack', { ...stack, checkpoints })
}

/** The source, the step that the old leader has reached, what it has stored, and the outcome. */
const CASES: readonly (readonly [keyof typeof SOURCES, string, (tx: Tx) => void, string])[] = [
  ['a peer', 'after stage', moves(COPYING), 'new'],
  ['a peer', 'after stage', moves(SETTLING), 'new'],
  ['a peer', 'after swap', moves(SETTLING), 'new'],
  ['a peer', 'after stage', halfAborted(COPYING), 'old'],
  ['a peer', 'after swap', halfAborted(SETTLING), 'old'],
  ['the backups of a stack', 'after stage', moves(COPYING), 'new'],
  ['the backups of a stack', 'before swap', moves(SETTLING), 'new'],
  ['the backups of a stack', 'after swap', moves(SETTLING), 'new'],
  ['a backup, on another node', 'after swap', moves(SETTLING), 'new'],
  ['a backup, as a new volume', 'before swap', moves(SETTLING), 'new'],
  ['a checkpoint', 'a write', rollback(STOPPING), 'new'],
  ['a checkpoint', 'before swap', rollback(EXCHANGING), 'new'],
  ['a checkpoint', 'after swap', rollback(EXCHANGING), 'new'],
  ['a checkpoint', 'after swap', rollback(REVERTING), 'old'],
]

t.test('every stored phase is continued', async t => {
  const site = await aSite(t)
  const interrupter = new Interrupter(site.cluster)
  for (const [source, step, store, expected] of CASES) {
    const commands: Commands = await SOURCES[source](site)
    interrupter.choose(({ name }) => name === step)
    await site.begin(commands)
    t.ok(await interrupter.reach(() => site.isSettled()), `${source}: ${step} is reached`)
    await interrupter.changeLeader(() => site.cluster.during(site.cluster.store.update(store)))
    await site.settle()
    t.equal(site.outcome(commands), expected, `${source}: the ${expected} data is in place`)
  }
})
