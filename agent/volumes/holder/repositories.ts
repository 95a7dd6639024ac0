// The backup repositories that this node stores for other nodes' volumes, in one directory per
// volume ID.
import { Readable } from 'node:stream'
import { runTool, QUICK_MS } from '../../tools/run-tool.ts'
import { LatestWork } from '../latest-work.ts'
import type { ServeRepository, SweepRepositories, VolumeReport } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import { UNUSED_BACKUP_DAYS } from '../../../services/backup/holders.ts'
import type { VolumeLinks } from '../links.ts'
import type { ResticCacheDeps } from '../restic/cache.ts'
import { newRepository } from '../restic/new-repository.ts'
import { ResticProcess } from '../restic/process.ts'
import { DamagedCopies } from './damaged.ts'
import { LINK_FILES } from './salvage.ts'
import { isIntact } from './scrub.ts'
import { RestServer, UPLOADS_DIRECTORY } from './rest-server.ts'

const LINK_MS = 600_000
const VOLUME_ID = /^[\w-]{1,64}$/
const SCRATCH_PREFIX = '.scratch-'
/**
 * This file contains the time at which a cleanup sweep first found that the repository was no
 * longer needed.
 */
const UNUSED_FILE = 'unused-since'
/**
 * Fraction of the disk that backups must leave free. The reserved space is capped at
 * RESERVE_MAX_BYTES.
 */
const RESERVE_SHARE = 0.1
const RESERVE_MAX_BYTES = 5 * 2 ** 30

/** Returns the space that backups and copies of data must leave free on a disk of this size. */
export function reserveOf(totalBytes: number): number {
  return Math.min(totalBytes * RESERVE_SHARE, RESERVE_MAX_BYTES)
}

export interface HolderDeps extends ResticCacheDeps {
  readonly links: VolumeLinks
  /** The directory that contains the repositories. */
  readonly heldDir: string
}

/** @throws StatusError InvalidArgument if the ID is not a safe directory name */
export function heldPath({ heldDir }: Pick<HolderDeps, 'heldDir'>, volumeId: string): string {
  if (VOLUME_ID.test(volumeId)) return `${heldDir}/${volumeId}`
  throw new StatusError('InvalidArgument', 'the request does not contain a valid volume ID')
}

export class Repositories {
  readonly #deps: HolderDeps
  /**
   * The operation that is currently writing to each repository, by volume ID. A repository has only
   * one writer at a time.
   */
  readonly #writers = new LatestWork()
  /** Names of the temporary directories that are in use. */
  readonly #scratch = new Set<string>()
  readonly #damaged: DamagedCopies

  constructor(deps: HolderDeps) {
    this.#deps = deps
    this.#damaged = new DamagedCopies(deps)
  }

