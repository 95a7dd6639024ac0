import type { KnownRepository, RestoreSpace } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { parseRestoredRepository } from '../../../services/backup/lineage.ts'
import type { RetentionScope, RetentionSettings } from '../../../services/backup/retention.ts'
import type { ResticCache } from './cache.ts'
import { evictSnapshots } from './files.ts'
import { DATA_TAG, expiredSnapshots, snapshotsOfData } from './history.ts'
import { Inventory } from './inventory.ts'
import { runLocking } from './locks.ts'
import { markedRestoreIds, writeMarker } from './markers.ts'
import { openRepository, type RepositoryHistory, repositoryId } from './open.ts'
import {
  LIST_MS,
  type ResticDeps,
  type ResticLocation,
  ResticProcess,
  type RunOptions,
} from './process.ts'
import {
  flush,
  type ReadOptions,
  type ResticBackupSummary,
  readDirectory,
  type UnverifiedSnapshot,
} from './read.ts'
import { restoreSnapshot } from './restore.ts'
import {
  FLUSHED_TAG,
  isOfOtherCluster,
  isVerified,
  parseSnapshots,
  type ResticSnapshot,
  SOLID_TAG,
  tagValue,
  TORN_TAG,
  UNVERIFIED_TAG,
} from './snapshots.ts'
import { StagingRepository } from './staging.ts'
import { verifySnapshot } from './verify.ts'

/**
 * A backup normally waits until it has finished before removing the snapshots that failed backups
 * left behind. If at least this many have accumulated, it removes them before starting.
 */
const MAX_UNVERIFIED = 4

export interface Retention extends RetentionSettings {
  /**
   * The latest successful backup recorded in the cluster store. It is retained until a newer backup
   * is recorded.
   */
  readonly snapshot: string
}

/**
 * A restic repository. A backup consists of open(), one or two calls to read(), and commit(). Until
 * commit(), its snapshots are unverified, and are ignored by listing, restore and retention. All
 * methods throw a StatusError that reports the cause of a failure.
 */
export class Restic {
  readonly #restic: ResticProcess
  #staging: StagingRepository | undefined

  /**
   * @param signal stops restic, which releases its lock; pending calls then reject with Cancelled
   */
  constructor(deps: ResticDeps, location: ResticLocation, signal: AbortSignal) {
    this.#restic = new ResticProcess(deps, location, signal)
  }

