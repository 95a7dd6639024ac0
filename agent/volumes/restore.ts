import { type RestoreOrder, type RestoreSpace, v1, type VolumeReport } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { runTool, QUICK_MS, LONG_MS } from '../tools/run-tool.ts'
import { type BackupDeps, SEEDED_TAG } from './backup.ts'
import { requireLocalVolume } from './engine-volumes.ts'
import { Restic } from './restic/restic.ts'
import { RECORD_DIRECTORY, recordPath } from './seed/record.ts'
import { copySetAside } from './set-aside.ts'
import { diskSpace, fillWithinReserve, type SpaceDeps } from './space.ts'
import { Workspace } from './workspace.ts'
import { withDataIds } from './restic/history.ts'
import { requireSameData } from '../../services/backup/data-identity.ts'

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
  deps: BackupDeps & SpaceDeps,
  { volume, moveId }: { readonly volume: string; readonly moveId: string },
  order: RestoreOrder,
  signal: AbortSignal,
): Promise<Partial<VolumeReport>> {
  const fill = async (path: string): Promise<string> => {
    if (!order.setAside) return restoreInto(deps, order, path, signal)
    await copySetAside(deps, order.setAside, path, signal)
    return ''
  }
  const workspace = new Workspace(deps, volume, moveId)
  if (order.step === Step.STAGE) return { snapshot: await workspace.stage(fill) }
  if (order.step === Step.SWAP) {
    const [labels, options] = [order.spec?.annotations?.labels ?? {}, order.spec?.options ?? {}]
    return { setAside: await workspace.replace({ labels, options }) }
  }
  // Fail if a volume with this name already exists and is backed by a host path, so that it is not
  // mistaken for the restored volume.
  if (await deps.volumes.inspect(volume)) await requireLocalVolume(deps.volumes, volume)
  const snapshot = await fill(await workspace.prepare()).catch(async (error: unknown) => {
    await workspace.abandon()
    throw error
  })
  await workspace.putInPlace()
  return { snapshot }
}

/** Reports this node's space and the size of the backup, if there is one. Changes nothing. */
export async function measureRestore(
  deps: BackupDeps & SpaceDeps,
  { restore, environment }: RestoreOrder,
  signal: AbortSignal,
): Promise<RestoreSpace> {
  let size = { bytes: 0, sparse: false }
  if (restore) {
    const restic = new Restic(deps, { repository: restore.repository, environment }, signal)
    size = await restic.restoreSize(await restic.find(restore.snapshot))
  }
  return { ...size, ...(await diskSpace(deps, await deps.volumes.directory())) }
}

/** Restores a backup, verifies the data and flushes it to disk. @returns the snapshot's ID */
async function restoreInto(
  deps: BackupDeps & SpaceDeps,
  { restore, environment, dataId, noLock = false }: RestoreOrder,
  path: string,
  signal: AbortSignal,
): Promise<string> {
  if (!restore)
    throw new StatusError('InvalidArgument', 'the restore request does not specify a backup')
  const location = { repository: restore.repository, environment }
  const restic = new Restic(deps, location, signal)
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
  // The restore explains a damaged repository, and survives a concurrent prune.
  const size = await restic.restoreSize(snapshot).catch(() => undefined)
  const totalBytes = size && !size.sparse ? size.bytes : 0
  await fillWithinReserve(deps, { path, totalBytes }, signal, async signal => {
    try {
      await new Restic(deps, location, signal).restore(snapshot, path, { noLock })
    } catch (error) {
      if (!signal.aborted) await deps.caches.distrust(restore.repository)
      throw error
    }
  })
  if (snapshot.tags.includes(SEEDED_TAG)) {
    const places = [`${path}/${RECORD_DIRECTORY}`, recordPath(path)]
    await runTool(deps.commands, QUICK_MS, shellCommand(TAKE_RECORD, ...places))
  }
  if (signal.aborted) throw new StatusError('Cancelled', 'the restore was cancelled')
  await runTool(deps.commands, LONG_MS, ['sync', '-f', path])
  return snapshot.id
}
