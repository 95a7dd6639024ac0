// Determines whether a volume is still receiving its first copy, and whether containers have
// written to it. Both facts are stored as empty files next to the seed record.
import { type SeedBatch, SeedMode } from '../../../proto/index.ts'
import { ignoreErrors } from '../../../runtime/fs.ts'
import type { PinnedFile } from '../../../runtime/pinned-file.ts'
import type { SeedRule } from './decide.ts'
import { type SeedView, childKey, lookUpPath, namesIn } from './lookup.ts'
import type { RecordedPath } from './record.ts'

const FIRST_COPY = 'first-copy'
const WRITTEN = 'written'
/** More unrecorded directories than this are not just mount points. */
const MOUNT_POINTS_MAX = 1_000

export interface SeedStateView extends SeedView {
  readonly recordDirectory: PinnedFile | undefined
  /** Whether the managers have recorded that the volume holds a task's data. */
  readonly isMarked: boolean
  /** False for a step that must not store anything. */
  readonly mayRecord: boolean
  isMounted(): Promise<boolean>
}

/** Caches the search for writes, so that it is not repeated for every batch. */
export class SeedStateCache {
  #isIntact: boolean | undefined
  #isApplying = false

  /** The volume is searched again when a deploy starts, and before its first change. */
  enter(step: string): void {
    const isFirstChange = step === 'apply' && !this.#isApplying
    if (step !== 'list' && !isFirstChange) return
    this.#isIntact = undefined
    this.#isApplying = isFirstChange
  }

  async ruleFor(view: SeedStateView, { mode }: SeedBatch): Promise<SeedRule> {
    if (await this.isFirstCopy(view)) return 'first-copy'
    if (mode === SeedMode.SEED_FORCE) return 'force'
    if (mode === SeedMode.SEED_SYNC) return 'sync'
    if (mode === SeedMode.SEED_TRACKED) return 'tracked'
    return (await this.#isUnwritten(view)) ? 'unwritten' : 'written'
  }

  async isFirstCopy(view: SeedStateView): Promise<boolean> {
    const isNew = view.record.paths.size === 0 && !view.isMarked
    if (!isNew && !(await view.recordDirectory?.factsOf(FIRST_COPY))) return false
    return !(await view.isMounted()) && this.#isUnwritten(view)
  }

  async #isUnwritten(view: SeedStateView): Promise<boolean> {
    if (await isKnownWritten(view)) return false
    this.#isIntact ??= await equalsRecord(view)
    if (this.#isIntact || !view.mayRecord) return this.#isIntact
    // On a full disk, the next deploy searches again.
    await view.recordDirectory
      ?.append(WRITTEN, new Uint8Array())
      .catch(ignoreErrors('ENOSPC', 'EDQUOT'))
    return false
  }
}

export async function isKnownWritten({ recordDirectory }: SeedStateView): Promise<boolean> {
  return (await recordDirectory?.factsOf(WRITTEN)) !== undefined
}

export async function beginFirstCopy(recordDirectory: PinnedFile): Promise<void> {
  if (!(await recordDirectory.factsOf(FIRST_COPY)))
    await recordDirectory.append(FIRST_COPY, new Uint8Array())
}

export async function endFirstCopy(recordDirectory: PinnedFile): Promise<void> {
  await recordDirectory.unlink(FIRST_COPY)
}

/**
 * Whether the volume has exactly the recorded files. Additional directories are ignored, because
 * the engine creates mount points and the agent creates subpaths.
 */
async function equalsRecord(view: SeedView): Promise<boolean> {
  const { paths } = view.record
  const directories = ['']
  const unseen = new Set(paths.keys())
  let mountPoints = 0
  for (const directory of directories)
    for await (const name of namesIn(view, directory)) {
      view.signal.throwIfAborted()
      const key = childKey(directory, name)
      const kind = await unchangedKind(view, key, paths.get(key))
      if (!kind || (!unseen.delete(key) && ++mountPoints > MOUNT_POINTS_MAX)) return false
      if (kind === 'directory') directories.push(key)
    }
  return [...unseen].every(key => key === '' || paths.get(key)?.pending)
}

/** Returns the file's type, or undefined if a container has created or changed the file. */
async function unchangedKind(
  view: SeedView,
  key: string,
  recorded: RecordedPath | undefined,
): Promise<string | undefined> {
  const file = await lookUpPath(view, key)
  if (!file.facts) return undefined
  const { kind, size, modifiedUs } = file.facts
  if (!recorded) return kind === 'directory' ? kind : undefined
  const { seeded, pending, isMixed, mtimeUs } = recorded
  const isUntouched = size === seeded?.size && modifiedUs === mtimeUs
  return isUntouched || isMixed || (await file.firstMatch([seeded, pending])) ? kind : undefined
}
