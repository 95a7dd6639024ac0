import { type RestoreOrder, v1, type VolumeReport } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { type BackupDeps, SEEDED_TAG } from './backup.ts'
import { Replacement } from './replacement.ts'
import { Restic } from './restic/restic.ts'
import { RECORD_DIRECTORY, recordPath } from './seed/record.ts'
import { requireLocalVolume } from './transfer.ts'
import { runTool, Workspace, QUICK_MS, LONG_MS } from './workspace.ts'
import { withDataIds } from './restic/history.ts'
import { requireSameData } from '../../services/model/backup-data.ts'

const { Step } = v1.RestoreOrder
/**
 * Moves the restored seed record from $1 to $2. Skips a symlink, which a container may have created
 * at that path during the backup.
 */
const TAKE_RECORD = 'rm -rf "$2" && if [ -d "$1" ] && [ ! -L "$1" ]; then mv -T "$1" "$2"; fi'

/**
 * Runs one step of a restore.
 * @throws StatusError if the step fails
 */
export async function restoreVolume(
  deps: BackupDeps,
  { volume, moveId }: { readonly volume: string; readonly moveId: string },
  order: RestoreOrder,
  signal: AbortSignal,
): Promise<Partial<VolumeReport>> {
  const fill = (path: string): Promise<string> => restoreInto(deps, order, path, signal)
  const replacement = new Replacement(deps, volume, moveId)
  if (order.step === Step.STAGE) return { snapshot: await replacement.stage(fill) }
  if (order.step === Step.SWAP) return { setAside: await replacement.swap(order.spec) }
  // Fail if a volume with this name already exists and is backed by a host path, so that it is not
  // mistaken for the restored volume.
  if (await deps.volumes.inspect(volume)) await requireLocalVolume(deps.volumes, volume)
  const workspace = new Workspace(deps, volume, moveId)
  const snapshot = await fill(await workspace.prepare(0)).catch(async (error: unknown) => {
    await workspace.undo()
    throw error
  })
  await workspace.putInPlace({ labels: {}, options: {} })
  return { snapshot }
}

/** Restores a backup, verifies the data and flushes it to disk. @returns the snapshot's ID */
async function restoreInto(
  deps: BackupDeps,
  { restore, environment, dataId, noLock = false }: RestoreOrder,
  path: string,
  signal: AbortSignal,
): Promise<string> {
  if (!restore)
    throw new StatusError('InvalidArgument', 'the restore request does not specify a backup')
  const restic = new Restic(deps, { repository: restore.repository, environment }, signal)
  const isUnconfirmed = restore.unconfirmed === true || restore.snapshot === ''
  if (isUnconfirmed) {
    const all = withDataIds(await restic.list())
    requireSameData(
      restore.volume,
      all.map(each => ({ ...each, atMs: Date.parse(each.time) })),
      dataId,
    )
  }
  const snapshot = await restic.find(restore.snapshot, isUnconfirmed ? undefined : dataId)
  await restic.restore(snapshot, path, { noLock }).catch(async (error: unknown) => {
    if (!signal.aborted) await deps.caches.distrust(restore.repository)
    throw error
  })
  if (snapshot.tags.includes(SEEDED_TAG)) {
    const places = [`${path}/${RECORD_DIRECTORY}`, recordPath(path)]
    await runTool(deps.commands, QUICK_MS, shellCommand(TAKE_RECORD, ...places))
  }
  if (signal.aborted) throw new StatusError('Cancelled', 'the restore was cancelled')
  await runTool(deps.commands, LONG_MS, ['sync', '-f', path])
  return snapshot.id
}
