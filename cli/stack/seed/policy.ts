// Selects the changes that the client proposes. The node enforces the same rules, and adds the
// checks that depend on the volume's contents.
import { type SeedEntry, SeedMode } from '../../../proto/index.ts'
import { isKeyWithin, pathKey } from '../../../services/project/seed.ts'
import type { GitWorkTree } from './git.ts'
import type { UserEdits } from './left-directory.ts'

const { SEED_UNTIL_WRITTEN, SEED_TRACKED, SEED_SYNC, SEED_FORCE } = SeedMode

/** Each reason completes the sentence "skipped 2 files, because …". */
export const SKIP_REASONS = {
  changed: 'containers also changed them',
  conflict: 'other tracked files conflict, and a partial update could corrupt the data',
  unknown: "the cluster's versions match neither a deploy nor a recent commit",
  written: 'containers have written to this path',
  untracked: 'Git does not track them',
  missing: 'files that are missing on this machine are not removed',
  oldRecord: 'their record does not show that a deploy wrote them; remove them in a container',
  outdated: 'this directory has been outdated since its data was moved or restored',
  copy: 'a sealed copy has its own version of this data',
  database: "they are a database's",
  cleared: 'a whole directory was deleted or emptied, which may have been a cleanup',
  unreadable: 'they cannot be read',
} as const

export interface SeedPolicy {
  readonly isFirstCopy?: boolean
  /** If set, the reason why nothing is updated from outside a Git checkout. */
  readonly requiresGit?: string
  /** The synced paths, relative to the source. `''` is the source itself. */
  readonly synced?: readonly string[]
  /** The synced paths that `--sync` selects for this deploy, as opposed to a standing setting. */
  readonly requested?: readonly string[]
  /** Whether a running container mounts the volume. */
  readonly isMounted?: boolean
  readonly git?: GitWorkTree | undefined
  /** Set if the source is the directory that a move or restore left behind. */
  readonly edits?: UserEdits
}

const keyOf = (path: string): string => pathKey(Buffer.from(path))

export function isSynced({ synced = [] }: SeedPolicy, key: string): boolean {
  return synced.some(path => isKeyWithin(key, keyOf(path)))
}

/**
 * A synced directory may be a database's, which no rollback can repair once its files have been
 * replaced while it runs. Containers' changes are therefore overwritten only in a file that the
 * user names, or on request if the file is tracked or no container is running.
 */
export function modeFor(policy: SeedPolicy, key: string): SeedMode {
  const { synced = [], requested = [], isMounted, git, edits } = policy
  if (edits && !isSynced(policy, key)) return git?.tracked.has(key) ? SEED_TRACKED : SEED_SYNC
  if (!isSynced(policy, key)) return git ? SEED_TRACKED : SEED_UNTIL_WRITTEN
  if (synced.some(path => keyOf(path) === key)) return SEED_FORCE
  const isRequested = requested.some(path => isKeyWithin(key, keyOf(path)))
  return isRequested && (!isMounted || git?.tracked.has(key)) ? SEED_FORCE : SEED_SYNC
}

/** Returns the reason why a local file is neither read nor sent, if there is one. */
export function reasonToWithhold(policy: SeedPolicy, key: string): string | undefined {
  const { isFirstCopy, git, edits } = policy
  if (isFirstCopy || edits || isSynced(policy, key)) return undefined
  if (git?.error !== undefined) return `the tracked files could not be listed (${git.error})`
  if (git) return git.tracked.has(key) ? undefined : SKIP_REASONS.untracked
  return policy.requiresGit
}

/** Returns the reason to report for a recorded file that the client lacks and does not remove. */
export function reasonToKeep(
  policy: SeedPolicy,
  key: string,
  { tracked }: SeedEntry,
): string | undefined {
  // No deploy can remove such a file, so only a user who expects that from a sync is told.
  if (typeof tracked !== 'boolean')
    return isSynced(policy, key) ? SKIP_REASONS.oldRecord : undefined
  // A checkout is not expected to have the untracked files that another one copied.
  return !tracked && modeFor(policy, key) === SEED_TRACKED ? undefined : SKIP_REASONS.missing
}

/** Returns why a file that the user deleted from the directory that a move left behind stays. */
export function reasonToKeepDeleted(
  edits: UserEdits,
  key: string,
  isRecorded: boolean,
): string | undefined {
  if (edits.isDatabase(key)) return SKIP_REASONS.database
  if (!edits.isExact && !isRecorded) return SKIP_REASONS.missing
  return edits.hasSiblings(key) ? undefined : SKIP_REASONS.cleared
}

/** Whether to request the removal of a recorded file that the client does not have. */
export function proposesRemoval(policy: SeedPolicy, key: string, { tracked }: SeedEntry): boolean {
  const { isFirstCopy, git } = policy
  if (typeof tracked !== 'boolean') return false
  if (isFirstCopy || isSynced(policy, key)) return true
  return tracked && git !== undefined && git.error === undefined && !git.tracked.has(key)
}
