// The ways to exchange data. Every action can be interrupted, and then repeated or undone.
import { dirname } from 'node:path'
import type { PathScope } from '../../../proto/index.ts'
import type { BackupDeps } from '../backup.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { runScript } from '../local-copy/tools.ts'
import { moveData } from '../replacement.ts'
import { PRESERVE_FLAGS } from '../rsync.ts'
import { recordPath } from '../seed/record.ts'
import { QUICK_MS, runTool } from '../workspace.ts'
import { besideData, COMPLETE, setMarker } from './copies.ts'
import { areOnOneMount, mountsWithin } from './data.ts'
import { rsyncFilters } from './scope.ts'

export interface ExchangeParts {
  readonly target: LocalEngineVolume
  readonly copy: LocalEngineVolume
  readonly aside: LocalEngineVolume
  /** The name that a single file has in the copy and in `aside`. */
  readonly fileName: string
}

/** An exchange runs the first three actions, and is undone by the other three. */
export interface ExchangeMethod {
  /** Prepares the empty `aside`. It changes no data. */
  begin(): Promise<void>
  /** Brings the target's data into `aside`. */
  clear(): Promise<void>
  /** Brings the copy's data into the target. */
  fill(): Promise<void>
  /** Returns from the removal of the copy to the end of fill(). */
  reopen(): Promise<void>
  unfill(): Promise<void>
  /** Leaves `aside` without data. */
  unclear(): Promise<void>
}

const RSYNC = `rsync ${PRESERVE_FLAGS.join(' ')}`
/** Gives the directory $2 the attributes of the directory $1. */
const ATTRIBUTES = `${RSYNC} --no-recursive --dirs --exclude='*' "$1/" "$2/" && sync "$2"`
/** Moves the entries of $3 into $2, and gives it the attributes of $1. */
const MOVE_ENTRIES = `find "$3" -mindepth 1 -maxdepth 1 -exec mv -t "$2" {} + &&
  ${ATTRIBUTES} && sync "$3"`
/** Replaces the contents of $2. Mount points cannot be deleted, so they are only emptied. */
const MIRROR = `mkdir -p "$2" && { find "$2" -mindepth 1 -delete 2>/dev/null
  ${RSYNC} --sparse --delete "$1/" "$2/"; }`
/** Like MIRROR, but only for what the filters after $2 select. */
const MIRROR_PART = `from=$1 to=$2 && shift 2 && mkdir -p "$to" &&
  ${RSYNC} --sparse --ignore-times --delete-before --force "$@" "$from/" "$to/"`
const MIRROR_RECORD = 'rm -rf "$2" && if [ -d "$1" ]; then cp -aT "$1" "$2"; fi'
const OVERWRITE = `${RSYNC} --inplace --whole-file --ignore-times "$1" "$2"`

/** Whether the data can be renamed between the target and the engine's other volumes. */
export async function canRename(
  deps: BackupDeps,
  target: LocalEngineVolume,
  copy: LocalEngineVolume,
): Promise<boolean> {
  // A single file keeps its inode, and a volume with a size limit has its own XFS project.
  if (target.original !== undefined || 'size' in target.options) return false
  const [here, there] = [target.isHostPath ? target.path : dirname(target.path), dirname(copy.path)]
  if ((await mountsWithin(deps, target.path)).length > 0) return false
  // Btrfs subvolumes share a mount but not a device, and bind mounts share a device.
  const devices = await runTool(deps.commands, QUICK_MS, ['stat', '-c', '%d', here, there])
  return new Set(devices.trim().split('\n')).size === 1 && areOnOneMount(deps, here, there)
}

