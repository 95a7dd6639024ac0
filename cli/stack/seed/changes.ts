import { make } from '../../../proto/codec.ts'
import { type SeedEntry, type SeedMode, v1 } from '../../../proto/index.ts'
import {
  SEED_LIMITS,
  SeedKind,
  parentKey,
  pathKey,
  withExecutableBit,
} from '../../../services/project/seed.ts'
import { Failure } from '../../failure.ts'
import type { SourceFiles, WalkOptions } from './walk.ts'
import {
  SKIP_REASONS,
  type SeedPolicy,
  isSynced,
  modeFor,
  proposesRemoval,
  reasonToKeep,
  reasonToKeepDeleted,
  reasonToWithhold,
} from './policy.ts'
import { isBlob } from './git.ts'
import type { UserEdits } from './left-directory.ts'

export interface SeedChange {
  readonly entry: SeedEntry
  readonly mode: SeedMode
  /** Whether the entry is a directory, or removes one. */
  readonly isDirectory: boolean
  /** Whether the node must update its record even if the volume needs no change. */
  readonly updatesRecord: boolean
  /** Set if the user has not touched the file, so that skipping it is no conflict. */
  readonly isOptional?: boolean
}

export interface SeedChanges {
  /** The proposed changes, in the order that SeedBatch requires. */
  readonly changes: readonly SeedChange[]
  /** For a first copy, the directories whose modification times are set at the end. */
  readonly directories: readonly SeedChange[]
  /** The reason for each difference that is not proposed, by path key. */
  readonly withheld: ReadonlyMap<string, string>
}

export interface CompareOptions extends WalkOptions {
  /** Called for each entry and for each hashed chunk. The callback may throw to cancel the scan. */
  onProgress(entries: number, hashedBytes: number): void
}

/**
 * Finds the local files that changed since they were last copied. A new modification time alone is
 * not a change.
 * @param recorded the previously copied entries by path key
 * @throws Failure if a file is unreadable or there are too many files
 */
export async function findChanges(
  files: SourceFiles,
  recorded: ReadonlyMap<string, SeedEntry>,
  policy: SeedPolicy,
  options: CompareOptions,
): Promise<SeedChanges> {
  return new ChangeFinder(files, recorded, policy).run(options)
}

class ChangeFinder {
  readonly #files: SourceFiles
  readonly #recorded: ReadonlyMap<string, SeedEntry>
  readonly #policy: SeedPolicy
  readonly #changes: SeedChange[] = []
  readonly #withheld = new Map<string, string>()
  /** Paths whose contents are unknown: unreadable, or possibly an uninitialized submodule. */
  readonly #opaque = new Set<string>()

  constructor(files: SourceFiles, recorded: ReadonlyMap<string, SeedEntry>, policy: SeedPolicy) {
    this.#files = files
    this.#recorded = recorded
    this.#policy = policy
  }

