// What must hold after the gallery has been rolled back with its data.
import * as grpc from '@grpc/grpc-js'
import type { Test } from 'tap'
import { unary } from '../../../proto/call.ts'
import { clientFor } from '../../../proto/grpc.ts'
import { type Checkpoint, v1 } from '../../../proto/index.ts'
import type { RunResult } from '../../lab/run.ts'
import type { Cluster } from '../../support/cluster.ts'
import { CLIENTS, type Gallery } from './gallery.ts'

/** Returns the stack's newest checkpoint from the API, which has its exact time. */
export async function newestCheckpoint(
  cluster: Cluster,
  name: string,
  cause: Checkpoint['cause'] = v1.Checkpoint.Cause.DEPLOY,
): Promise<Checkpoint> {
  const socket = cluster.socket(cluster.firstHost())
  const control = clientFor(v1.Control, v1, socket, grpc.credentials.createInsecure())
  try {
    const { checkpoints } = await unary(control, control.listCheckpoints, { name })
    const newest = checkpoints.findLast(each => each.cause === cause)
    if (!newest) throw new Error(`stack ${name} has no such checkpoint`)
    return newest
  } finally {
    control.close()
  }
}

/** Returns the rollback with data that a command's output suggests. */
export function suggestedRollback({ stdout, stderr }: RunResult): string {
  const [command] =
    /skein stack rollback --(with-data|checkpoint) .*gallery$/m.exec(stdout + stderr) ?? []
  if (!command) throw new Error(`no rollback with data is suggested in:\n${stdout}${stderr}`)
  return command
}

/** Checks that the first version serves exactly the data of the checkpoint's instant. */
export async function checkRestored(
  t: Test,
  gallery: Gallery,
  { takenAtMs, pausedMs }: Checkpoint,
): Promise<void> {
  const { version, rows, uploads, previews } = await gallery.contents()
  const sent = gallery.uploads()
  const stored = new Map(rows.map(({ id, checksum }) => [id, checksum]))
  const earlier = sent.filter(({ fromMs }) => fromMs <= takenAtMs)
  t.comment(`${rows.length} rows of ${sent.length} uploads; the pause took ${pausedMs} ms`)
  t.equal(version, 1, 'the site serves the old version')
  t.strictSame(
    earlier.filter(({ error }) => error !== ''),
    [],
    'the pause fails no request',
  )
  t.strictSame(
    earlier.filter(({ id, checksum, toMs }) => toMs <= takenAtMs && stored.get(id) !== checksum),
    [],
    'every upload that was acknowledged before the checkpoint has its row',
  )
  t.strictSame(
    rows.filter(
      ({ id, checksum }) => uploads.get(id) !== checksum || previews.get(id) !== checksum,
    ),
    [],
    'every row has its file and its preview',
  )
  t.strictSame(
    sent.filter(({ id, fromMs }) => fromMs > takenAtMs && uploads.has(id)),
    [],
    'no later upload is left',
  )
  t.ok(uploads.size - rows.length <= CLIENTS, 'only the uploads in flight lack a row')
}
