import type { FetchVolume, OfferVolume, VolumeOffer } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import type { PinDirectory } from '../../runtime/pinned-file.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { atLowPriority } from '../tools/priority.ts'
import { runTool, QUICK_MS, LONG_MS } from '../tools/run-tool.ts'
import { requireLocalVolume, requireUnused } from './engine-volumes.ts'
import { isSpaceShort, removeOutdatedLinks } from './in-place.ts'
import type { VolumeLinks } from './links.ts'
import { keepListing, serveListing, suspectChanged, suspectFiles } from './move-listing.ts'
import { fetchByRsync, listChanged, moduleConfig, serveRsync } from './rsync.ts'
import { listMovedFiles } from './seed/moved-files.ts'
import { hasRecord, recordPath } from './seed/record.ts'
import { fillWithinReserve, type SpaceDeps } from './space.ts'
import type { VolumeFileDeps } from './swap/files.ts'
import { COARSE_TICK_S, cutoffsOf, TIMESTAMP_FUNCTIONS } from './timestamps.ts'
import { Workspace } from './workspace.ts'

/** Flushes the path $1, and prints a line if that cannot settle its files. */
const FLUSH = `${TIMESTAMP_FUNCTIONS}
flush "$1" && if is_in_memory "$1"; then echo memory; fi`

export interface TransferDeps extends VolumeFileDeps {
  readonly clock: Clock
  readonly fs: Fs
  readonly links: VolumeLinks
  readonly pinDirectory: PinDirectory
  /** Directory for files needed during a transfer. */
  readonly runDir: string
}

/**
 * Serves a local volume read-only to one other node.
 * @throws StatusError FailedPrecondition if the data is not in the engine's data directory, or if
 * the volume is in use during the final copy
 */
export async function offerVolume(
  deps: TransferDeps,
  name: string,
  { toNodeId, last }: OfferVolume,
): Promise<{ readonly offer: VolumeOffer; close(): Promise<void> }> {
  const { fs, links, volumes } = deps
  // Skip the check for the final copy, because earlier copies have already confirmed that rsync is
  // installed.
  if (!last) await requireRsync(deps)
  const [volume] = await Promise.all([
    requireLocalVolume(volumes, name),
    last ? requireUnused(volumes, name) : undefined,
  ])
  // The final copy skips the flush: no later copy will compare timestamps, and flushing a busy
  // disk would prolong the downtime.
  const unsettledSinceMs = last ? undefined : await flush(deps, volume.original ?? volume.path)
  await volume.refresh?.()
  const totalBytes = last ? 0 : await sizeOf(deps, volume.path)
  const solid = !last && (await hasNoSparseFiles(deps, volume.path))
  const seeded = !volume.isHostPath && (await hasRecord(deps, volume.path))
  const file = `${deps.runDir}/volumes/${name}.conf`
  await fs.write(file, moduleConfig(volume.path))
  const open = await links.offer(toNodeId, connection => serveRsync(file, connection, !last))
  const listing = await links.offer(toNodeId, connection =>
    serveListing(volume.path, connection, unsettledSinceMs),
  )
  const { address, token } = open
  const listingToken = listing.token
  const { labels, options } = volume
  return {
    offer: { address, token, listingToken, totalBytes, labels, options, solid, seeded },
    async close() {
      open.close()
      listing.close()
      await fs.remove(file)
    },
  }
}

/** @returns the time after which a file is unsettled, or 0 if all files are */
async function flush({ clock, commands }: TransferDeps, path: string): Promise<number> {
  const { writtenS } = cutoffsOf(clock.now() / 1_000, COARSE_TICK_S)
  const isInMemory = (await runTool(commands, LONG_MS, shellCommand(FLUSH, path))) !== ''
  return isInMemory ? 0 : Math.floor(writtenS * 1_000)
}

/**
 * Flushes only the files and directories under $1 that changed since $2, not the whole disk. Rust's
 * `sync` rejects names that are not UTF-8. The whole file system is flushed in that case.
 */
const SYNC_NEW = `find "$1" "(" -type f -o -type d ")" -newerct "@$2" -print0 | xargs -0 -r sync ||
  { [ -n "$(find "$1" -newerct "@$2" -path '*[! -~]*' -print -quit)" ] && sync -f "$1"; }`

