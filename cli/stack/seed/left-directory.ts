// A move or restore leaves the user's directory behind with outdated data. Only what the user has
// changed there since may reach the volume.
// @see docs/design/volume-data.md#edits-after-a-move
import { statSync } from 'node:fs'
import { posix } from 'node:path'
import type { LeftDirectory, SeedEntry } from '../../../proto/index.ts'
import { DATABASE_FILE } from '../../../services/data/databases.ts'
import {
  SeedKind,
  isKeyWithin,
  parentKey,
  pathKey,
  withExecutableBit,
} from '../../../services/project/seed.ts'
import type { MovedFiles, RemoteVolume } from './remote-volume.ts'
import { type SeedSource, changedAtMs } from './walk.ts'

const PLACEHOLDERS = ['.gitkeep', '.gitignore', '.keep']

export interface LeftSource extends LeftDirectory {
  /** The mounted subpaths of the volume. */
  readonly subpaths: readonly string[]
  /** The subpaths in which known servers keep their data. */
  readonly databases: readonly string[]
}

/** Tells the user's changes apart from the outdated files, during one walk of the directory. */
export class UserEdits {
  readonly #left: LeftSource
  readonly #moved: MovedFiles
  /** The directories in which the walk has found a file. */
  readonly #occupied = new Set<string>()
  /** Whether each directory's entries have changed since the move. */
  readonly #directories = new Map<string, boolean>()

  private constructor(left: LeftSource, moved: MovedFiles) {
    this.#left = left
    this.#moved = moved
  }

  /**
   * Returns undefined if the source is not the directory that containers used, as after a fresh
   * clone at the same path.
   */
  static async open(
    { source, fileName, left }: SeedSource & { readonly left?: LeftSource },
    volume: RemoteVolume,
  ): Promise<UserEdits | undefined> {
    // Editors replace a file when they save it.
    if (!left || (fileName === '' && statSync(source).birthtimeMs > left.atMs)) return undefined
    return new UserEdits(left, await volume.listMoved(left.unchangedUntilMs))
  }

  get unchangedUntilMs(): number {
    return this.#left.unchangedUntilMs
  }

  /** Whether the move recorded its files. Otherwise, only their times show what has changed. */
  get isExact(): boolean {
    return this.#moved.isExact
  }

  get movedFiles(): ReadonlyMap<string, SeedEntry> {
    return this.#moved.entries
  }

  /** Whether the user has deleted all files, as one does to free the space. */
  get isCleared(): boolean {
    return this.#occupied.size === 0
  }

  /**
   * Call this for each entry of the walk.
   * @param isDeployed whether a deploy has written the file since the move
   */
  isEdited(found: SeedEntry, isDeployed: boolean): boolean {
    const key = pathKey(found.path)
    const isDirectory = found.kind === SeedKind.DIRECTORY
    if (!isDirectory && !PLACEHOLDERS.includes(posix.basename(key)))
      this.#occupied.add(parentKey(key))
    const isRecent = changedAtMs(found) > this.#left.atMs
    if (isDirectory) this.#directories.set(key, isRecent)
    if (!this.isExact) return isRecent
    const moved = this.movedFiles.get(key)
    // The user may have put the original back, with its modification time.
    if (moved?.kind !== found.kind || (isRecent && (isDeployed || moved.pending))) return true
    if (isDirectory) return false
    const hasMode = withExecutableBit(moved.mode, found.mode) === moved.mode
    return !hasMode || found.size !== moved.size || found.mtimeUs !== moved.mtimeUs
  }

  /** Whether the user can have deleted a file that the directory lacks. */
  mayHaveDeleted(key: string): boolean {
    const parent = parentKey(key)
    return (
      this.isExact || (this.#directories.get(parent) ?? (key !== '' && this.mayHaveDeleted(parent)))
    )
  }

  /** Whether the walk has found another file in the directory of a deleted one. */
  hasSiblings(key: string): boolean {
    return this.#occupied.has(parentKey(key))
  }

  isDatabase(key: string): boolean {
    const directories = [...this.#left.databases, ...this.#moved.databases]
    return (
      DATABASE_FILE.test(key) ||
      directories.some(path => isKeyWithin(key, pathKey(Buffer.from(path))))
    )
  }
}
