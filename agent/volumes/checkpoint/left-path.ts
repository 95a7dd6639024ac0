// A stack's restore leaves the previous files of a relative path where they are. To undo it, they
// are copied to a volume, which is then exchanged like any other copy.
import type { CheckpointSource } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { runScript } from '../local-copy/tools.ts'
import { PRESERVE_FLAGS } from '../rsync.ts'
import { openAside } from '../swap/aside.ts'
import { removeVolume, COMPLETE, hasMarker, setMarker } from '../swap/files.ts'
import type { CheckpointDeps } from './take.ts'

/** A single file keeps its name in the volume. The files of an earlier attempt may be outdated. */
const COPY = `if [ -d "$1" ]; then from="$1/"; else from="$1"; fi &&
  rsync ${PRESERVE_FLAGS.join(' ')} --sparse --ignore-times --delete "$from" "$2/" && sync -f "$2"`

/** @throws StatusError FailedPrecondition if the user has deleted the files */
export async function requireLeftPath(deps: CheckpointDeps, path: string): Promise<void> {
  if ((await deps.hostFiles.kind(path)) !== '') return
  throw new StatusError(
    'FailedPrecondition',
    `${path}, which had the replaced data, does not exist`,
  )
}

export async function copyLeftPath(
  deps: CheckpointDeps,
  { volume, copy: name, leftAt }: CheckpointSource,
  signal: AbortSignal,
): Promise<void> {
  if (!leftAt) return
  await requireLeftPath(deps, leftAt)
  const copy = await openAside(deps, name, volume)
  if (await hasMarker(deps, copy, COMPLETE)) return
  try {
    await runScript(deps, { isInUse: false, signal }, [COPY, leftAt, copy.path])
  } catch (error) {
    await removeVolume(deps, copy)
    throw error
  }
  await setMarker(deps, copy, COMPLETE, true)
}