const seconds = (ms: number): string => (ms / 1_000).toFixed(3)

/**
 * Copies the changes from a volume that another node is serving.
 * @throws StatusError if the copy fails
 */
export async function fetchVolume(
  deps: TransferDeps & SpaceDeps,
  order: { readonly volume: string; readonly moveId: string; readonly fetch: FetchVolume },
  signal: AbortSignal,
  onProgress: (bytes: number) => void,
): Promise<void> {
  const { fromNodeId, last, fromDirectory } = order.fetch
  const offer = requireOffer(order.fetch)
  if (!last) await requireRsync(deps)
  const beganMs = deps.clock.now() - COARSE_TICK_S * 1_000
  const workspace = new Workspace(deps, order.volume, order.moveId)
  const path = await workspace.prepare(offer)
  const { address, listingToken } = offer
  const connect = (token: string) => deps.links.connect({ address, token }, fromNodeId)
  await fillWithinReserve(deps, { path, totalBytes: offer.totalBytes }, signal, async signal => {
    const isInPlace = await isSpaceShort(deps, path)
    const pass = { path, isInUse: !last, hasHoles: !offer.solid, isInPlace, signal, onProgress }
    if (listingToken) await suspectChanged(deps, pass, path, await connect(listingToken))
    else await suspectFiles(deps, pass, path)
    if (isInPlace)
      await removeOutdatedLinks(deps.commands, path, async () =>
        listChanged(await connect(offer.token), pass),
      )
    await fetchByRsync(await connect(offer.token), pass)
  })
  await fetchSeedRecord(deps, order.fetch, path, signal)
  // Flush everything to disk now, while the tasks are still running, so that the final copy only
  // has to flush recent changes.
  if (!last) {
    await runTool(deps.commands, LONG_MS, ['sync', '-f', path])
    if (listingToken) await keepListing(deps, { isInUse: true, signal }, path)
    await workspace.reserve(offer)
  } else {
    const isListed = fromDirectory && (await listMovedFiles(deps.pinDirectory, path))
    for (const each of offer.seeded || isListed ? [path, recordPath(path)] : [path])
      await runTool(deps.commands, LONG_MS, shellCommand(SYNC_NEW, each, seconds(beganMs)))
    await workspace.putInPlace(offer)
  }
}

export function requireOffer({ offer }: FetchVolume): VolumeOffer {
  if (offer) return offer
  throw new StatusError(
    'InvalidArgument',
    'the fetch request does not specify a source volume offer',
  )
}

/** Copies the seed record for the data at `path`, if the source has one. */
export async function fetchSeedRecord(
  { links }: TransferDeps,
  { offer, fromNodeId }: FetchVolume,
  path: string,
  signal: AbortSignal,
): Promise<void> {
  if (!offer?.seeded) return
  const record = { path: recordPath(path), isInUse: false, hasHoles: false, signal }
  const connection = await links.connect(offer, fromNodeId)
  await fetchByRsync(connection, { ...record, module: 'seed', onProgress: () => undefined })
}

export async function requireRsync({ commands }: TransferDeps): Promise<void> {
  await runTool(commands, QUICK_MS, ['rsync', '--version']).catch((cause: unknown) => {
    const message =
      'rsync is required to copy volumes but was not found on this node; install the rsync package'
    throw new StatusError('FailedPrecondition', message, { cause })
  })
}

/** Prints a line if any file under $1 is sparse. */
const FIND_HOLES = String.raw`find "$1" -type f -printf '%b %s\n' | awk '$1 * 512 < $2 { print "holes"; exit }'`

async function hasNoSparseFiles({ commands }: TransferDeps, path: string): Promise<boolean> {
  const argv = atLowPriority(shellCommand(FIND_HOLES, path))
  const { code, stdout } = await commands.run(argv, undefined, LONG_MS)
  return code === 0 && stdout === ''
}

async function sizeOf({ commands }: TransferDeps, path: string): Promise<number> {
  // Files may vanish while they are counted; an approximate size is enough.
  const { stdout } = await commands.run(
    atLowPriority(['du', '-s', '-B1', path]),
    undefined,
    LONG_MS,
  )
  return Number.parseInt(stdout, 10) || 0
}