  /**
   * Serves a repository to one node until `signal` aborts. A new writer cancels the previous
   * writer, and any damage is repaired before it starts.
   * @throws StatusError ResourceExhausted if the disk is too full, FailedPrecondition if restic is
   * not installed, NotFound if there is no repository to read, Aborted if another writer takes over
   */
  async serve(
    order: ServeRepository,
    signal: AbortSignal,
    onOpen: (report: Partial<VolumeReport>) => void,
  ): Promise<void> {
    const { fs } = this.#deps
    const directory = heldPath(this.#deps, order.volumeId)
    if (!order.write)
      return this.read(order.volumeId, view => this.#listen(order, view, signal, onOpen))
    await this.#asWriter(order.volumeId, async replaced => {
      await this.#requireRestic()
      await this.#requireSpace(0)
      // Remove all locks. There is no other writer at this point, but restic cannot detect that
      // another host's locks are stale.
      for (const name of ['locks', UPLOADS_DIRECTORY, UNUSED_FILE])
        await fs.remove(`${directory}/${name}`)
      const either = AbortSignal.any([signal, replaced])
      await this.#scrub(order.volumeId, order.checkAll === true, either)
      if (!(await this.#exists(directory))) await this.#create(directory)
      await this.#listen(order, directory, either, onOpen)
      if (!signal.aborted)
        throw new StatusError('Aborted', 'a newer request is now writing to the repository')
    })
  }

  /**
   * Calls `use` with a hard-linked copy of a repository, which later backups do not modify. Without
   * the copy, a prune would make a long transfer fail.
   * @throws StatusError NotFound if the repository does not exist, Aborted if it is currently being
   * pruned
   */
  async read<T>(volumeId: string, use: (directory: string) => Promise<T>): Promise<T> {
    const { commands } = this.#deps
    const directory = heldPath(this.#deps, volumeId)
    if (!(await this.#exists(directory)))
      throw new StatusError('NotFound', 'the node no longer has the backups of this volume')
    return this.#withScratch(async view => {
      const argv = shellCommand(LINK_FILES, directory, view)
      await runTool(commands, LINK_MS, argv).catch((cause: unknown) => {
        throw new StatusError('Aborted', `cannot read the backups: ${messageOf(cause)}`, { cause })
      })
      return use(view)
    })
  }

  /**
   * Removes repositories that have been replaced or have been unused for the grace period, and
   * checks the needed ones for damage.
   */
  async sweep(
    { needed, replaced, suspected }: SweepRepositories,
    signal: AbortSignal,
  ): Promise<Partial<VolumeReport>> {
    const { fs, log, heldDir } = this.#deps
    const volumeIds: string[] = []
    const expired: string[] = []
    const names = await fs.list(heldDir)
    // Remove scratch directories that were left behind when an agent was killed.
    for (const name of names.filter(each => each.startsWith(SCRATCH_PREFIX)))
      if (!this.#scratch.has(name)) await fs.remove(`${heldDir}/${name}`)
    for (const id of names.filter(name => VOLUME_ID.test(name))) {
      const directory = heldPath(this.#deps, id)
      if (needed.includes(id)) await fs.remove(`${directory}/${UNUSED_FILE}`)
      const isDue = !needed.includes(id) && (replaced.includes(id) || (await this.#hasExpired(id)))
      if (!isDue || this.#writers.has(id)) {
        volumeIds.push(id)
        continue
      }
      await this.#asWriter(id, () => this.#remove(directory))
      if (!replaced.includes(id)) expired.push(id)
    }
    for (const id of volumeIds.filter(each => needed.includes(each))) {
      if (this.#writers.has(id)) continue
      await this.#asWriter(id, async preempted => {
        const either = AbortSignal.any([signal, preempted])
        await this.#scrub(id, suspected.includes(id), either).catch((error: unknown) => {
          if (!either.aborted)
            log.warn('failed to check backups', { volume: id, error: messageOf(error) })
        })
      })
    }
    await this.#damaged.removeExpired()
    return { held: { volumeIds, expired }, repairs: await this.#damaged.reports() }
  }

  /** Repairs the repository if it is damaged. The caller must be its writer. */
  async #scrub(volumeId: string, readsAll: boolean, signal: AbortSignal): Promise<void> {
    const { fs } = this.#deps
    const repository = heldPath(this.#deps, volumeId)
    if (!(await fs.list(repository)).some(name => name === 'config' || name === 'data')) return
    const restic = new ResticProcess(this.#deps, { repository, environment: {} }, signal)
    const isGood = await isIntact(fs, restic, readsAll)
    await this.#withScratch(scratch =>
      isGood
        ? this.#damaged.retryLost(restic, volumeId, scratch)
        : this.#damaged.setAside(restic, volumeId, scratch),
    )
  }

  async #create(directory: string): Promise<void> {
    const { fs, largeFiles, random } = this.#deps
    await fs.remove(directory)
    const temporary = `${directory}/${UPLOADS_DIRECTORY}/new`
    for (const [name, content] of newRepository(random).files)
      await largeFiles.write(`${directory}/${name}`, temporary, Readable.from([content]))
  }

  /**
   * Renames the directory before deleting it, so that an interrupted removal does not leave a
   * partial repository.
   */
  async #remove(directory: string): Promise<void> {
    await this.#withScratch(trash =>
      runTool(this.#deps.commands, QUICK_MS, ['mv', '-T', directory, trash]),
    )
  }

  /** Calls `use` with a unique temporary path, and deletes anything at that path afterwards. */
  async #withScratch<T>(use: (path: string) => Promise<T>): Promise<T> {
    const { fs, random, heldDir } = this.#deps
    const name = `${SCRATCH_PREFIX}${newId(random)}`
    this.#scratch.add(name)
    try {
      return await use(`${heldDir}/${name}`)
    } finally {
      await fs.remove(`${heldDir}/${name}`).finally(() => this.#scratch.delete(name))
    }
  }

  async #exists(directory: string): Promise<boolean> {
    return (await this.#deps.largeFiles.size(`${directory}/config`)) !== undefined
  }

  async #hasExpired(volumeId: string): Promise<boolean> {
    const { fs, clock } = this.#deps
    const path = `${heldPath(this.#deps, volumeId)}/${UNUSED_FILE}`
    const stored = await fs.read(path)
    if (!stored) await fs.write(path, String(clock.now()))
    const sinceMs = stored ? Number(decodeUtf8(stored)) : Infinity
    return clock.now() - sinceMs >= UNUSED_BACKUP_DAYS * 24 * 3_600_000
  }

  #asWriter(id: string, work: (replaced: AbortSignal) => Promise<void>): Promise<void> {
    const abort = new AbortController()
    return this.#writers.run([id], abort, () => work(abort.signal))
  }

  async #listen(
    { volumeId, toNodeId, write }: ServeRepository,
    directory: string,
    signal: AbortSignal,
    onOpen: (report: Partial<VolumeReport>) => void,
  ): Promise<void> {
    const { fs, largeFiles, links } = this.#deps
    const ended = Promise.withResolvers<StatusError | undefined>()
    const server = new RestServer({
      fs,
      largeFiles,
      directory,
      isWritable: write,
      password: (): string => offer.token,
      requireSpace: bytes => this.#requireSpace(bytes),
      onFailure: ended.resolve,
    })
    const repairs = write ? await this.#damaged.reports(volumeId) : []
    const offer = await links.offer(toNodeId, connection => server.accept(connection))
    signal.addEventListener('abort', () => ended.resolve(undefined), { once: true })
    const link = { nodeId: links.nodeId, volumeId, address: offer.address, token: offer.token }
    if (!signal.aborted) onOpen({ link, repairs })
    const failure = signal.aborted ? undefined : await ended.promise
    offer.close()
    await server.drain()
    if (failure) throw failure
  }

  async #requireSpace(bytes: number): Promise<void> {
    const { freeBytes, totalBytes } = await this.#deps.largeFiles.space(this.#deps.heldDir)
    const reserve = reserveOf(totalBytes)
    if (freeBytes - bytes >= reserve) return
    const message = `not enough disk space: backups must leave ${Math.round(reserve / 2 ** 20)} MiB free`
    throw new StatusError('ResourceExhausted', message)
  }

  /**
   * A node that stores backups needs restic, because it lists, copies and restores them locally.
   */
  async #requireRestic(): Promise<void> {
    await runTool(this.#deps.commands, QUICK_MS, shellCommand('command -v restic'))
  }
}
