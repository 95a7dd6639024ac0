// Reads a directory into an unverified snapshot.
//
// restic skips a file whose inode, size, mtime and ctime match the parent snapshot, although it may
// have changed if it was unsettled when that snapshot was read (see ../timestamps.ts). These files
// are given a new ctime, which makes restic read them again.
import { StatusError } from '../../../runtime/errors.ts'
import type { CommandResult } from '../../tools/commands.ts'
import { cutoffsOf, TICK_S, TIMESTAMP_FUNCTIONS, unsettledTest } from '../timestamps.ts'
import { type ReadError, readErrorsOf } from './errors.ts'
import type { Inventory } from './inventory.ts'
import { runLocking } from './locks.ts'
import type { ResticProcess, RunOptions } from './process.ts'
import {
  ATTRIBUTES_TAG,
  CLUSTER_TAG,
  EMPTY_TAG,
  FLUSHED_TAG,
  ROOT_TAG,
  SOLID_TAG,
  type ResticSnapshot,
  UNVERIFIED_TAG,
  tagValue,
} from './snapshots.ts'

const BACKUP = ['backup', '--json', '--host', 'skein']
/** restic's exit code when some files could not be included in the snapshot. */
const INCOMPLETE = 3
/**
 * Updates the ctime of the files under $1 that match the test $3, by setting their access time.
 * The -execdir and -h options avoid following any symbolic link that a container creates
 * concurrently. Prints "all" if timestamps are not exact, if the clock was set back to before $2,
 * or after an error.
 */
const MARK_RECENT = String.raw`export PATH=/usr/bin:/bin
${TIMESTAMP_FUNCTIONS}
has_exact_times "$1" || { echo all; exit; }
[ "$(date +%s)" -ge "${'$'}{2%.*}" ] || { echo all; exit; }
find "$1" -ignore_readdir_race -type f $3 -execdir touch -a -c -h {} + 2>&1 |
  grep -qv 'No such file or directory$' && echo all; true`
/**
 * Shell script that prints a timestamp later than any ctime set by MARK_RECENT, then flushes the
 * filesystem.
 */
const FLUSH = `${TIMESTAMP_FUNCTIONS}
sleep ${2 * TICK_S} && date +%s.%N && flush "$1"`
/** Prints the tags that describe the directory $1. */
const DESCRIBE = String.raw`stat -c '${ROOT_TAG}%u:%g:%a' "$1" || exit
archive() { tar --xattrs --xattrs-include='*' --no-recursion -C "$1" -cf - .; }
archive "$1" | grep -aq SCHILY.xattr && echo "${ATTRIBUTES_TAG}$(archive "$1" | gzip | base64 -w 0)"
find "$1" -type f -printf '%b %s\n' 2>/dev/null |
  awk '$1 * 512 < $2 { holes = 1; exit } END { if (!holes) print "${SOLID_TAG}" }'`
/**
 * Script that prints the first input path with a genuine backup failure: the path still exists, and
 * it is either unreadable or was created before time $2. All other paths were deleted or replaced
 * while restic was reading them.
 */
const FIRST_UNREADABLE = String.raw`cd "$1" && xargs -0 sh -c 'for path; do
  if born=$(stat -c %.3W -- "$path" 2>&1); then
    if [ -L "$path" ]; then error=
    elif [ -d "$path" ]; then error=$(ls -f -- "$path" 2>&1 >/dev/null)
    else error=$(dd if="$path" iflag=nofollow,nonblock of=/dev/null bs=1M status=none 2>&1); fi
    [ -z "$error" ] && awk "BEGIN { exit !($born >= $0) }" && continue
  else error=$born; fi
  case $error in *"No such file or directory" | *"Not a directory" | *"Is a directory") continue; esac
  printf "%s\0%s\0" "$path" "$error"; exit
done' "$2"`

export interface ResticBackupSummary {
  readonly snapshot: string
  readonly totalBytes: number
  readonly addedBytes: number
}

/** A snapshot that has been written but not yet verified. */
export interface UnverifiedSnapshot extends ResticBackupSummary {
  readonly tags: readonly string[]
  /** The snapshot's ID in the staging repository, if it was written there. */
  readonly staged?: string
}

export interface ReadOptions {
  readonly tags: readonly string[]
  /**
   * Names of files or directories next to the backed-up directory that are also stored in the root
   * of the backup.
   */
  readonly siblings?: readonly string[]
  /**
   * The result of the first backup pass. Set only for the final pass, which runs while containers
   * are suspended. The final pass runs at the daemon's priority, does not wait for a disk flush or
   * a lock, and reports the bytes added by both passes.
   */
  readonly after?: UnverifiedSnapshot
  /**
   * Makes the first pass read every file instead of marking changed ones. Two destinations would
   * take each other's marks for changes forever, and reread those files during each pause.
   */
  readonly readAll?: boolean
  /** Finds the changed files in place of restic's own comparison. It must have been taken. */
  readonly inventory?: Inventory | undefined
  /** Cancels only this backup pass, not the whole backup. */
  readonly signal?: AbortSignal
}

/** Flushes the file system of a directory. @returns the value for FLUSHED_TAG */
export async function flush(
  restic: ResticProcess,
  directory: string,
  options: RunOptions,
): Promise<string> {
  return Number(await restic.script('sync', FLUSH, [directory], options)).toFixed(3)
}

