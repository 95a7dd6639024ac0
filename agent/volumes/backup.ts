// The steps of a volume backup. The volumes of a backup set go through each step together, so their
// containers are paused only once, and no volume is considered backed up until all have been
// verified.
import type { BackupMember, BackupOrder, BackupPhase, VolumeReport } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { PinDirectory } from '../../runtime/pinned-file.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import type { Barrier } from './barrier.ts'
import { runBefore, withCommandOutput } from './before-command.ts'
import { captureVolumes } from './capture/capture.ts'
import {
  type CaptureDeps,
  forEach,
  type OpenedVolume,
  type CaptureSource,
} from './capture/source.ts'
import { requireLocalVolume } from './engine-volumes.ts'
import { requireCurrentData } from './moved.ts'
import type { AcquireCache, ResticCaches } from './restic/cache.ts'
import { historyTags, SET_TAG, withDataIds } from './restic/history.ts'
import { Restic } from './restic/restic.ts'
import {
  isOfOtherCluster,
  REVISION_TAG,
  ROOT_IDS_TAG,
  tagValue,
  TORN_TAG,
} from './restic/snapshots.ts'
import { hasRecord, RECORD_DIRECTORY } from './seed/record.ts'

/**
 * Tag for a backup whose root directory includes the volume's seed record, which lists the files
 * that were seeded into the volume.
 */
export const SEEDED_TAG = 'seeded'

export interface BackupDeps extends CaptureDeps {
  readonly hostPaths: HostPaths
  readonly pinDirectory: PinDirectory
  readonly caches: ResticCaches
  readonly clusterId?: string
  /** Set if the backup set has volumes on other nodes, which pause at the same instant. */
  readonly barrier?: Barrier | undefined
}

export interface BackupSet {
  readonly id: string
  readonly members: readonly BackupMember[]
}

interface Accepted {
  readonly volume: string
  readonly report: Partial<VolumeReport>
  readonly prune: () => Promise<void>
}

/**
 * Backs up volumes on this node and verifies the backups.
 * @param onPhase notifies the managers when service tasks must stop and when they may start again
 * @param onVerified receives each report before old backups are pruned, which can take long
 * @returns a report for each volume
 * @throws StatusError describing the first failure
 */
export function backupVolumes(
  deps: BackupDeps,
  set: BackupSet,
  signal: AbortSignal,
  onPhase: (phase: BackupPhase) => void,
  onVerified?: (report: Partial<VolumeReport>) => void,
): Promise<readonly Partial<VolumeReport>[]> {
  return deps.caches.use(async acquire => {
    const accepted = await runSteps(deps, acquire, set, signal, onPhase)
    for (const { report } of accepted) onVerified?.(report)
    await forEach(accepted, ({ prune }) => prune())
    return accepted.map(({ report }) => report)
  })
}

async function runSteps(
  deps: BackupDeps,
  acquire: AcquireCache,
  { id, members }: BackupSet,
  signal: AbortSignal,
  onPhase: (phase: BackupPhase) => void,
): Promise<readonly Accepted[]> {
  const { clock } = deps
  const orderedAtMs = clock.monotonic()
  const requireMember = ({ volume, order }: BackupMember): Promise<void> =>
    requireCurrentData(deps, [volume], order?.directory || volume, order?.dataMark)
  await forEach(members, requireMember)
  const opened = await forEach(members, member => open(deps, acquire, member, signal))
  const commands = new Map<string, Partial<VolumeReport>>()
  const capture = await withCommandOutput(deps, members, signal, async () => {
    await forEach(opened, async ({ volume, order }) =>
      commands.set(volume, await runBefore(deps, volume, order, signal)),
    )
    const set = { id, atMs: clock.now() }
    const sources = await forEach(opened, each => sourceOf(deps, each, set))
    return captureVolumes(deps, sources, { signal, onPhase, barrier: deps.barrier })
  })
  const damage = new Map<string, string>()
  await forEach(capture.reads, async ({ volume, restic, reading }) =>
    damage.set(volume, await restic.verify(reading.snapshot)),
  )
  // An accepted snapshot expires older ones, and the data may have disappeared during the backup.
  await forEach(members, requireMember)
  // For the same reason, the rest of the set must have been verified.
  await deps.barrier?.pass()
  return forEach(capture.reads, async ({ volume, restic, reading, backup, knownRepositories }) => {
    const { summary, prune } = await restic.accept(reading, backup, capture.fallback?.torn)
    const report = {
      ...summary,
      ...capture.fallback,
      ...commands.get(volume),
      volume,
      knownRepositories,
      capturedAfterMs: Math.floor(capture.atMs - orderedAtMs),
      pausedMs: capture.pausedMs,
      damage: damage.get(volume) ?? '',
    }
    return { volume, report, prune }
  })
}

