// The files of an engine volume: its data directory, and the seed record and markers next to it.
import { dirname } from 'node:path'
import type { HostFiles } from '../../../runtime/host-files.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import type { Commands } from '../../tools/commands.ts'
import { LONG_MS, runTool } from '../../tools/run-tool.ts'
import type { EngineVolumes, LocalEngineVolume } from '../engine-volumes.ts'
import { recordPath } from '../seed/record.ts'

export interface VolumeFileDeps {
  readonly volumes: EngineVolumes
  readonly commands: Commands
  readonly hostFiles: HostFiles
}

/** Marks a volume that has all of its data on disk. Markers are empty, so they need no blocks. */
export const COMPLETE = 'complete'

/**
 * Moves the seed record from $3 to $4, then moves the directory $1 to $2, which must be empty or
 * missing. With this order, an interrupted script leaves the data in place, so both steps are
 * repeated.
 */
export const RENAME = 'if [ -d "$3" ]; then rm -rf "$4" && mv -T "$3" "$4"; fi && mv -T "$1" "$2"'

/** Returns the arguments of RENAME. */
export function renamedPaths(from: LocalEngineVolume, to: LocalEngineVolume): readonly string[] {
  return [from.path, to.path, recordPath(from.path), recordPath(to.path)]
}

/** Runs a script that cannot be cancelled, and returns its output. */
export function runShell(
  { commands }: Pick<VolumeFileDeps, 'commands'>,
  script: string,
  ...args: readonly string[]
): Promise<string> {
  return runTool(commands, LONG_MS, shellCommand(script, ...args))
}

export function besideData({ path }: LocalEngineVolume, name: string): string {
  return `${dirname(path)}/.skein-${name}`
}

export async function hasMarker(
  { hostFiles }: VolumeFileDeps,
  volume: LocalEngineVolume,
  name: string,
): Promise<boolean> {
  return (await hostFiles.kind(besideData(volume, name))) !== ''
}

export async function setMarker(
  deps: VolumeFileDeps,
  volume: LocalEngineVolume,
  name: string,
  isSet: boolean,
): Promise<void> {
  const script = `${isSet ? 'touch "$1" && sync' : 'rm -f'} "$1" && sync "$2"`
  await runShell(deps, script, besideData(volume, name), dirname(volume.path))
}

/** A volume has no directory while its data is renamed to another volume. */
export async function hasDirectory(
  { hostFiles }: VolumeFileDeps,
  { path }: LocalEngineVolume,
): Promise<boolean> {
  return (await hostFiles.kind(path)) === 'directory'
}

/** @param ignored the name of a file that is not data */
export async function hasData(
  deps: VolumeFileDeps,
  volume: LocalEngineVolume,
  ignored = '',
): Promise<boolean> {
  if (!(await hasDirectory(deps, volume))) return false
  const find = ['find', volume.path, '-mindepth', '1', '-not', '-name', ignored, '-print', '-quit']
  return (await runTool(deps.commands, LONG_MS, find)) !== ''
}

/** Moves a volume's data and seed record to a volume that has no data. */
export async function moveData(
  deps: VolumeFileDeps,
  from: LocalEngineVolume,
  to: LocalEngineVolume,
): Promise<void> {
  const parents = [dirname(from.path), dirname(to.path)]
  await runShell(deps, `${RENAME} && sync "$5" "$6"`, ...renamedPaths(from, to), ...parents)
}

/**
 * Deletes a volume's seed record, and then its data. If the record outlived the files that it
 * lists, it would look as if containers had deleted them.
 */
export async function deleteData(deps: VolumeFileDeps, { path }: LocalEngineVolume): Promise<void> {
  const script = 'rm -rf "$2" && mkdir -p "$1" && find "$1" -mindepth 1 -delete'
  await runShell(deps, script, path, recordPath(path))
}

/**
 * Removes a volume. Its directory is recreated first, because the engine cannot remove a volume
 * whose directory is missing.
 * @returns false if a container references the volume
 */
export async function removeVolume(
  { commands, volumes }: VolumeFileDeps,
  { name, path }: LocalEngineVolume,
): Promise<boolean> {
  await runTool(commands, LONG_MS, ['mkdir', '-p', path])
  return volumes.remove(name)
}