  async run(options: CompareOptions): Promise<SeedChanges> {
    const { edits } = this.#policy
    const missing = new Map([...(edits?.movedFiles ?? []), ...this.#recorded])
    const seen = { entries: 0, pathBytes: 0, hashedBytes: 0 }
    const onChunk = (bytes: number): void =>
      options.onProgress(seen.entries, (seen.hashedBytes += bytes))
    for await (const found of this.#files.walk({
      ...options,
      tolerates: key => this.#tolerates(key),
    })) {
      const key = pathKey(found.path)
      const isDirectory = found.kind === SeedKind.DIRECTORY
      onChunk(0)
      missing.delete(key)
      this.#opaque.delete(parentKey(key))
      if (isDirectory && this.#policy.git?.hasSubmodules) this.#opaque.add(key)
      const before = this.#recorded.get(key)
      const reason = reasonToWithhold(this.#policy, key)
      if (reason !== undefined) {
        if (!isDirectory && !looksUnchanged(found, before)) this.#withheld.set(key, reason)
        continue
      }
      const isUntouched = edits?.isEdited(found, !!before) === false && !isSynced(this.#policy, key)
      if (isUntouched && !this.#mayBeStale(key)) continue
      requireWithinLimits(++seen.entries, (seen.pathBytes += key.length))
      const entry = await this.#read(key, found, onChunk)
      if (entry) this.#propose(key, entry, isUntouched)
    }
    const removals = [...missing]
      .filter(([key]) => key !== '' && !this.#files.isExcluded(key))
      .toSorted(([a], [b]) => (a < b ? 1 : -1))
      .flatMap(([key, before]) => this.#removal(key, before) ?? [])
    const directories = this.#policy.isFirstCopy
      ? this.#changes.filter(each => each.isDirectory)
      : []
    return { changes: [...removals, ...this.#changes], directories, withheld: this.#withheld }
  }

  /**
   * Whether the volume may lack the version of a tracked file that looks untouched. Another
   * checkout may have deployed it, or the time of the move may be an estimate.
   */
  #mayBeStale(key: string): boolean {
    const { git, edits } = this.#policy
    return !!git?.tracked.has(key) && (this.#recorded.has(key) || edits?.isExact === false)
  }

  async #read(
    key: string,
    found: SeedEntry,
    onChunk: (bytes: number) => void,
  ): Promise<SeedEntry | undefined> {
    const before = this.#recorded.get(key)
    if (found.kind === SeedKind.DIRECTORY) return found
    if (before && !before.pending && hasSameStamp(found, before))
      return { ...found, hash: before.hash }
    try {
      return await this.#withCommitted(key, await this.#files.hashed(found, onChunk))
    } catch (error) {
      // Containers may own the files in the directory that they used.
      const isUnreadable = error instanceof Failure && error.cause !== undefined
      if (!isUnreadable || !this.#policy.edits || isSynced(this.#policy, key)) throw error
      this.#withheld.set(key, SKIP_REASONS.unreadable)
      return undefined
    }
  }

  /**
   * The node may start to update an unrecorded file that equals the client's, but only if Git has
   * that content. Otherwise the client's file may be a copy of what containers wrote.
   */
  async #withCommitted(key: string, entry: SeedEntry): Promise<SeedEntry> {
    const { git, isFirstCopy } = this.#policy
    const id = git?.committed.get(key)
    const before = this.#recorded.get(key)
    if (!git || id === undefined || isFirstCopy || (before && !before.pending)) return entry
    const blobIds = [id, ...(await git.earlierIds(key))]
    return {
      ...entry,
      blobIds,
      committed: await isBlob(id, entry.size, this.#files.read(entry, 0)),
    }
  }

  /** A local database's directory is often unreadable, which matters only if it is to be copied. */
  #tolerates(key: string): boolean {
    const reason = reasonToWithhold(this.#policy, key)
    if (reason !== undefined) this.#withheld.set(key, reason)
    else if (!this.#policy.edits || isSynced(this.#policy, key)) return false
    this.#opaque.add(key)
    return true
  }

  #propose(key: string, found: SeedEntry, isOptional: boolean): void {
    const { isFirstCopy = false, git, edits } = this.#policy
    const before = this.#recorded.get(key)
    const mode = modeFor(this.#policy, key)
    const isDirectory = found.kind === SeedKind.DIRECTORY
    const syncs = isSynced(this.#policy, key)
    const isChanged = !before || differs(found, before)
    // Only the node can tell whether a container has changed a synced file.
    if (!isFirstCopy && (key === '' || (!isChanged && !syncs))) return
    if (!syncs && edits?.isDatabase(key)) {
      if (!isDirectory && !isOptional) this.#withheld.set(key, SKIP_REASONS.database)
      return
    }
    const base = edits && !isOptional && { unchangedUntilMs: edits.unchangedUntilMs }
    const entry = { ...found, ...base, tracked: git?.tracked.has(key) ?? false }
    const updatesRecord =
      isFirstCopy || entry.committed === true || before?.pending === true || (syncs && isChanged)
    this.#changes.push({ entry, mode, isDirectory, updatesRecord, isOptional })
  }

  /** Handles a file that is missing from the directory that a move left behind. */
  #deletion(key: string, before: SeedEntry, edits: UserEdits): SeedChange | undefined {
    const isUnknown = lineage(key).some(at => this.#opaque.has(at))
    if (before.kind === SeedKind.DIRECTORY || isUnknown) return undefined
    const isRecorded = this.#recorded.has(key)
    if (!isRecorded && !edits.mayHaveDeleted(key)) return undefined
    const reason = reasonToKeepDeleted(edits, key, isRecorded)
    if (reason !== undefined && !isSynced(this.#policy, key)) {
      if (!edits.isCleared && (isRecorded || !before.pending)) this.#withheld.set(key, reason)
      return undefined
    }
    const { unchangedUntilMs } = edits
    const entry = make(v1.SeedEntry, {
      path: before.path,
      kind: SeedKind.REMOVED,
      unchangedUntilMs,
    })
    const mode = modeFor(this.#policy, key)
    return { entry, mode, isDirectory: false, updatesRecord: isRecorded }
  }

  #removal(key: string, before: SeedEntry): SeedChange | undefined {
    const { edits } = this.#policy
    const isDeployed = this.#recorded.has(key) && proposesRemoval(this.#policy, key, before)
    if (edits && (!isDeployed || edits.isDatabase(key))) return this.#deletion(key, before, edits)
    const isDirectory = before.kind === SeedKind.DIRECTORY
    const mode = modeFor(this.#policy, key)
    if (
      proposesRemoval(this.#policy, key, before) &&
      !lineage(key).some(at => this.#opaque.has(at))
    ) {
      const base = edits && { unchangedUntilMs: edits.unchangedUntilMs }
      const entry = make(v1.SeedEntry, { ...base, path: before.path, kind: SeedKind.REMOVED })
      return { entry, mode, isDirectory, updatesRecord: true }
    }
    const reason = reasonToKeep(this.#policy, key, before)
    if (!isDirectory && reason !== undefined) this.#withheld.set(key, reason)
    return undefined
  }
}

/** Returns the key, followed by the keys of the directories above it. */
function lineage(key: string): readonly string[] {
  return key === '' ? [''] : [key, ...lineage(parentKey(key))]
}

function hasSameStamp({ stamp, size }: SeedEntry, before: SeedEntry): boolean {
  return stamp !== '' && stamp === before.stamp && size === before.size
}

/** Compares a file without reading it. */
function looksUnchanged(found: SeedEntry, before: SeedEntry | undefined): boolean {
  return (
    found.size === before?.size && (found.mtimeUs === before.mtimeUs || hasSameStamp(found, before))
  )
}

function differs({ kind, hash, mode }: SeedEntry, before: SeedEntry): boolean {
  if (before.pending || kind !== before.kind || hash !== before.hash) return true
  return kind === SeedKind.FILE && withExecutableBit(before.mode, mode) !== before.mode
}

function requireWithinLimits(entries: number, pathBytes: number): void {
  const { entries: most, totalPathBytes } = SEED_LIMITS
  if (entries <= most && pathBytes <= totalPathBytes) return
  const limits = `${most} files and directories, ${totalPathBytes / 2 ** 20} MiB of paths`
  throw new Failure(`too many files (limit ${limits})`, {
    next: ['mount its subdirectories separately, or deploy on the node that has the files'],
  })
}
