// Reads what a volume has at a path, for comparison with seeded versions.
import { type Hash, createHash } from 'node:crypto'
import type { FileFacts, PinnedFile } from '../../../runtime/pinned-file.ts'
import { SeedKind, parentKey } from '../../../services/project/seed.ts'
import type { VolumeTree } from '../volume-tree.ts'
import type { SeedRecord, SeededVersion } from './record.ts'

export const KINDS = {
  file: SeedKind.FILE,
  directory: SeedKind.DIRECTORY,
  symlink: SeedKind.SYMLINK,
  other: undefined,
} as const

export interface SeedView {
  /** Undefined if the volume does not exist in the engine yet. */
  readonly tree: VolumeTree | undefined
  readonly record: SeedRecord
  /** The files that a move brought from a directory. Loaded only for the steps that use them. */
  readonly moved: SeedRecord
  readonly signal: AbortSignal
}

export async function hashOf(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  signal: AbortSignal,
  hash: Hash = createHash('sha256'),
): Promise<string> {
  for await (const chunk of chunks) {
    signal.throwIfAborted()
    hash.update(chunk)
  }
  return hash.digest('hex')
}

export interface SeedLookup {
  readonly facts?: FileFacts | undefined
  /** An ancestor of the path that is not a directory, if there is one. */
  readonly blocker?: string | undefined
  /**
   * Returns the first version that matches the file's type and content. Hashes the file at most
   * once.
   */
  firstMatch(versions: readonly (SeededVersion | undefined)[]): Promise<SeededVersion | undefined>
  /** Whether this is a regular file whose content has one of these Git object IDs. */
  isBlob(ids: readonly string[]): Promise<boolean>
}

export async function lookUpPath({ tree, signal }: SeedView, key: string): Promise<SeedLookup> {
  const parent = await tree?.parentOf(key)
  if (parent?.kind !== 'found') {
    const blocker = parent?.kind === 'blocked' ? parent.key : undefined
    return { blocker, firstMatch: async () => undefined, isBlob: async () => false }
  }
  const { directory, name } = parent
  const facts = await directory.factsOf(name)
  const hashFile = async (file: PinnedFile): Promise<string | undefined> => {
    if (file.facts.version !== facts?.version) return undefined
    return hashOf(facts.kind === 'file' ? file.read() : [await directory.readLink(name)], signal)
  }
  let hashed: Promise<string | undefined> | undefined
  return {
    facts,
    async isBlob(ids) {
      if (!ids[0] || facts?.kind !== 'file') return false
      const hash = createHash(ids[0].length === 40 ? 'sha1' : 'sha256').update(
        `blob ${facts.size}\0`,
      )
      const id = await directory.withChild(name, async file =>
        file.facts.version === facts.version ? hashOf(file.read(), signal, hash) : undefined,
      )
      return id !== undefined && ids.includes(id)
    },
    async firstMatch(versions) {
      for (const version of versions) {
        if (!facts || !version || KINDS[facts.kind] !== version.kind) continue
        if (facts.kind === 'directory') return version
        if (facts.size !== version.size) continue
        if ((await (hashed ??= directory.withChild(name, hashFile))) === version.hash)
          return version
      }
      return undefined
    },
  }
}

/** Returns the closest existing directory above a path. */
export async function closestDirectory(
  { tree }: SeedView,
  key: string,
): Promise<FileFacts | undefined> {
  for (let at = key; at !== ''; at = parentKey(at)) {
    const parent = await tree?.parentOf(at)
    if (parent?.kind === 'found') return parent.directory.facts
  }
  return undefined
}

export const childKey = (key: string, name: string): string =>
  key === '' ? name : `${key}/${name}`

/** Yields the names in a directory, or nothing if the path is not a directory. */
export async function* namesIn({ tree }: SeedView, key: string): AsyncGenerator<string> {
  if (!tree) return
  if (key === '') return yield* tree.root.names()
  const parent = await tree.parentOf(key)
  await using directory =
    parent.kind === 'found' ? await parent.directory.child(parent.name) : undefined
  if (directory?.facts.kind === 'directory') yield* directory.names()
}
