// The engine volumes that hold a checkpoint's copies, and the files next to their data.
import { dirname } from 'node:path'
import type { CheckpointSource } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import { isCopyName } from '../../../services/model/checkpoint.ts'
import { SET_ASIDE_LABEL } from '../../../services/model/set-aside.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { type CopyPass, runScript } from '../local-copy/tools.ts'
import { COMPLETE, moveData, removeVolume } from '../replacement.ts'
import { LONG_MS, runTool, type WorkspaceDeps } from '../workspace.ts'

export { COMPLETE }
/** A file that an exchange deletes first, so that it can create a volume on a full disk. */
export const SPARE = 'spare'
export const SPARE_BYTES: number = 4 * 2 ** 20
/** The bytes are random, because some file systems compress zeros. */
const MAKE_SPARE = `[ -s "$1" ] || head -c ${SPARE_BYTES} /dev/urandom > "$1"`

export function besideData({ path }: LocalEngineVolume, name: string): string {
  return `${dirname(path)}/.skein-${name}`
}

export async function addSpare(
  deps: WorkspaceDeps,
  copy: LocalEngineVolume,
  pass: CopyPass,
): Promise<void> {
  await runScript(deps, pass, [MAKE_SPARE, besideData(copy, SPARE)])
}

export async function hasMarker(
  { hostFiles }: WorkspaceDeps,
  volume: LocalEngineVolume,
  name: string,
): Promise<boolean> {
  return (await hostFiles.kind(besideData(volume, name))) !== ''
}

export async function setMarker(
  { commands }: WorkspaceDeps,
  volume: LocalEngineVolume,
  name: string,
  isSet: boolean,
): Promise<void> {
  const script = `${isSet ? 'touch "$1" && sync' : 'rm -f'} "$1" && sync "$(dirname "$1")"`
  await runTool(commands, LONG_MS, shellCommand(script, besideData(volume, name)))
}

/** @throws StatusError FailedPrecondition if the copy is missing or incomplete */
export async function requireComplete(
  deps: WorkspaceDeps,
  source: CheckpointSource,
): Promise<LocalEngineVolume> {
  const copy = await deps.volumes.inspect(source.copy)
  const hasData = copy && (await deps.hostFiles.kind(copy.path)) === 'directory'
  if (hasData && (await hasMarker(deps, copy, COMPLETE))) return copy
  const problem = hasData ? 'is incomplete' : 'has been removed from the node'
  throw new StatusError('FailedPrecondition', `the copy of ${nameOf(source)} ${problem}`)
}

export function nameOf({ volume, directory }: CheckpointSource): string {
  return directory || `volume ${volume}`
}

/** @throws StatusError InvalidArgument if a request would overwrite or delete a user's volume */
export function requireCopyNames(sources: readonly Pick<CheckpointSource, 'copy'>[]): void {
  const other = sources.find(({ copy }) => !isCopyName(copy))
  if (other)
    throw new StatusError('InvalidArgument', `volume ${other.copy} is not a checkpoint's copy`)
}

/** @throws StatusError FailedPrecondition if a container refers to one of the copies */
export async function removeCopies(
  deps: WorkspaceDeps,
  sources: readonly Pick<CheckpointSource, 'copy'>[],
): Promise<void> {
  requireCopyNames(sources)
  const kept: string[] = []
  for (const { copy: name } of sources) {
    const copy = await deps.volumes.inspect(name)
    if (!copy) continue
    // The engine needs free space in order to record the removal.
    const files = [besideData(copy, COMPLETE), besideData(copy, SPARE)]
    await runTool(deps.commands, LONG_MS, ['rm', '-f', ...files])
    if (!(await removeVolume(deps, copy))) kept.push(name)
  }
  if (kept.length === 0) return
  const message = `cannot remove volume ${kept.join(', ')}; remove the containers that mount it`
  throw new StatusError('FailedPrecondition', message)
}

/** Renames copies to ordinary volumes, which are labeled as set aside. */
export async function setCopiesAside(
  deps: WorkspaceDeps,
  sources: readonly CheckpointSource[],
): Promise<void> {
  requireCopyNames(sources)
  for (const source of sources) {
    const { volume, aside: name } = source
    const copy = await deps.volumes.inspect(source.copy)
    const known = await deps.volumes.inspect(name)
    if (known && known.labels[SET_ASIDE_LABEL] !== volume)
      throw new StatusError('FailedPrecondition', `volume name ${name} is already in use`)
    // The marker is removed after the rename, and before the copy's directory is created again.
    const hasData =
      copy &&
      (await hasMarker(deps, copy, COMPLETE)) &&
      (await deps.hostFiles.kind(copy.path)) === 'directory'
    if (!hasData && !known)
      throw new StatusError('NotFound', `the copy of ${volume} has been removed from the node`)
    if (hasData) {
      const labels = { [SET_ASIDE_LABEL]: volume }
      await moveData(
        deps,
        copy,
        known ?? (await deps.volumes.create({ name, labels, options: {} })),
      )
    }
    if (copy) await setMarker(deps, copy, COMPLETE, false)
    await removeCopies(deps, [source])
  }
}
