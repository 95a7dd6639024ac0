// Selects the changes that the client proposes. The node enforces the same rules, and adds the
// checks that depend on the volume's contents.
import { type SeedEntry, SeedMode } from '../../../proto/index.ts'
import { isKeyWithin, pathKey } from '../../../services/model/seed.ts'
import type { GitCheckout } from './git.ts'

const { SEED_UNTIL_WRITTEN, SEED_TRACKED, SEED_SYNC } = SeedMode

/** Each reason completes the sentence "skipped 2 files, because …". */
export const SKIP_REASONS = {
  changed: 'containers also changed them',
  written: 'containers have written to this path',
  untracked: 'Git does not track them',
  missing: 'files that are missing on this machine are not removed',
  oldRelease: "the volume's node or a manager must be upgraded to update data safely",
} as const

export interface SeedPolicy {
  readonly isFirstCopy?: boolean
  /** Whether the node or a manager runs release 0.3, which applies whatever the client sends. */
  readonly isUnenforced?: boolean
  /** Whether no service can write below the path. */
  readonly isReadOnly?: boolean
  /** The synced paths, relative to the source. `''` is the source itself. */
  readonly synced?: readonly string[]
  readonly git?: GitCheckout | undefined
}

export function modeFor({ synced = [], git }: SeedPolicy, key: string): SeedMode {
  if (synced.some(path => isKeyWithin(key, pathKey(Buffer.from(path))))) return SEED_SYNC
  return git ? SEED_TRACKED : SEED_UNTIL_WRITTEN
}

/** Returns the reason why a local file is neither read nor sent, if there is one. */
export function reasonToWithhold(policy: SeedPolicy, key: string): string | undefined {
  const { isFirstCopy, isUnenforced, isReadOnly, git } = policy
  if (isFirstCopy || modeFor(policy, key) === SEED_SYNC) return undefined
  if (git?.error !== undefined) return `the tracked files could not be listed (${git.error})`
  if (git) return git.tracked.has(key) ? undefined : SKIP_REASONS.untracked
  return isUnenforced && !isReadOnly ? SKIP_REASONS.oldRelease : undefined
}

/** Whether to request the removal of a recorded file that the client does not have. */
export function proposesRemoval(policy: SeedPolicy, key: string, { tracked }: SeedEntry): boolean {
  const { isFirstCopy, isUnenforced, git } = policy
  if (isUnenforced || typeof tracked !== 'boolean') return false
  if (isFirstCopy || modeFor(policy, key) === SEED_SYNC) return true
  return tracked && git !== undefined && git.error === undefined && !git.tracked.has(key)
}
