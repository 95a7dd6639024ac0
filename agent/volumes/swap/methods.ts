// The ways to swap data by renaming it. Each action can be interrupted, then repeated or undone.
import { dirname } from 'node:path'
import { StatusError } from '../../../runtime/errors.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { runScript } from '../local-copy/tools.ts'
import { PRESERVE_FLAGS } from '../rsync.ts'
import { hasRecord, recordPath } from '../seed/record.ts'
import { moveAside } from './aside.ts'
import {
  besideData,
  COMPLETE,
  hasData,
  hasDirectory,
  moveData,
  RENAME,
  renamedPaths,
  runShell,
  setMarker,
  type VolumeFileDeps,
} from './files.ts'
import { reservationName } from './staging.ts'

export interface SwapParts {
  readonly target: LocalEngineVolume
  readonly staged: LocalEngineVolume
  readonly aside: LocalEngineVolume
}

/** A swap runs the first three actions, and is undone by the other three. */
export interface SwapMethod {
  /** Prepares the empty `aside`. It changes no data. */
  begin(): Promise<void>
  /** Brings the target's data into `aside`. */
  clear(): Promise<void>
  /** Brings the staged data into the target. */
  fill(): Promise<void>
  /** Returns from the removal of the staged volume to the end of fill(). */
  reopen(): Promise<void>
  unfill(): Promise<void>
  /** Leaves `aside` without data. */
  unclear(): Promise<void>
}

/** Gives the directory $2 the attributes of the directory $1. */
const ATTRIBUTES = `rsync ${PRESERVE_FLAGS.join(' ')} --no-recursive --dirs --exclude='*' "$1/" "$2/" &&
  sync "$2"`
/** Moves the entries of $3 into $2, and gives it the attributes of $1. */
const MOVE_ENTRIES = `find "$3" -mindepth 1 -maxdepth 1 -exec mv -t "$2" {} + &&
  ${ATTRIBUTES} && sync "$3"`
/** Removes the reservation $5, renames, and flushes $6. It is all that a move's swap has to run. */
const PUT_IN_PLACE = `rm -f "$5" && ${RENAME} && sync "$6"`
/** Renames $1 to $2, and flushes $3. */
const TAKE_BACK = 'mkdir -p "$1" && mv -T "$1" "$2" && sync "$3"'
/** Creates the directory $1 with the owner and mode of $2, unless it exists. */
const RECREATE = `mkdir -p "$2" &&
  if [ ! -d "$1" ]; then mkdir "$1" && chown --reference="$2" "$1" && chmod --reference="$2" "$1"; fi`

/**
 * Renames the staged directory over that of a volume without data, so nothing is set aside. The
 * rename fails if a container has written to the volume since, and an undo keeps those files.
 */
export function intoEmptyVolume(
  deps: VolumeFileDeps,
  { target, staged }: Omit<SwapParts, 'aside'>,
): SwapMethod {
  const reservation = reservationName(staged.name)
  const removeSeedRecord = async (): Promise<void> => {
    if (await hasRecord(deps, target.path)) await run(deps, 'rm -rf "$1"', recordPath(target.path))
  }
  return {
    begin: () => Promise.resolve(),
    clear: () => requireEmpty(deps, target, staged.name).then(removeSeedRecord),
    async fill() {
      if (!(await hasDirectory(deps, staged))) return
      const more = [`${target.path}/${reservation}`, dirname(target.path)]
      await runShell(deps, PUT_IN_PLACE, ...renamedPaths(staged, target), ...more)
    },
    reopen: () => Promise.resolve(),
    async unfill() {
      const isFilled = !(await hasDirectory(deps, staged))
      // Staged data that is used again is updated first, which also copies its seed record.
      if (isFilled || !(await hasData(deps, target, reservation))) await removeSeedRecord()
      if (isFilled) await run(deps, TAKE_BACK, target.path, staged.path, dirname(staged.path))
    },
    unclear: () => run(deps, RECREATE, target.path, staged.path),
  }
}

/**
 * @param staging the name of the staging volume for which the volume may be reserved
 * @throws StatusError FailedPrecondition if the volume has data
 */
export async function requireEmpty(
  deps: VolumeFileDeps,
  volume: LocalEngineVolume,
  staging: string,
): Promise<void> {
  if (!(await hasData(deps, volume, reservationName(staging)))) return
  const message = `this node already has a volume named ${volume.name} that contains other data, which may be newer; to use it instead, see: skein volume settle --help; otherwise, move its data to a volume with a different name, or remove it from the node`
  throw new StatusError('FailedPrecondition', message)
}

/** Renames the data directories of engine volumes. One of the three is missing in the meantime. */
export function byRenamingVolumes(deps: VolumeFileDeps, parts: SwapParts): SwapMethod {
  const { target, staged, aside } = parts
  const move = async (from: LocalEngineVolume, to: LocalEngineVolume): Promise<void> => {
    if ((await deps.hostFiles.kind(from.path)) !== '') return moveData(deps, from, to)
    // The record moves first, so an interrupted move in the other direction may have moved it.
    const script = 'if [ -d "$1" ]; then mv -T "$1" "$2" && sync "$(dirname "$2")"; fi'
    await run(deps, script, recordPath(from.path), recordPath(to.path))
  }
  const vacate = '{ [ ! -e "$1" ] || rmdir "$1"; } && mkdir -p "$2"'
  return {
    begin: () => run(deps, vacate, aside.path, target.path),
    async clear() {
      // If both have data, the volume has been created again since an earlier attempt.
      if (await hasData(deps, aside)) await moveAside(deps, target, aside.name)
      await move(target, aside)
    },
    fill: () => setMarker(deps, staged, COMPLETE, false).then(() => move(staged, target)),
    reopen: () => run(deps, vacate, staged.path, target.path),
    unfill: () => move(target, staged),
    unclear: () => move(aside, target),
  }
}

/**
 * Renames the entries of the user's directory, which keeps its inode. That changes the times of the
 * directories, so their attributes are first saved on empty ones.
 */
export function byRenamingEntries(deps: VolumeFileDeps, parts: SwapParts): SwapMethod {
  const { target, staged, aside } = parts
  const [oldRoot, newRoot] = [besideData(aside, 'root'), besideData(staged, 'root')]
  return {
    async begin() {
      await run(deps, ATTRIBUTES, target.path, oldRoot)
      await run(deps, ATTRIBUTES, staged.path, newRoot)
    },
    clear: () => run(deps, MOVE_ENTRIES, oldRoot, aside.path, target.path),
    async fill() {
      await setMarker(deps, staged, COMPLETE, false)
      await run(deps, MOVE_ENTRIES, newRoot, target.path, staged.path)
    },
    reopen: () => run(deps, `mkdir -p "$3" && ${ATTRIBUTES}`, target.path, newRoot, staged.path),
    unfill: () => run(deps, MOVE_ENTRIES, newRoot, staged.path, target.path),
    unclear: () => run(deps, MOVE_ENTRIES, oldRoot, target.path, aside.path),
  }
}

/** Renames take only moments, so they are not cancelled. */
async function run(
  deps: VolumeFileDeps,
  script: string,
  ...args: readonly string[]
): Promise<void> {
  const pass = { isInUse: false, signal: new AbortController().signal }
  await runScript(deps, pass, [script, ...args])
}
