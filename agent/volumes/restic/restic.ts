import type { KnownRepository } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { runLocking } from './locks.ts'
import { type RepositoryHistory, openRepository, repositoryId } from './open.ts'
import { LIST_MS, type ResticDeps, type ResticLocation, ResticProcess } from './process.ts'
import {
  type ResticBackupSummary,
  type ReadOptions,
  type UnverifiedSnapshot,
  readDirectory,
} from './read.ts'
import { restoreSnapshot } from './restore.ts'
import {
  FLUSHED_TAG,
  type ResticSnapshot,
  UNVERIFIED_TAG,
  expiredSnapshots,
  isVerified,
  parseSnapshots,
  tagValue,
} from './snapshots.ts'

/**
 * A backup normally waits until it has finished before removing the snapshots that failed backups
 * left behind. If at least this many have accumulated, it removes them before starting.
 */
const MAX_UNVERIFIED = 4

export interface Retention {
  /** Number of verified backups to retain, or 0 to retain all. */
  readonly keep: number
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
  open(
    memory: RepositoryHistory = { knownRepositories: [], newRepository: false },
  ): Promise<readonly KnownRepository[]> {
    return openRepository(this.#restic, memory)
  }

  /** Backs up a directory to a new snapshot that has not been verified yet. */
  async read(directory: string, options: ReadOptions): Promise<UnverifiedSnapshot> {
    const { after } = options
    const parent = after ? { id: after.snapshot, tags: after.tags } : await this.#parent()
    return readDirectory(this.#restic, directory, parent, options)
  }

  /** Verifies a snapshot, marks it as verified, and applies the retention policy. */
  async commit(reading: UnverifiedSnapshot, retention: Retention): Promise<ResticBackupSummary> {
    await this.verify(reading.snapshot)
    return this.accept(reading, retention)
  }

  /** Performs the steps of commit() that follow verification of the snapshot. */
  async accept(
    reading: UnverifiedSnapshot,
    { keep, snapshot: previous }: Retention,
  ): Promise<ResticBackupSummary> {
    const { snapshot, all } = await this.#mark(reading.snapshot)
    await this.#retain(all, keep, [snapshot, previous])
    return { snapshot, totalBytes: reading.totalBytes, addedBytes: reading.addedBytes }
  }

  /** Reads a whole snapshot; restic checks the hash of every blob. */
  async verify(snapshot: string): Promise<void> {
    const dump = ['dump', '--no-lock', snapshot, '/']
    const { code, stderr } = await this.#restic.attempt(dump, { discardsOutput: true })
    if (code !== 0) throw explained('failed to verify the backup', this.#restic.failure(stderr))
  }

  /** @returns the snapshot's new ID, since changing a snapshot's tags changes its ID */
  async markVerified(snapshot: string): Promise<string> {
    return (await this.#mark(snapshot)).snapshot
  }

  /**
   * Deletes unverified snapshots and unused data, and keeps only the newest `keep` verified
   * snapshots.
   * @param pinned snapshots that are never deleted
   */
  async retain(keep: number, pinned: readonly string[]): Promise<void> {
    await this.#retain(await this.#snapshots(), keep, pinned)
  }

  /** Lists the verified backups, oldest first. Does not need write access. */
  async list(): Promise<readonly ResticSnapshot[]> {
    // Check that the repository exists first. This fails faster than the listing, which can be slow
    // for a large repository.
    if ((await repositoryId(this.#restic)) === undefined)
      throw new StatusError('NotFound', `there is no backup repository at ${this.#restic.name}`)
    return (await this.#snapshots()).filter(isVerified)
  }

  /**
   * Finds a verified backup by ID or ID prefix. "" and "latest" select the newest backup.
   * @throws StatusError NotFound if the repository has no such backup
   */
  async find(snapshot: string): Promise<ResticSnapshot> {
    const isLatest = snapshot === '' || snapshot === 'latest'
    const matching = (await this.list()).filter(({ id }) => isLatest || id.startsWith(snapshot))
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
  restore(snapshot: ResticSnapshot, directory: string): Promise<void> {
    return restoreSnapshot(this.#restic, snapshot, directory)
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
    const parent = all.findLast(({ tags }) => tagValue(tags, FLUSHED_TAG) !== undefined)
    if (all.filter(each => !isVerified(each)).length >= MAX_UNVERIFIED)
      await this.#retain(all, 0, [parent?.id ?? ''])
    return parent
  }

  async #mark(id: string): Promise<{ snapshot: string; all: readonly ResticSnapshot[] }> {
    const tag = ['tag', '--remove', UNVERIFIED_TAG, id]
    const { stderr } = await runLocking(this.#restic, tag)
    // restic's exit code does not indicate whether the new snapshot was saved.
    const all = await this.#snapshots()
    const marked = all.find(each => isVerified(each) && each.original?.startsWith(id) === true)
    if (marked) return { snapshot: marked.id, all }
    throw explained('failed to mark the backup as verified', this.#restic.failure(stderr))
  }

  async #retain(
    all: readonly ResticSnapshot[],
    keep: number,
    pinned: readonly string[],
  ): Promise<void> {
    // Limit the number of snapshots to stay within the maximum command line length. The next backup
    // removes the rest.
    const expired = expiredSnapshots(all, keep, pinned).slice(0, 1_000)
    if (expired.length === 0) return
    const forget = ['forget', '--prune', ...expired.map(({ id }) => id)]
    const { code, stderr } = await runLocking(this.#restic, forget)
    // An append-only repository rejects deletions. That is an error only if the retention policy
    // requires deleting verified backups.
    if (code !== 0 && expired.some(isVerified))
      throw explained('failed to remove old backups', this.#restic.failure(stderr))
  }

  async #snapshots(): Promise<readonly ResticSnapshot[]> {
    const args = ['snapshots', '--json', '--no-lock']
    return parseSnapshots(await this.#restic.run(args, { limitMs: LIST_MS }))
  }
}

function explained(what: string, cause: StatusError): StatusError {
  return cause.withMessage(`${what}: ${cause.message}`)
}
