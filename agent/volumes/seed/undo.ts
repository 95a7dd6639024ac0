// The undo log keeps what deploys and rollbacks replace or remove. Each version has a directory
// below the seed record's, with a journal of its changes and the old contents, named by hash.
import type { SeedOrder } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { PinnedFile } from '../../../runtime/pinned-file.ts'
import { SeedKind } from '../../../services/project/seed.ts'
import { openChild } from '../volume-tree.ts'
import type { SeedDecision } from './decide.ts'
import { journalLines, readJournal } from './journal.ts'
import { KINDS, type SeedView, hashOf } from './lookup.ts'
import {
  type RecordedPath,
  type SeededVersion,
  isVersion,
  parseRecorded,
  versionOf,
} from './record.ts'

const UNDO_DIRECTORY = 'undo'
const JOURNAL = 'changes'
const PARTIAL = 'partial'
const ABSENT: SeededVersion = {
  kind: SeedKind.REMOVED,
  mode: 0,
  uid: 0,
  gid: 0,
  size: 0,
  hash: '',
  stamp: '',
}

/** A change of one path. It is logged in advance, so it may never have been made. */
export interface LoggedChange {
  /** What the volume had at the path, with its actual mode and owner. */
  readonly before: SeededVersion
  readonly mtimeUs: number
  /** The path's entry in the seed record before the change. */
  readonly recorded: RecordedPath
  readonly after: SeededVersion
  readonly needsStop: boolean
}

export class UndoLog {
  readonly #home: PinnedFile
  readonly #order: SeedOrder
  readonly #version: number

  constructor(recordDirectory: PinnedFile, order: SeedOrder) {
    this.#home = recordDirectory
    this.#order = order
    this.#version = order.version ?? 0
  }

  /** Logs the changes and copies the files that they affect, without syncing to disk. */
  async keep(view: SeedView, decisions: readonly SeedDecision[]): Promise<void> {
    if (decisions.length === 0) return
    const own = { ...this.#home.facts, mode: 0o700 }
    await (await openChild(this.#home, UNDO_DIRECTORY, own))?.close()
    const directory = await inDirectory(this.#home, UNDO_DIRECTORY, root =>
      openChild(root, this.#nameOf(this.#version), own),
    )
    if (!directory) throw new StatusError('Aborted', 'the volume was removed during seeding')
    try {
      const lines: [string, LoggedChange][] = []
      for (const decision of decisions) {
        const { key, entry, found, needsStop = false } = decision
        const before = await keepFile(view, decision, directory)
        const recorded = view.record.paths.get(key) ?? {}
        const mtimeUs = found?.modifiedUs ?? 0
        if (before)
          lines.push([key, { before, mtimeUs, recorded, after: versionOf(entry), needsStop }])
      }
      // A restored backup may contain a link or a device file with the journal's name.
      if ((await directory.factsOf(JOURNAL))?.kind !== 'file') await directory.unlink(JOURNAL)
      await directory.append(JOURNAL, journalLines(lines))
    } finally {
      await directory.close()
    }
  }

  /** Visits the changes between a version and the current one (both exclusive), oldest first. */
  async readSince(
    since: number,
    visit: (key: string, change: LoggedChange, version: number) => void,
  ): Promise<void> {
    const versions = (await this.#names())
      .map(name => this.#versionOf(name))
      .filter(version => version > since && version < this.#version)
    for (const version of versions.toSorted((a, b) => a - b))
      await this.withFile(version, JOURNAL, async file => {
        for await (const [key, change] of readJournal(file, parseChange))
          visit(key, change, version)
      })
  }

  /** Opens a file of a version. Returns undefined if it is missing. */
  withFile<T>(
    version: number,
    name: string,
    work: (file: PinnedFile) => Promise<T>,
  ): Promise<T | undefined> {
    return inDirectory(this.#home, UNDO_DIRECTORY, root =>
      inDirectory(root, this.#nameOf(version), directory =>
        directory.withChild(name, async file =>
          file.facts.kind === 'file' ? work(file) : undefined,
        ),
      ),
    )
  }

  /** Deletes the versions that no rollback to a retained revision would undo. */
  async prune(): Promise<void> {
    const oldest = this.#order.oldestVersion ?? 0
    if (oldest === 0) return
    const last = Math.min(oldest, this.#version - 1)
    const unneeded = (await this.#names()).filter(name => this.#versionOf(name) <= last)
    await inDirectory(this.#home, UNDO_DIRECTORY, async root => {
      for (const name of unneeded) {
        await inDirectory(root, name, async directory => {
          for await (const file of directory.names()) await directory.unlink(file)
        })
        await root.removeDirectory(name)
      }
    })
  }

  async #names(): Promise<readonly string[]> {
    const names: string[] = []
    await inDirectory(this.#home, UNDO_DIRECTORY, async root => {
      for await (const name of root.names()) names.push(name)
    })
    return names
  }

  #nameOf(version: number): string {
    return version === 0 ? '0' : `${version}-${this.#order.volumeId ?? ''}`
  }

  /** Another volume's versions count as version 0, which is never undone. */
  #versionOf(name: string): number {
    const version = Number.parseInt(name, 10)
    return name === this.#nameOf(version) ? version : 0
  }
}

/** Writes a new file that only the daemon can read. @returns the hash of its content */
export async function writeCopy(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  directory: PinnedFile,
  name: string,
  signal: AbortSignal,
): Promise<string> {
  async function* copied(): AsyncGenerator<Uint8Array> {
    await directory.append(name, new Uint8Array())
    for await (const chunk of chunks) {
      await directory.append(name, chunk)
      yield chunk
    }
  }
  await directory.unlink(name)
  try {
    return await hashOf(copied(), signal)
  } catch (error) {
    await directory.unlink(name)
    throw error
  }
}

/**
 * Copies the file, because a hard link would change along with a file that is open or mounted.
 * Returns undefined if the file has changed since the decision, which also cancels the change.
 */
async function keepFile(
  { tree, signal }: SeedView,
  { key, found }: SeedDecision,
  to: PinnedFile,
): Promise<SeededVersion | undefined> {
  if (!found) return ABSENT
  const { mode, uid, gid, size } = found
  const version = { ...ABSENT, kind: KINDS[found.kind] ?? SeedKind.REMOVED, mode, uid, gid }
  if (found.kind === 'directory') return version
  const parent = await tree?.parentOf(key)
  if (parent?.kind !== 'found') return undefined
  return parent.directory.withChild(parent.name, async file => {
    if (file.facts.version !== found.version) return undefined
    const content =
      found.kind === 'file' ? file.read() : [await parent.directory.readLink(parent.name)]
    const hash = await writeCopy(content, to, PARTIAL, signal)
    await to.rename(PARTIAL, to, hash)
    return { ...version, size, hash }
  })
}

function inDirectory<T>(
  parent: PinnedFile,
  name: string,
  work: (directory: PinnedFile) => Promise<T>,
): Promise<T | undefined> {
  return parent.withChild(name, async child =>
    child.facts.kind === 'directory' ? work(child) : undefined,
  )
}

function parseChange({
  before,
  after,
  mtimeUs,
  ...stored
}: LoggedChange): LoggedChange | undefined {
  const recorded = parseRecorded(stored.recorded)
  if (!recorded || ![before, after].every(isVersion) || !Number.isSafeInteger(mtimeUs))
    return undefined
  return {
    before: versionOf(before),
    after: versionOf(after),
    mtimeUs,
    recorded,
    needsStop: stored.needsStop === true,
  }
}
