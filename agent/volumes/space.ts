// Keeps checkpoints, restores and moves from filling a disk.
import { dirname } from 'node:path'
import { sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { humanSize } from '../../services/format/size.ts'
import { type DiskSettings, freeBytesWithoutPressure } from '../disk/watermarks.ts'
import { type HolderDeps, reserveOf } from './holder/repositories.ts'
import { type CopyPass, runScript } from './local-copy/tools.ts'

const WATCH_MS = 100
/** `du` fails if a file vanishes while it runs, but still prints the total. */
const MEASURE = 'du -sB1 "$1" 2>/dev/null | cut -f 1'

export interface SpaceDeps extends Pick<HolderDeps, 'clock' | 'commands' | 'largeFiles'> {
  readonly diskSettings?: DiskSettings
}

/** Returns the disk space that a file or directory occupies. */
export async function usedBytes(deps: SpaceDeps, pass: CopyPass, path: string): Promise<number> {
  return Number.parseInt(await runScript(deps, pass, [MEASURE, path]), 10) || 0
}

/** Returns the free space on the disk of `directory`, and how much of it must stay free. */
export async function diskSpace(
  { largeFiles, diskSettings }: SpaceDeps,
  directory: string,
): Promise<{ readonly freeBytes: number; readonly reserveBytes: number }> {
  const { freeBytes, totalBytes } = await largeFiles.space(directory)
  const disk = { path: directory, freeBytes, sizeBytes: totalBytes }
  const forTasks = diskSettings ? freeBytesWithoutPressure(disk, diskSettings) : 0
  return { freeBytes, reserveBytes: Math.ceil(Math.max(reserveOf(totalBytes), forTasks)) }
}

/** Returns the engine's directory of volumes, which exists even while a volume's data is renamed. */
export function diskOf(volumePath: string): string {
  return dirname(dirname(volumePath))
}

/**
 * Runs `fill`, which writes a volume's data, unless that would use the disk's reserve.
 * @param totalBytes the size of the complete data, or 0 if it is unknown
 * @throws StatusError ResourceExhausted
 */
export async function fillWithinReserve(
  deps: SpaceDeps,
  { path, totalBytes }: { readonly path: string; readonly totalBytes: number },
  signal: AbortSignal,
  fill: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const disk = diskOf(path)
  const writtenBytes = totalBytes > 0 ? await usedBytes(deps, { isInUse: true, signal }, path) : 0
  await requireSpace(deps, disk, Math.max(0, totalBytes - writtenBytes))
  await whileSpaceLasts(deps, disk, signal, () => undefined, fill)
  await requireSpace(deps, disk, 0)
}

/**
 * Checks that the disk of `directory` keeps its reserve after `neededBytes` have been written.
 * @throws StatusError ResourceExhausted
 */
export async function requireSpace(
  deps: SpaceDeps,
  directory: string,
  neededBytes: number,
): Promise<void> {
  const { freeBytes, reserveBytes: reserve } = await diskSpace(deps, directory)
  if (freeBytes - neededBytes >= reserve) return
  const needs = neededBytes > 0 ? `needs ${humanSize(neededBytes)} and ` : ''
  const message = `not enough disk space in ${directory}: copying the data ${needs}must leave ${humanSize(reserve)} free, but only ${humanSize(freeBytes)} is free`
  throw new StatusError('ResourceExhausted', message)
}

/**
 * Runs `work`, and aborts it if the disk falls below its reserve, because data can grow while it is
 * being copied.
 */
export async function whileSpaceLasts<T>(
  deps: SpaceDeps,
  directory: string | undefined,
  signal: AbortSignal,
  onCheck: () => void,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const ended = new AbortController()
  const either = AbortSignal.any([signal, ended.signal])
  let shortage: unknown
  const watch = async (path: string): Promise<void> => {
    while (!either.aborted) {
      await requireSpace(deps, path, 0)
      onCheck()
      await sleep(deps.clock, WATCH_MS, either)
    }
  }
  const onFailure = (error: unknown): void => {
    if (!either.aborted) shortage = error
    ended.abort()
  }
  const watching = directory === undefined ? undefined : watch(directory).catch(onFailure)
  try {
    return await work(either)
  } catch (error) {
    throw shortage ?? error
  } finally {
    ended.abort()
    await watching
  }
}
