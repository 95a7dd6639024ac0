import { chunks } from '../../../runtime/collections.ts'
import type { CopyRepository, VolumeReport } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { DEFAULT_PASSWORD } from '../../../services/backup/password.ts'
import { type ResticDeps, ResticProcess } from '../restic/process.ts'
import type { ResticSnapshot } from '../restic/snapshots.ts'
import { Restic } from '../restic/restic.ts'
import type { Repositories } from './repositories.ts'
import type { OpenLink } from './tunnel.ts'
import { expiredSnapshots } from '../restic/history.ts'

/** Maximum number of snapshots per restic invocation, because command line length is limited. */
const MAX_SNAPSHOTS = 1_000

/**
 * Copies the verified backups, up to and including the requested one, to another node that stores
 * backups, then verifies the requested backup there. restic checks the hash of every blob that it
 * copies, and the receiver checks the hash of every file.
 * @throws StatusError if the copy fails
 */
export async function copyRepository(
  deps: ResticDeps,
  held: Repositories,
  order: CopyRepository,
  open: OpenLink,
  signal: AbortSignal,
): Promise<Partial<VolumeReport>> {
  const { to } = order
  if (!to)
    throw new StatusError('InvalidArgument', 'the copy request does not specify a destination node')
  const repository = await open(to)
  return held.read(to.volumeId, source => copy(deps, source, repository, order, signal))
}

async function copy(
  deps: ResticDeps,
  source: string,
  repository: string,
  { snapshot, recordedSnapshot, ...scope }: CopyRepository,
  signal: AbortSignal,
): Promise<Partial<VolumeReport>> {
  const all = await new Restic(deps, { repository: source, environment: {} }, signal).list()
  const last = all.findLastIndex(({ id }) => snapshot === 'latest' || id.startsWith(snapshot))
  const selected = all.slice(0, last + 1)
  const latest = selected.at(-1)
  if (!latest)
    throw new StatusError(
      'NotFound',
      `the node that stores the backups no longer has backup ${snapshot}`,
    )

  const environment = { RESTIC_FROM_PASSWORD: DEFAULT_PASSWORD }
  const location = { repository, environment }
  const target = new Restic(deps, location, signal)
  const process = new ResticProcess(deps, location, signal)
  const expired = new Set(expiredSnapshots(selected, scope, [latest.id]))
  const ids = selected.filter(each => !expired.has(each)).map(({ id }) => id)
  for (const part of chunks(ids, MAX_SNAPSHOTS))
    await process.run(['copy', '--quiet', '--no-lock', '--from-repo', source, ...part])
  const copied = (await target.list()).findLast(each => isSame(each, latest))
  if (!copied) throw new StatusError('Internal', `restic did not copy backup ${snapshot}`)
  await target.verify(copied.id)
  await target.retain(scope, [copied.id, recordedSnapshot])
  return { snapshot: copied.id }
}

/**
 * Compares snapshots by time. A copied snapshot has a different ID, because each repository has its
 * own key.
 */
function isSame(a: ResticSnapshot, b: ResticSnapshot): boolean {
  return a.time === b.time
}
