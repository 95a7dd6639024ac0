// The steps of a volume backup. The volumes of a backup set go through each step together, so their
// containers are paused only once, and no volume is considered backed up until all have been
// verified.
import type {
  BackupMember,
  BackupOrder,
  BackupPhase,
  KnownRepository,
  VolumeBackup,
  VolumeReport,
} from '../../proto/index.ts'
import { hasCode, StatusError, toStatusError } from '../../runtime/errors.ts'
import type { PinDirectory } from '../../runtime/pinned-file.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { runBefore, withCommandOutput } from './before-command.ts'
import type { LocalEngineVolume } from './engine-volumes.ts'
import { requireCurrentData } from './moved.ts'
import { whileQuiesced } from './quiesce.ts'
import type { AcquireCache, ResticCaches } from './restic/cache.ts'
import { historyTags, withDataIds } from './restic/history.ts'
import type { ReadOptions, UnverifiedSnapshot } from './restic/read.ts'
import { Restic } from './restic/restic.ts'
import { isOfOtherCluster, ROOT_IDS_TAG, tagValue, TORN_TAG } from './restic/snapshots.ts'
import { hasRecord, RECORD_DIRECTORY } from './seed/record.ts'
import { allFinished, type SuspensionDeps } from './suspension.ts'
import { requireLocalVolume, type TransferDeps } from './transfer.ts'
import { mayBeTorn, rereadMs } from './torn-read.ts'
import { pausesIfNeeded } from '../../services/model/backup-mode.ts'

/**
 * Tag for a backup whose root directory includes the volume's seed record, which lists the files
 * that were seeded into the volume.
 */
export const SEEDED_TAG = 'seeded'
/**
 * Prefix of the tag that contains the backup set's ID. Snapshots with the same ID were captured
 * together.
 */
export const SET_TAG = 'set='
/**
 * Minimum timeout for the final backup pass. The timeout is this value or LAST_PASS_FACTOR times
 * the duration of the first pass, whichever is longer.
 */
const LAST_PASS_MS = 600_000
const LAST_PASS_FACTOR = 3
/** Limit for a pause that the user did not request. */
const AUTO_PAUSE_MS = 20_000
/** After such a pause has failed, the next one waits for this time and this many intervals. */
const PAUSE_RETRY_MS = 6 * 3_600_000
const PAUSE_RETRY_INTERVALS = 10
/** Number of volumes that the final backup pass reads concurrently. */
const CONCURRENT_READS = 4

export interface BackupDeps extends TransferDeps, SuspensionDeps {
  readonly hostPaths: HostPaths
  readonly pinDirectory: PinDirectory
  readonly caches: ResticCaches
  readonly clusterId?: string
}

export interface BackupSet {
  readonly id: string
  readonly members: readonly BackupMember[]
}

/** A volume whose backup repository has been opened. */
interface OpenRepository {
  readonly volume: string
  readonly order: BackupOrder
  readonly backup: VolumeBackup
  readonly data: LocalEngineVolume
  readonly restic: Restic
  readonly knownRepositories: readonly KnownRepository[]
}

interface Read extends OpenRepository {
  readonly options: ReadOptions
  readonly reading: UnverifiedSnapshot
  readonly firstPassMs: number
}

interface Accepted {
  readonly volume: string
  readonly report: Partial<VolumeReport>
  readonly prune: () => Promise<void>
}

