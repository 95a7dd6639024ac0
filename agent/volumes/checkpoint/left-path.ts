// A stack's restore leaves the previous files of a relative path where they are. To undo it, they
// are copied to a volume, which is then exchanged like any other copy.
import type { CheckpointSource } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { SET_ASIDE_LABEL } from '../../../services/model/set-aside.ts'
import { runScript } from '../local-copy/tools.ts'
import { removeVolume } from '../replacement.ts'
import { PRESERVE_FLAGS } from '../rsync.ts'
import { COMPLETE, hasMarker, setMarker } from './copies.ts'
import type { CheckpointDeps } from './take.ts'

/** A single file keeps its name in the volume. */
const COPY = `if [ -d "$1" ]; then from="$1/"; else from="$1"; fi &&
  rsync ${PRESERVE_FLAGS.join(' ')} --sparse --delete "$from" "$2/" && sync -f "$2"`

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
  const { volumes } = deps
  const labels = { [SET_ASIDE_LABEL]: volume }
  const copy =
    (await volumes.inspect(name)) ?? (await volumes.create({ name, labels, options: {} }))
  if (copy.labels[SET_ASIDE_LABEL] !== volume)
    throw new StatusError('FailedPrecondition', `volume name ${name} is already in use on the node`)
  if (await hasMarker(deps, copy, COMPLETE)) return
  try {
    await runScript(deps, { isInUse: false, signal }, [COPY, leftAt, copy.path])
  } catch (error) {
    await removeVolume(deps, copy)
    throw error
  }
  await setMarker(deps, copy, COMPLETE, true)
}