  /**
   * Creates the repository if it does not exist and no earlier backup has used it.
   * @returns the new value of `knownRepositories`
   */
  async open(
    memory: RepositoryHistory = { knownRepositories: [], newRepository: false },
  ): Promise<readonly KnownRepository[]> {
    const restored = parseRestoredRepository(this.#restic.repository)
    if (!restored) return openRepository(this.#restic, memory)
    // Before a restored cluster's first backup, only the original reveals an unmounted share.
    const original = this.#restic.sibling(restored.original)
    const knownRepositories = await openRepository(original, memory)
    const known = await openRepository(this.#restic, { ...memory, knownRepositories })
    if (!markedRestoreIds(await this.#snapshots({}, original)).includes(restored.restoreId))
      await writeMarker(original, restored.restoreId)
    return known
  }

  /** Backs up a directory to a new snapshot that has not been verified yet. */
  async read(directory: string, options: ReadOptions): Promise<UnverifiedSnapshot> {
    const { after } = options
    const parent = after ? { id: after.snapshot, tags: after.tags } : await this.#parent()
    const pass = (restic: ResticProcess): Promise<UnverifiedSnapshot> =>
      readDirectory(restic, directory, parent, options)
    const staged = await this.#staging?.write(pass)
    if (staged) return { ...staged, staged: staged.snapshot }
    this.#staging = undefined
    return pass(this.#restic)
  }

  /** Flushes a directory, and returns an inventory of it that has yet to be taken. */
  async inventory(
    cache: ResticCache,
    directory: string,
    { siblings = [] }: ReadOptions,
  ): Promise<Inventory> {
    const flushed = await flush(this.#restic, directory, {})
    return new Inventory(this.#restic, cache, { directory, siblings, flushed })
  }

  /** Makes later calls to read() write to the node's disk if possible. upload() must follow. */
  async stage(): Promise<void> {
    const { cache } = this.#restic
    // An inventory of the first pass would be taken for one of the final pass.
    await cache?.deps.fs.remove(cache.inventory)
    this.#staging = cache && (await new StagingRepository(this.#restic, cache).create())
  }

  /** Returns the snapshot as it is stored in the destination. */
  async upload(reading: UnverifiedSnapshot): Promise<UnverifiedSnapshot> {
    const { staged } = reading
    if (staged === undefined) return reading
    await this.#staging?.upload(staged)
    const copied = (await this.#snapshots()).find(({ original }) => original?.startsWith(staged))
    if (copied) return { ...reading, snapshot: copied.id }
    throw new StatusError('Internal', 'restic did not upload the snapshot')
  }

  /** Verifies a snapshot, marks it as verified, and applies the retention policy. */
  async commit(reading: UnverifiedSnapshot, retention: Retention): Promise<ResticBackupSummary> {
    await this.verify(reading.snapshot)
    const { summary, prune } = await this.accept(reading, retention)
    await prune()
    return summary
  }

  /** Marks a snapshot as verified. The returned `prune` applies the retention policy. */
  async accept(
    reading: UnverifiedSnapshot,
    { keep, retention = null, snapshot: previous }: Retention,
    isTorn = false,
  ): Promise<{ readonly summary: ResticBackupSummary; readonly prune: () => Promise<void> }> {
    const { snapshot, all } = await this.#mark(reading, isTorn)
    const dataId = tagValue(reading.tags, DATA_TAG)
    return {
      summary: { snapshot, totalBytes: reading.totalBytes, addedBytes: reading.addedBytes },
      prune: () => this.#retain(all, { keep, retention, dataId }, [snapshot, previous]),
    }
  }

  /** @returns a description of any damage to other snapshots (see verify.ts) */
  verify(snapshot: string): Promise<string> {
    return verifySnapshot(this.#restic, snapshot)
  }

  /**
   * Deletes unverified snapshots, expired snapshots and unused data.
   * @param pinned snapshots that are never deleted
   */
  async retain(scope: RetentionScope, pinned: readonly string[]): Promise<void> {
    await this.#retain(await this.#snapshots(), scope, pinned)
  }

  /**
   * Lists the verified backups, oldest first. Does not need write access. A listing is urgent,
   * because a user or a restore is waiting for it.
   */
  async list(): Promise<readonly ResticSnapshot[]> {
    return (await this.listWithMarkers()).snapshots
  }

  /** Like list(), but also returns the restored clusters that have left a marker. */
  async listWithMarkers(): Promise<{
    readonly snapshots: readonly ResticSnapshot[]
    readonly restoreIds: readonly string[]
  }> {
    // Check that the repository exists first. This fails faster than the listing, which can be slow
    // for a large repository.
    if ((await repositoryId(this.#restic, { isUrgent: true })) === undefined)
      throw new StatusError('NotFound', `there is no backup repository at ${this.#restic.name}`)
    const all = await this.#snapshots({ isUrgent: true })
    return { snapshots: all.filter(isVerified), restoreIds: markedRestoreIds(all) }
  }

  /**
   * Finds a verified backup by ID or ID prefix. "" and "latest" select the newest backup.
   * @param dataId restricts the newest backup to this data
   * @throws StatusError NotFound if the repository has no such backup
   */
  async find(snapshot: string, dataId?: string): Promise<ResticSnapshot> {
    const isLatest = snapshot === '' || snapshot === 'latest'
    const all = await this.list()
    const eligible = isLatest && dataId ? snapshotsOfData(all, dataId) : all
    const matching = eligible.filter(({ id }) => isLatest || id.startsWith(snapshot))
    const found = matching.at(-1)
    if (!found)
      throw new StatusError('NotFound', `${this.#restic.name} has no backup ${snapshot}`.trim())
    if (!isLatest && matching.length > 1)
      throw new StatusError(
        'InvalidArgument',
        `multiple backup IDs start with ${snapshot}; specify a longer prefix`,
      )
    return found
  }

  /**
   * Restores a snapshot's files, as well as the attributes of the directory itself. Does not need
   * write access to the repository.
   */
  restore(snapshot: ResticSnapshot, directory: string, { noLock = false } = {}): Promise<void> {
    return restoreSnapshot(this.#restic, snapshot, directory, noLock)
  }

  /** Returns the size of a snapshot's files. Sparse files may take less space than that. */
  async restoreSize({ id, tags }: ResticSnapshot): Promise<Pick<RestoreSpace, 'bytes' | 'sparse'>> {
    const args = ['stats', '--json', '--no-lock', '--mode', 'restore-size', id]
    const stats = JSON.parse(await this.#restic.run(args, { isUrgent: true })) as {
      total_size: number
    }
    return { bytes: stats.total_size, sparse: !tags.includes(SOLID_TAG) }
  }

  /** Streams one file of a snapshot. Does not need write access. */
  async dumpFile(snapshot: string, name: string, onOutput: (chunk: Buffer) => void): Promise<void> {
    await this.#restic.run(['dump', '--no-lock', snapshot, `/${name}`], { onOutput })
  }

  /**
   * Reads one file of a snapshot into memory. Does not need write access.
   * @throws StatusError ResourceExhausted if the file is larger than `maxBytes`
   */
  async readFile(snapshot: string, name: string, maxBytes: number): Promise<Buffer> {
    const chunks: Buffer[] = []
    let bytes = 0
    const onOutput = (chunk: Buffer): void => {
      bytes += chunk.length
      if (bytes <= maxBytes) chunks.push(chunk)
    }
    await this.dumpFile(snapshot, name, onOutput)
    if (bytes <= maxBytes) return Buffer.concat(chunks)
    throw new StatusError(
      'ResourceExhausted',
      `${name} is larger than ${maxBytes} bytes; extract it with restic dump`,
    )
  }

  /**
   * Selects the parent snapshot. Snapshots created by earlier releases are never used, because they
   * may have stale content.
   */
  async #parent(): Promise<ResticSnapshot | undefined> {
    const all = await this.#snapshots()
    await evictSnapshots(this.#restic, new Set(all.map(({ id }) => id)))
    const parent = this.#own(all).findLast(({ tags }) => tagValue(tags, FLUSHED_TAG) !== undefined)
    if (this.#own(all).filter(each => !isVerified(each)).length >= MAX_UNVERIFIED)
      await this.#retain(all, { keep: 0 }, [parent?.id ?? ''])
    return parent
  }

  async #mark(
    { snapshot: id, staged: original = id }: UnverifiedSnapshot,
    isTorn: boolean,
  ): Promise<{ snapshot: string; all: readonly ResticSnapshot[] }> {
    const tag = ['tag', '--remove', UNVERIFIED_TAG, ...(isTorn ? ['--add', TORN_TAG] : []), id]
    // The listing must read the new snapshot from the destination.
    const { stderr } = await runLocking(this.#restic, tag, { skipsCache: true })
    // restic's exit code does not indicate whether the new snapshot was saved.
    const all = await this.#snapshots()
    const marked = all.find(
      each => isVerified(each) && each.original?.startsWith(original) === true,
    )
    if (marked) return { snapshot: marked.id, all }
    throw explained('failed to mark the backup as verified', this.#restic.failure(stderr))
  }

  async #retain(
    all: readonly ResticSnapshot[],
    scope: RetentionScope,
    pinned: readonly string[],
  ): Promise<void> {
    // Limit the number of snapshots to stay within the maximum command line length. The next backup
    // removes the rest.
    const expired = expiredSnapshots(this.#own(all), scope, pinned).slice(0, 1_000)
    if (expired.length === 0) return
    const forget = ['forget', '--prune', ...expired.map(({ id }) => id)]
    const { code, stderr } = await runLocking(this.#restic, forget)
    // An append-only repository rejects deletions. That is an error only if the retention policy
    // requires deleting verified backups.
    if (code !== 0 && expired.some(isVerified))
      throw explained('failed to remove old backups', this.#restic.failure(stderr))
  }

  #own(all: readonly ResticSnapshot[]): readonly ResticSnapshot[] {
    return all.filter(({ tags }) => !isOfOtherCluster(tags, this.#restic.clusterId))
  }

  async #snapshots(
    options: RunOptions = {},
    restic = this.#restic,
  ): Promise<readonly ResticSnapshot[]> {
    const args = ['snapshots', '--json', '--no-lock']
    return parseSnapshots(await restic.run(args, { ...options, limitMs: LIST_MS }))
  }
}

function explained(what: string, cause: StatusError): StatusError {
  return cause.withMessage(`${what}: ${cause.message}`)
}