interface Capture {
  readonly reads: readonly Read[]
  /** The backup includes all writes made before this monotonic time. */
  readonly atMs: number
  readonly pausedMs: number
  /** Set if the first pass is kept although a database changed during it. */
  readonly fallback?: Pick<VolumeReport, 'torn' | 'nextPauseAtMs'>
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
  const capture = await withCommandOutput(deps, members, signal, async () => {
    await forEach(opened, ({ volume, order }) => runBefore(deps, volume, order, signal))
    const atMs = clock.monotonic()
    const set = { id, atMs: clock.now() }
    const live = await forEach(opened, each => readLive(deps, each, set))
    return readFinalPass(deps, { reads: live, atMs, pausedMs: 0 }, set.atMs, signal, onPhase)
  })
  const damage = new Map<string, string>()
  await forEach(capture.reads, async ({ volume, restic, reading }) =>
    damage.set(volume, await restic.verify(reading.snapshot)),
  )
  // An accepted snapshot expires older ones, and the data may have disappeared during the backup.
  await forEach(members, requireMember)
  return forEach(capture.reads, async ({ volume, restic, reading, backup, knownRepositories }) => {
    const { summary, prune } = await restic.accept(reading, backup, capture.fallback?.torn)
    const report = {
      ...summary,
      ...capture.fallback,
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
): Promise<OpenRepository> {
  if (!order?.backup)
    throw new StatusError('InvalidArgument', 'the backup request does not specify a repository')
  const { backup, environment, link } = order
  const data = await requireLocalVolume(deps.volumes, volume)
  // The address of a repository on another node changes with each backup.
  const cache = await acquire(link ? `${link.nodeId}/${link.volumeId}` : backup.repository)
  const restic = new Restic(deps, { repository: backup.repository, environment, cache }, signal)
  return { volume, order, backup, data, restic, knownRepositories: await restic.open(backup) }
}

async function readLive(
  deps: BackupDeps,
  opened: OpenRepository,
  set: { readonly id: string; readonly atMs: number },
): Promise<Read> {
  const { volume, data, restic } = opened
  const { path, isHostPath } = data
  await data.refresh?.()
  const tags = [`volume=${volume}`, `${SET_TAG}${set.id}`, ...historyTags(opened.order, set.atMs)]
  const siblings = !isHostPath && (await isRecordIncluded(deps, path)) ? [RECORD_DIRECTORY] : []
  if (siblings.length > 0) tags.push(SEEDED_TAG)
  if (opened.order.rootIds) tags.push(`${ROOT_IDS_TAG}${opened.order.rootIds}`)
  const options = { tags, siblings, readAll: opened.order.readAll === true }
  const sinceMs = deps.clock.monotonic()
  const reading = await restic.read(path, options)
  return { ...opened, options, reading, firstPassMs: deps.clock.monotonic() - sinceMs }
}

/**
 * Runs the final backup pass. The first pass read almost all of the data while the containers were
 * running, so they only need to be suspended while the changes are read, not while they are
 * uploaded.
 */
async function readFinalPass(
  deps: BackupDeps,
  live: Capture,
  startedAtMs: number,
  signal: AbortSignal,
  onPhase: (phase: BackupPhase) => void,
): Promise<Capture> {
  const { clock } = deps
  const stop = live.reads.flatMap(({ volume, backup }) => (backup.stop ? volume : []))
  const pause = live.reads.flatMap(({ volume, backup }) =>
    (backup.pause && !backup.stop) || pausesIfNeeded(backup) ? volume : [],
  )
  const isRequested = live.reads.some(({ backup }) => backup.pause || backup.stop)
  if (!isRequested) {
    const isTorn = async ({ backup, data }: Read): Promise<boolean> =>
      backup.before === '' && mayBeTorn(deps, data, startedAtMs)
    const torn = await forEach(live.reads, isTorn)
    if (!torn.includes(true)) return live
    const mayPause = live.reads.some(({ backup }, at) => torn[at] && pausesIfNeeded(backup))
    if (!mayPause || !(await isPauseFeasible(deps, live.reads)))
      return { ...live, fallback: { torn: true } }
  }
  const limitMs = isRequested
    ? Math.max(LAST_PASS_MS, Math.ceil(clock.monotonic() - live.atMs) * LAST_PASS_FACTOR)
    : AUTO_PAUSE_MS
  await forEach(live.reads, ({ restic }) => restic.stage())
  const reading = new AbortController()
  const either = AbortSignal.any([signal, reading.signal])
  const readAgain = async (read: Read): Promise<Read> => {
    const options = { ...read.options, after: read.reading, signal: either }
    await read.data.refresh?.()
    return { ...read, reading: await read.restic.read(read.data.path, options) }
  }
  const standstill = { pause, stop, limitMs, signal, onPhase }
  const sinceMs = clock.monotonic()
  let pass = Promise.resolve(live.reads)
  const quiesced = await whileQuiesced(deps, standstill, async () => {
    const atMs = clock.monotonic()
    pass = forEach(live.reads, readAgain, CONCURRENT_READS)
    return { atMs, reads: await pass }
  })
    .catch((error: unknown) => {
      // An internal error includes a container that is still paused.
      if (isRequested || signal.aborted || hasCode(error, 'Internal')) throw error
    })
    .finally(() => reading.abort())
  if (!quiesced) {
    const capture = afterFailedPause(deps, live, Math.ceil(clock.monotonic() - sinceMs))
    // The cancelled pass must release the repository before the first one is verified.
    await Promise.allSettled([pass])
    return capture
  }
  const { result, pausedMs } = quiesced
  const reads = await forEach(result.reads, async read => ({
    ...read,
    reading: await read.restic.upload(read.reading),
  }))
  return { ...result, reads, pausedMs }
}

async function isPauseFeasible(deps: BackupDeps, reads: readonly Read[]): Promise<boolean> {
  if (reads.some(({ backup }) => deps.clock.now() < (backup.nextPauseAtMs ?? 0))) return false
  const times = await forEach(reads, read =>
    rereadMs(deps, read.data, read.reading, read.firstPassMs),
  )
  return times.every(ms => ms <= AUTO_PAUSE_MS)
}

function afterFailedPause({ clock }: BackupDeps, live: Capture, pausedMs: number): Capture {
  const everyMs = live.reads[0]?.backup.everyMs ?? 0
  const nextPauseAtMs = clock.now() + Math.max(PAUSE_RETRY_MS, PAUSE_RETRY_INTERVALS * everyMs)
  return { ...live, pausedMs, fallback: { torn: true, nextPauseAtMs } }
}

/**
 * Runs a step for each volume. If the set has several volumes, errors are prefixed with the
 * volume's name.
 */
async function forEach<Member extends { readonly volume: string }, Result>(
  members: readonly Member[],
  step: (member: Member) => Promise<Result>,
  concurrency = 1,
): Promise<readonly Result[]> {
  const named = (member: Member): Promise<Result> =>
    step(member).catch((cause: unknown) => {
      if (members.length === 1) throw cause
      const { code, message } = toStatusError(cause)
      throw new StatusError(code, `volume ${member.volume}: ${message}`, { cause })
    })
  const results: Result[] = []
  for (let first = 0; first < members.length; first += concurrency)
    results.push(...(await allFinished(members.slice(first, first + concurrency).map(named))))
  return results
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
    const rootIds = tagValue(tags, ROOT_IDS_TAG)
    return {
      id,
      atMs: Date.parse(time),
      setId: tagValue(tags, SET_TAG) ?? '',
      ...(dataId !== '' && { dataId }),
      ...(isOfOtherCluster(tags, deps.clusterId) && { ofOtherCluster: true }),
      ...(tags.includes(TORN_TAG) && { torn: true }),
      ...(rootIds && { rootIds }),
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