/** Renames the data directories of engine volumes. One of the three is missing in the meantime. */
export function byRenamingVolumes(deps: BackupDeps, parts: ExchangeParts): ExchangeMethod {
  const { target, copy, aside } = parts
  const move = async (from: LocalEngineVolume, to: LocalEngineVolume): Promise<void> => {
    if ((await deps.hostFiles.kind(from.path)) !== '') return moveData(deps, from, to)
    // The record moves first, so an interrupted move in the other direction may have moved it.
    const script = 'if [ -d "$1" ]; then mv -T "$1" "$2" && sync "$(dirname "$2")"; fi'
    await run(deps, script, recordPath(from.path), recordPath(to.path))
  }
  const vacate = '{ [ ! -e "$1" ] || rmdir "$1"; } && mkdir -p "$2"'
  return {
    begin: () => run(deps, vacate, aside.path, target.path),
    clear: () => move(target, aside),
    fill: () => setMarker(deps, copy, COMPLETE, false).then(() => move(copy, target)),
    reopen: () => run(deps, vacate, copy.path, target.path),
    unfill: () => move(target, copy),
    unclear: () => move(aside, target),
  }
}

/**
 * Renames the entries of the user's directory, which keeps its inode. That changes the times of the
 * directories, so their attributes are first saved on empty ones.
 */
export function byRenamingEntries(deps: BackupDeps, parts: ExchangeParts): ExchangeMethod {
  const { target, copy, aside } = parts
  const [oldRoot, newRoot] = [besideData(aside, 'root'), besideData(copy, 'root')]
  return {
    async begin() {
      await run(deps, ATTRIBUTES, target.path, oldRoot)
      await run(deps, ATTRIBUTES, copy.path, newRoot)
    },
    clear: () => run(deps, MOVE_ENTRIES, oldRoot, aside.path, target.path),
    async fill() {
      await setMarker(deps, copy, COMPLETE, false)
      await run(deps, MOVE_ENTRIES, newRoot, target.path, copy.path)
    },
    reopen: () => run(deps, `mkdir -p "$3" && ${ATTRIBUTES}`, target.path, newRoot, copy.path),
    unfill: () => run(deps, MOVE_ENTRIES, newRoot, copy.path, target.path),
    unclear: () => run(deps, MOVE_ENTRIES, oldRoot, target.path, aside.path),
  }
}

/** Copies the data. Nothing is overwritten before a complete copy of it is on disk. */
export function byCopying(
  deps: BackupDeps,
  { target, copy, aside, fileName }: ExchangeParts,
  signal: AbortSignal,
  scope?: PathScope,
): ExchangeMethod {
  const script = async (text: string, ...args: readonly string[]): Promise<void> => {
    await runScript(deps, { isInUse: false, signal }, [text, ...args])
  }
  const fileIn = ({ original, path }: LocalEngineVolume): string =>
    original ?? `${path}/${fileName}`
  // The seed record describes the project's files, so it stays with them if they are left out.
  const hasRecord = !target.isHostPath && (scope?.only.includes('') ?? true)
  const mirror = async (from: LocalEngineVolume, to: LocalEngineVolume): Promise<void> => {
    if (target.original !== undefined) await script(OVERWRITE, fileIn(from), fileIn(to))
    else if (!scope) await script(MIRROR, from.path, to.path)
    else if (scope.only.length > 0)
      await script(MIRROR_PART, from.path, to.path, ...rsyncFilters(scope))
    if (hasRecord) await script(MIRROR_RECORD, recordPath(from.path), recordPath(to.path))
    const nested = (await mountsWithin(deps, to.path)).map(({ point }) => point)
    await script('sync -f "$@"', to.original ?? to.path, ...nested)
  }
  return {
    begin: () => Promise.resolve(),
    clear: () => mirror(target, aside),
    fill: () => mirror(copy, target),
    reopen: () => mirror(target, copy),
    unfill: () => mirror(aside, target),
    unclear: () => script('find "$1" -mindepth 1 -delete', aside.path),
  }
}

/** Renames take only moments, so they are not cancelled. */
async function run(deps: BackupDeps, script: string, ...args: readonly string[]): Promise<void> {
  const pass = { isInUse: false, signal: new AbortController().signal }
  await runScript(deps, pass, [script, ...args])
}
