// The way to swap data that cannot be renamed.
import { dirname } from 'node:path'
import type { PathScope } from '../../../proto/index.ts'
import { QUICK_MS, runTool } from '../../tools/run-tool.ts'
import type { BackupDeps } from '../backup.ts'
import { areOnOneMount, mountsWithin } from '../checkpoint/data.ts'
import { rsyncFilters } from '../checkpoint/scope.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { runScript } from '../local-copy/tools.ts'
import { PRESERVE_FLAGS } from '../rsync.ts'
import { recordPath } from '../seed/record.ts'
import type { SwapMethod, SwapParts } from './methods.ts'

interface Selection {
  /** The name that a single file has in the staged and set-aside volumes. */
  readonly fileName: string
  /** No file outside it is copied or changed. */
  readonly scope: PathScope | undefined
}

const RSYNC = `rsync ${PRESERVE_FLAGS.join(' ')}`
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
  staged: LocalEngineVolume,
): Promise<boolean> {
  // A single file keeps its inode, and a volume with a size limit has its own XFS project.
  if (target.original !== undefined || 'size' in target.options) return false
  const [here, there] = [
    target.isHostPath ? target.path : dirname(target.path),
    dirname(staged.path),
  ]
  if ((await mountsWithin(deps, target.path)).length > 0) return false
  // Btrfs subvolumes share a mount but not a device, and bind mounts share a device.
  const devices = await runTool(deps.commands, QUICK_MS, ['stat', '-c', '%d', here, there])
  return new Set(devices.trim().split('\n')).size === 1 && areOnOneMount(deps, here, there)
}

/** Copies the data. Nothing is overwritten before a complete copy of it is on disk. */
export function byCopying(
  deps: BackupDeps,
  { target, staged, aside }: SwapParts,
  { fileName, scope }: Selection,
  signal: AbortSignal,
): SwapMethod {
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
    fill: () => mirror(staged, target),
    reopen: () => mirror(target, staged),
    unfill: () => mirror(aside, target),
    unclear: () => script('find "$1" -mindepth 1 -delete', aside.path),
  }
}
