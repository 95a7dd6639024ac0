// One pass of a local copy, from the list of the source to the regular files in the destination.
import { createWriteStream, mkdirSync, rmdirSync, unlinkSync } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { changesOf, LARGE_BYTES, type LinkedFile } from '../../agent/volumes/local-copy/changes.ts'
import type { CopierJob, CopierResult } from '../../agent/volumes/local-copy/copier.ts'
import {
  bytesOf,
  type ListedEntry,
  outdatedEntry,
  parseEntry,
} from '../../agent/volumes/local-copy/listing.ts'
import { isInScope } from '../../services/data/path-scope.ts'
import { EntryList, readListing } from './entry-list.ts'
import { FileCopier } from './files.ts'
import { PinnedTree, unless } from './pinned-tree.ts'

/** The number of tools that copy concurrently. */
const WORKERS = { inUse: 2, last: 3 } as const
/** The number of small files that one tool copies. Each needs a file descriptor. */
const BATCH_FILES = 1_000

/** @param onCopied receives the size of each batch of files */
export async function runPass(
  job: CopierJob,
  onCopied: (bytes: number) => void,
): Promise<CopierResult> {
  const pass = new CopierPass(job, onCopied)
  pass.compare()
  pass.arrange()
  await pass.copyFiles()
  return pass.finish()
}

class CopierPass {
  readonly #job: CopierJob
  readonly #onCopied: (bytes: number) => void
  readonly #isLast: boolean
  readonly #destination: PinnedTree
  readonly #listed = new EntryList()
  /** The listed paths for which the destination will have another version, or nothing. */
  readonly #exceptions = new Map<string, ListedEntry | undefined>()
  readonly #oldDirectories: string[] = []
  readonly #newDirectories = new EntryList()
  /** The small files that have one link. */
  readonly #smallFiles = new EntryList()
  readonly #otherFiles: LinkedFile[] = []
  readonly #patches: ListedEntry[] = []
  /** Links, special files, directories and patched files, in the last pass. */
  readonly #unfinished = new EntryList()
  #bytes = 0

  constructor(job: CopierJob, onCopied: (bytes: number) => void) {
    this.#job = job
    this.#onCopied = onCopied
    this.#isLast = job.situation.inUseAtS === undefined
    this.#destination = new PinnedTree(job.destination)
  }

  /** Collects the work, and removes the outdated files, which makes room for their successors. */
  compare(): void {
    const { copies, situation } = this.#job
    const copied =
      'stamps' in copies ? new EntryList(copies.stamps).lines() : readListing(copies.listing)
    for (const change of changesOf(this.#readSource(), copied, situation)) {
      if (change.kind === 'copy') {
        const { file } = change
        if (file.length === 1 && file[0].size < LARGE_BYTES) this.#smallFiles.add(file[0])
        else this.#otherFiles.push(file)
        continue
      }
      const { kind, entry } = change
      if (kind === 'directory') this.#newDirectories.add(entry)
      else if (kind === 'omit') this.#exceptions.set(entry.path, undefined)
      else if (kind === 'patch' && this.#isLast) this.#patches.push(entry)
      else if (kind === 'patch') this.#exceptions.set(entry.path, outdatedEntry(entry))
      else if (entry.type === 'd') this.#oldDirectories.push(entry.path)
      else this.#remove(entry.path, unlinkSync)
    }
  }

  /** Removes and adds directories. */
  arrange(): void {
    for (const path of this.#oldDirectories.toReversed()) this.#remove(path, rmdirSync)
    for (const { path } of this.#newDirectories) {
      const located = this.#destination.locate(path)
      if (located) unless(['EEXIST'], () => mkdirSync(located, 0o700))
      else this.#exceptions.set(path, undefined)
    }
  }

  async copyFiles(): Promise<void> {
    // The workers share the generator, so after one has failed, the others begin nothing new.
    const steps = this.#steps()
    const work = async (at: number): Promise<void> => {
      const copier = new FileCopier(this.#job, String(at))
      for (const step of steps) await step(copier)
    }
    const length = this.#isLast ? WORKERS.last : WORKERS.inUse
    await Promise.all(Array.from({ length }, (_, at) => work(at)))
  }

  async finish(): Promise<CopierResult> {
    if (this.#isLast) {
      const [missing] = this.#exceptions.keys()
      if (missing !== undefined) throw new Error(`${JSON.stringify(missing)} could not be copied`)
      await pipeline(this.#names(), createWriteStream(this.#job.names, 'latin1'))
    }
    let stamps = this.#listed
    if (this.#exceptions.size > 0) {
      stamps = new EntryList()
      for (const entry of this.#listed) {
        const copied = this.#exceptions.has(entry.path) ? this.#exceptions.get(entry.path) : entry
        if (copied) stamps.add(copied)
      }
    }
    return { stamps: stamps.toString(), bytes: Math.round(this.#bytes) }
  }

  *#readSource(): Generator<ListedEntry> {
    const { listing, scope } = this.#job
    for (const line of readListing(listing)) {
      const entry = parseEntry(line)
      if (scope && !isInScope(scope, Buffer.from(entry.path, 'latin1').toString())) continue
      this.#bytes += bytesOf(entry)
      this.#listed.add(entry)
      if (this.#isLast && entry.type !== 'f') this.#unfinished.add(entry)
      yield entry
    }
  }

  /** Links and special files are missing from the destination until its last pass. */
  #remove(path: string, remove: (path: Buffer) => void): void {
    const located = this.#destination.locate(path)
    if (located) unless(['ENOENT', 'ENOTEMPTY'], () => remove(located))
  }

  /** The longest steps come first. */
  *#steps(): Generator<(copier: FileCopier) => Promise<void>> {
    for (const entry of this.#patches) {
      this.#unfinished.add(entry)
      yield copier => copier.patch(entry)
    }
    const batch: LinkedFile[] = []
    const copying = (files: readonly LinkedFile[]) => (copier: FileCopier) =>
      this.#copy(copier, files)
    for (const file of this.#files()) {
      if (file[0].size >= LARGE_BYTES) yield copying([file])
      else if (batch.push(file) === BATCH_FILES) yield copying(batch.splice(0))
    }
    if (batch.length > 0) yield copying(batch)
  }

  *#files(): Generator<LinkedFile> {
    yield* this.#otherFiles
    for (const entry of this.#smallFiles) yield [entry]
  }

  async #copy(copier: FileCopier, files: readonly LinkedFile[]): Promise<void> {
    const vanished = await copier.copy(files)
    for (const { path } of vanished) this.#exceptions.set(path, undefined)
    this.#onCopied(Math.round(sizeOf(files.flat()) - sizeOf(vanished)))
  }

  *#names(): Generator<string> {
    // Without the prefix, rsync would take a name that begins with "#" for a comment.
    for (const { path } of this.#unfinished) yield `./${path}\0`
  }
}

function sizeOf(entries: readonly ListedEntry[]): number {
  return entries.reduce((bytes, entry) => bytes + bytesOf(entry), 0)
}
