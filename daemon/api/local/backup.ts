import { BackupFramer } from '../../../proto/backup-file.ts'
import { snapshotParts } from '../../../manager/state/store/snapshot.ts'
import type { Manager } from '../../../manager/manager.ts'
import { sleep, type Clock } from '../../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { VERSION } from '../../version.ts'

const READ_LIMIT_MS = 10_000
const MAX_CHUNK_BYTES = 1024 * 1024

/**
 * Creates a backup of the cluster state, in chunks of at most 1 MiB. It contains every write that
 * was acknowledged before the call. Objects are immutable, so later writes can proceed without
 * affecting the backup.
 * @param options.stale use this manager's local state without confirming with the leader that it is
 * current
 * @throws StatusError DeadlineExceeded or Unavailable if there is no leader
 */
export async function* backupOf(
  manager: Manager,
  options: { readonly stale: boolean; readonly clock: Clock },
): AsyncGenerator<Uint8Array, void, undefined> {
  const { clock } = options
  const { member } = manager
  if (!options.stale) await member.readIndex(READ_LIMIT_MS).catch(withoutLeader)
  const captured = member.store.captureSnapshot()
  const [cluster] = captured.objects.cluster
  const framer = new BackupFramer()
  yield framer.begin({
    clusterId: cluster?.id ?? '',
    clusterName: nameOf(cluster),
    index: captured.version,
    term: member.status().term,
    createdAtMs: clock.now(),
    skeinVersion: VERSION,
  })
  for (const part of snapshotParts(captured)) {
    for (let at = 0; at < part.length; at += MAX_CHUNK_BYTES)
      yield framer.body(part.subarray(at, at + MAX_CHUNK_BYTES))
    // Yield to the event loop, because encoding a large state takes a while.
    await sleep(clock, 0)
  }
  yield framer.end()
}

function withoutLeader(error: unknown): never {
  const { code, message } = toStatusError(error)
  throw new StatusError(
    code,
    `${message}; to back up this manager's local state, which may be out of date, run: skein cluster backup --stale FILE`,
    { cause: error },
  )
}