/** @throws StatusError if a file cannot be read or restic fails */
export async function readDirectory(
  restic: ResticProcess,
  directory: string,
  parent: Pick<ResticSnapshot, 'id' | 'tags'> | undefined,
  { after, signal, siblings = [], inventory, ...given }: ReadOptions,
): Promise<UnverifiedSnapshot> {
  const options: RunOptions = {
    directory,
    isUrgent: after !== undefined,
    ...(signal && { signal }),
  }
  const script = (name: string, text: string, ...args: readonly string[]): Promise<string> =>
    restic.script(name, text, [directory, ...args], options)
  const since = tagValue(parent?.tags ?? [], FLUSHED_TAG) ?? ''
  const hasParent = /^\d+\.\d+$/.test(since)
  const isMarked =
    hasParent &&
    !inventory &&
    (after !== undefined || given.readAll !== true) &&
    (await script('finding changes', MARK_RECENT, since, unsettledTest(Number(since)))) === ''
  const flushed = inventory?.flushed ?? (after ? since : await flush(restic, directory, options))
  const described = (await script('reading attributes', DESCRIBE)).trim().split('\n')
  const tags = [...given.tags, ...described, `${FLUSHED_TAG}${flushed}`, UNVERIFIED_TAG]
  if (restic.clusterId) tags.push(`${CLUSTER_TAG}${restic.clusterId}`)
  const backup = [...BACKUP, '--tag', tags.join(',')]
  const paths = ['.', ...siblings.map(name => `../${name}`)]
  const tapOutput = (output: Buffer): void => {
    const read = [...String(output).matchAll(/[{,]"bytes_done":(\d+)[,}]/g)].at(-1)?.[1]
    if (read !== undefined) restic.onProgress?.(Number(read))
  }
  const run = (args: readonly string[]): Promise<CommandResult> =>
    runLocking(restic, [...args, ...paths], { ...options, tapOutput })

  let base: readonly string[] = parent && isMarked ? ['--parent', parent.id] : ['--force']
  let earlierBytes = after?.addedBytes ?? 0
  const excludes = hasParent ? await inventory?.excludesSince(since, directory, options) : undefined
  if (parent && excludes) base = ['--ignore-inode', '--parent', parent.id]
  if (excludes && excludes.length > 0) {
    // restic reads a file that its parent lacks. Without FLUSHED_TAG, this incomplete snapshot is
    // never the parent of another backup.
    const partial = [...BACKUP, '--tag', tags.filter(tag => !tag.startsWith(FLUSHED_TAG)).join(',')]
    const summary = summaryOf((await run([...partial, ...base, ...excludes])).stdout)
    base = summary ? ['--ignore-inode', '--parent', summary.snapshot] : ['--force']
    earlierBytes += summary?.addedBytes ?? 0
  }
  let result = await run([...backup, ...base])
  const errors = readErrorsOf(result.stderr)
  const startedAt = cutoffsOf(Number(flushed)).changedS.toFixed(3)
  await requireVanished(restic, errors, [directory, startedAt], options)
  if (result.code !== 0 && result.stderr.includes('snapshot is empty')) {
    const placeholder = ['--tag', EMPTY_TAG, '--stdin', '--stdin-filename', '.skein-empty']
    result = await runLocking(restic, [...backup, ...placeholder], {
      ...options,
      hasPlaceholderInput: true,
    })
  }
  const isComplete = result.code === INCOMPLETE && result.stderr.includes('"message_type":"error"')
  const summary = summaryOf(isComplete ? result.stdout : restic.outputOf(result))
  if (!summary) throw new StatusError('Internal', 'restic did not save a snapshot')
  await inventory?.keep(directory)
  return { ...summary, addedBytes: summary.addedBytes + earlierBytes, tags }
}

/** @throws StatusError unless every error was caused by a file being deleted during the backup */
async function requireVanished(
  restic: ResticProcess,
  errors: readonly ReadError[],
  args: readonly [directory: string, startedAt: string],
  options: RunOptions,
): Promise<void> {
  const unclear = errors.filter(({ reason }) => reason !== 'no such file or directory')
  if (unclear.length === 0) return
  // JSON cannot represent a file name that is not valid UTF-8, so such a file would wrongly appear
  // to have been deleted.
  let failed = unclear.find(({ path }) => path === '' || path.includes('\ufffd'))
  if (!failed) {
    const input = unclear.map(({ path }) => `${path}\0`).join('')
    const found = await restic.script('checking files', FIRST_UNREADABLE, args, {
      ...options,
      input,
    })
    if (found === '') return
    const [path = '', error = ''] = found.split('\0')
    const reason = unclear.find(each => each.path === path)?.reason || error.split(': ').at(-1)
    failed = { path, reason: reason ?? '' }
  }
  const name = failed.path.replace(`${args[0]}/`, '')
  const reason = failed.reason.toLowerCase() || 'read error'
  throw new StatusError('Internal', `cannot read ${JSON.stringify(name)}: ${reason}`)
}

function summaryOf(stdout: string): ResticBackupSummary | undefined {
  const line = stdout.split('\n').findLast(each => each.includes('"message_type":"summary"'))
  const summary = JSON.parse(line ?? '{}') as Readonly<Record<string, string | number>>
  const snapshot = summary['snapshot_id']
  if (typeof snapshot !== 'string') return undefined
  return {
    snapshot,
    totalBytes: Number(summary['total_bytes_processed']),
    addedBytes: Number(summary['data_added']),
  }
}