async function open(
  deps: BackupDeps,
  acquire: AcquireCache,
  { volume, order }: BackupMember,
  signal: AbortSignal,
): Promise<OpenedVolume> {
  if (!order?.backup)
    throw new StatusError('InvalidArgument', 'the backup request does not specify a repository')
  const { backup, environment, link } = order
  const data = await requireLocalVolume(deps.volumes, volume)
  // The address of a repository on another node changes with each backup.
  const cache = await acquire(link ? `${link.nodeId}/${link.volumeId}` : backup.repository)
  const restic = new Restic(deps, { repository: backup.repository, environment, cache }, signal)
  const knownRepositories = await restic.open(backup)
  return { volume, order, backup, data, restic, cache, knownRepositories }
}

/** Adds the options with which each pass reads the volume. */
async function sourceOf(
  deps: BackupDeps,
  opened: OpenedVolume,
  set: { readonly id: string; readonly atMs: number },
): Promise<CaptureSource> {
  const { volume, order, data } = opened
  const tags = [`volume=${volume}`, `${SET_TAG}${set.id}`, ...historyTags(order, set.atMs)]
  const isSeeded = !data.isHostPath && (await isRecordIncluded(deps, data.path))
  if (isSeeded) tags.push(SEEDED_TAG)
  if (order.rootIds) tags.push(`${ROOT_IDS_TAG}${order.rootIds}`)
  if (order.revision) tags.push(`${REVISION_TAG}${order.revision}`)
  const siblings = isSeeded ? [RECORD_DIRECTORY] : []
  return { ...opened, options: { tags, siblings, readAll: order.readAll === true } }
}

/** Lists the backups in a repository. @throws StatusError if the repository cannot be read */
export async function listBackups(
  deps: Pick<BackupDeps, 'commands' | 'clock' | 'clusterId'>,
  { backup, environment }: BackupOrder,
  signal: AbortSignal,
): Promise<Partial<VolumeReport>> {
  if (!backup)
    throw new StatusError('InvalidArgument', 'the backup request does not specify a repository')
  const restic = new Restic(deps, { repository: backup.repository, environment }, signal)
  const { snapshots: listed, restoreIds } = await restic.listWithMarkers()
  const snapshots = withDataIds(listed).map(({ id, time, tags, dataId }) => {
    const [rootIds, revision] = [tagValue(tags, ROOT_IDS_TAG), tagValue(tags, REVISION_TAG)]
    return {
      id,
      atMs: Date.parse(time),
      setId: tagValue(tags, SET_TAG) ?? '',
      ...(dataId !== '' && { dataId }),
      ...(isOfOtherCluster(tags, deps.clusterId) && { ofOtherCluster: true }),
      ...(tags.includes(TORN_TAG) && { torn: true }),
      ...(rootIds && { rootIds }),
      ...(revision && { revision }),
    }
  })
  return { snapshots, ...(restoreIds.length > 0 && { restoreIds }) }
}

/**
 * Whether the backup should include the seed record. If the volume contains a file with the same
 * name, that file is backed up instead.
 */
async function isRecordIncluded(deps: BackupDeps, path: string): Promise<boolean> {
  const isNameFree = (await deps.hostFiles.kind(`${path}/${RECORD_DIRECTORY}`)) === ''
  return isNameFree && hasRecord(deps, path)
}
