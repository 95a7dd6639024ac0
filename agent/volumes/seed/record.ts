// The seed record tracks the files that were seeded into a volume. It is stored next to the
// volume's data directory, so containers cannot see it and the engine removes it with the volume.
// It is a journal of JSON lines, in which the last line for each path takes precedence.
import { dirname } from 'node:path'
import type { SeedEntry } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { HostFiles } from '../../../runtime/host-files.ts'
import type { PinnedFile } from '../../../runtime/pinned-file.ts'
import { SEED_LIMITS } from '../../../services/project/seed.ts'
import { journalLines, readJournal } from './journal.ts'

/**
 * Name of the directory that contains the seed record. The same name is used next to the volume's
 * data directory and in the root of a backup.
 */
export const RECORD_DIRECTORY = '.skein-seed'
/** Name of the directory for unfinished uploads, next to the data directory. */
export const STAGING_DIRECTORY = '.skein-staging'
const JOURNAL = 'record'
const LINES_PER_WRITE = 2_000

export type SeededVersion = Pick<
  SeedEntry,
  'kind' | 'mode' | 'uid' | 'gid' | 'size' | 'hash' | 'stamp'
>

/**
 * The seed record's entry for one path. The entry is removed if neither `seeded` nor `pending` is
 * set.
 */
export interface RecordedPath {
  /** The client's version of this path that was last applied to the volume. */
  readonly seeded?: SeededVersion | undefined
  /**
   * The version that an unfinished change is writing. The volume may contain either this version or
   * the previously seeded one.
   */
  readonly pending?: SeededVersion | undefined
  /** True if the file is being overwritten in place, so it may contain a mix of both versions. */
  readonly isMixed?: boolean | undefined
  /**
   * Set if a deploy wrote the file, to whether Git tracked it. Release 0.3 also recorded files that
   * containers had written, so an entry without this field never justifies a removal.
   */
  readonly tracked?: boolean | undefined
  /** The modification time that the file was written with. */
  readonly mtimeUs?: number | undefined
  /** In the list of moved files, true once a deploy has removed the file. */
  readonly isRemoved?: boolean | undefined
}

export type RecordUpdate = readonly [key: string, recorded: RecordedPath]

/** @param dataPath the volume's data directory */
export function recordPath(dataPath: string): string {
  return `${dirname(dataPath)}/${RECORD_DIRECTORY}`
}

export async function hasRecord(
  { hostFiles }: { readonly hostFiles: HostFiles },
  dataPath: string,
): Promise<boolean> {
  return (await hostFiles.kind(recordPath(dataPath))) === 'directory'
}

export function versionOf({
  kind,
  mode,
  uid,
  gid,
  size,
  hash,
  stamp,
}: SeededVersion): SeededVersion {
  return { kind, mode, uid, gid, size, hash, stamp }
}

export class SeedRecord {
  readonly #paths = new Map<string, RecordedPath>()
  #pathBytes = 0
  #lines = 0
  /**
   * Version of the loaded journal. Empty if there is no journal, undefined if the version is
   * unknown.
   */
  #loaded: string | undefined = ''
  readonly #journal: string

  constructor(journal: string = JOURNAL) {
    this.#journal = journal
  }

  get paths(): ReadonlyMap<string, RecordedPath> {
    return this.#paths
  }

  /** Whether most lines of the journal are outdated. */
  get isBloated(): boolean {
    return this.#lines > 4 * this.#paths.size + 10_000
  }

  /** Reads the journal if it has changed since it was last loaded. Corrupt lines are skipped. */
  async load(directory: PinnedFile | undefined): Promise<void> {
    const facts = await directory?.factsOf(this.#journal)
    const version = facts?.kind === 'file' ? facts.version : ''
    if (version === this.#loaded) return
    this.#loaded = undefined
    this.#paths.clear()
    this.#pathBytes = this.#lines = 0
    if (version !== '') await directory?.withChild(this.#journal, file => this.#read(file))
    this.#loaded = version
  }

  /** @throws StatusError ResourceExhausted if the seed record would exceed its size limits */
  requireCapacity(keys: readonly string[]): void {
    const added = keys.filter(key => !this.#paths.has(key))
    if (this.#fits(added.length, added.join('').length)) return
    const { entries, totalPathBytes } = SEED_LIMITS
    const limits = `${entries} files and directories, ${totalPathBytes / 2 ** 20} MiB of paths`
    throw new StatusError('ResourceExhausted', `too many seeded files (limit ${limits})`)
  }

  /** Appends updates to the journal without syncing it to disk. */
  async append(directory: PinnedFile, updates: readonly RecordUpdate[]): Promise<void> {
    if (updates.length === 0) return
    // Delete any existing entry first, because a restored backup may contain a link or a device
    // file with the journal's name.
    if (this.#loaded === '') await directory.unlink(this.#journal)
    this.#loaded = undefined
    await directory.append(this.#journal, journalLines(updates))
    for (const update of updates) this.#set(update)
    this.#loaded = (await directory.factsOf(this.#journal))?.version
  }

  /** Rewrites the journal with one line for each path. */
  async compact(directory: PinnedFile, sync: () => Promise<void>): Promise<void> {
    const rewritten = `${this.#journal}.new`
    await directory.unlink(rewritten)
    const all = [...this.#paths]
    for (let at = 0; at === 0 || at < all.length; at += LINES_PER_WRITE)
      await directory.append(rewritten, journalLines(all.slice(at, at + LINES_PER_WRITE)))
    await sync()
    await directory.rename(rewritten, directory, this.#journal)
    this.#lines = all.length
    this.#loaded = (await directory.factsOf(this.#journal))?.version
  }

  async #read(file: PinnedFile): Promise<void> {
    for await (const [key, recorded] of readJournal(file, parseRecorded))
      if (this.#paths.has(key) || this.#fits(1, key.length)) this.#set([key, recorded])
  }

  #fits(entries: number, pathBytes: number): boolean {
    return (
      this.#paths.size + entries <= SEED_LIMITS.entries &&
      this.#pathBytes + pathBytes <= SEED_LIMITS.totalPathBytes
    )
  }

  #set([key, recorded]: RecordUpdate): void {
    this.#lines++
    if (!recorded.seeded && !recorded.pending) {
      if (this.#paths.delete(key)) this.#pathBytes -= key.length
      return
    }
    if (!this.#paths.has(key)) this.#pathBytes += key.length
    this.#paths.set(key, recorded)
  }
}

/** Validates an entry that was read from disk, and drops unknown fields. */
export function parseRecorded(stored: RecordedPath): RecordedPath | undefined {
  const [seeded, pending] = [stored.seeded, stored.pending].map(each => each && versionOf(each))
  if (![seeded, pending].every(each => each === undefined || isVersion(each))) return undefined
  const { isMixed, isRemoved, tracked, mtimeUs } = stored
  return {
    seeded,
    pending,
    ...(isMixed && { isMixed: true }),
    ...(isRemoved && { isRemoved: true }),
    ...(typeof tracked === 'boolean' && { tracked }),
    ...(Number.isSafeInteger(mtimeUs) && { mtimeUs }),
  }
}

export function isVersion({ kind, mode, uid, gid, size, hash, stamp }: SeededVersion): boolean {
  return (
    [kind, mode, uid, gid, size].every(number => Number.isSafeInteger(number) && number >= 0) &&
    [hash, stamp].every(text => typeof text === 'string' && text.length <= 100)
  )
}
