import type { CommandResult } from '../../tools/commands.ts'
import { emptyLinksOf } from './errors.ts'
import { REQUEST_MS, type ResticProcess } from './process.ts'
import {
  ATTRIBUTES_TAG,
  EMPTY_TAG,
  ROOT_TAG,
  SOLID_TAG,
  type ResticSnapshot,
  tagValue,
} from './snapshots.ts'

/**
 * Converts runs of zeros in the files under $1 into sparse holes, then restores the timestamps and
 * capabilities that the conversion resets. Files of up to 64 KiB are skipped, because each file
 * requires four processes and databases have thousands of small files.
 */
const DIG_HOLES = `saved=$(mktemp -d) && trap 'rm -rf "$saved"' EXIT &&
find "$1" -type f -size +128 -exec sh -ec 'for file; do
  copy() { cp --attributes-only --preserve=mode,timestamps,xattr "$1" "$2"; }
  copy "$file" "$0/file"
  if fallocate --dig-holes "$file"; then copy "$0/file" "$file"; fi
  rm "$0/file"
done' "$saved" {} +`
/**
 * Extracts only the archive entry for the directory itself, regardless of what else the archive
 * contains.
 */
const SET_ATTRIBUTES = `base64 -d |
  tar --xattrs --xattrs-include='*' --numeric-owner --no-recursion -C "$1" -xzpf - .`
const SET_OWNER = 'chown "$2" "$1" && chmod "$3" "$1"'

/** Restores a snapshot into a directory that no container uses. */
export async function restoreSnapshot(
  restic: ResticProcess,
  { id, tags }: Pick<ResticSnapshot, 'id' | 'tags'>,
  directory: string,
  noLock: boolean,
): Promise<void> {
  if (!tags.includes(EMPTY_TAG))
    await restoreFiles(restic, id, directory, { isSolid: tags.includes(SOLID_TAG), noLock })
  // Set attributes last, because restored files would otherwise inherit a default ACL.
  const input = tagValue(tags, ATTRIBUTES_TAG)
  if (input !== undefined)
    await restic.script('restoring attributes', SET_ATTRIBUTES, [directory], { input })
  const [, owner, mode] = /^(\d+:\d+):([0-7]+)$/.exec(tagValue(tags, ROOT_TAG) ?? '') ?? []
  if (owner !== undefined && mode !== undefined)
    await restic.script('restoring the owner', SET_OWNER, [directory, owner, mode])
}

async function restoreFiles(
  restic: ResticProcess,
  id: string,
  directory: string,
  { isSolid, noLock }: { readonly isSolid: boolean; readonly noLock: boolean },
): Promise<void> {
  const help = isSolid ? '' : await restic.run(['restore', '--help'], { limitMs: REQUEST_MS })
  const sparse = help.includes('--sparse') ? ['--sparse'] : []
  const args = ['restore', id, '--target', directory, '--verify', ...sparse]
  // Restoring without a lock needs no write access, and neither waits for backups nor delays them.
  let flags: readonly string[] = ['--no-lock']
  let failure: Error | undefined
  for (;;) {
    const { code, stderr } = await attemptRestore(restic, [...args, ...flags], directory)
    if (code === 0) break
    failure ??= restic.failure(stderr)
    const next = flagsForRetry(flags, stderr, directory)
    if (next.join() === flags.join() || (noLock && !next.includes('--no-lock'))) throw failure
    flags = next
    await restic.script('clearing the directory', 'find "$1" -mindepth 1 -delete', [directory])
  }
  if (!isSolid && sparse.length === 0)
    await restic.script('making files sparse', DIG_HOLES, [directory])
}

/**
 * Begins to write the files to disk while restic verifies them, which it does from memory. The
 * caller's own flush then has little left to do.
 */
async function attemptRestore(
  restic: ResticProcess,
  args: readonly string[],
  directory: string,
): Promise<CommandResult> {
  let flushing: Promise<unknown> | undefined
  const tapOutput = (output: Buffer): void => {
    if (output.includes('verifying files'))
      flushing ??= restic
        .script('sync', 'sync -f "$1"', [directory])
        .catch((error: unknown) => error)
  }
  const result = await restic.attempt(args, { tapOutput })
  // The kernel reports a write error only once, so a later flush would succeed.
  const failure = await flushing
  if (failure instanceof Error) throw failure
  return result
}

/** Returns `flags` unchanged if no flag can prevent the errors in `stderr`. */
function flagsForRetry(
  flags: readonly string[],
  stderr: string,
  directory: string,
): readonly string[] {
  // A concurrent prune may have moved the data. A repository lock blocks pruning.
  const needsLock = /<(data|index)\/|\/(data|index)\/[0-9a-f]{2}|not found in/.test(stderr)
  // These errors cannot just be ignored, because restic skips --verify after any error.
  const excluded = emptyLinksOf(stderr, directory).map(
    path => `--exclude=${path.replace(/[\\*?[]/g, '\\$&')}`,
  )
  return [...new Set([...flags, ...excluded])].filter(flag => !(needsLock && flag === '--no-lock'))
}
