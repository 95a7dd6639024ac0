import { constants, type StatsFs } from 'node:fs'
import { access, statfs } from 'node:fs/promises'
import type { NodeProblem } from '../../agent/readiness.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Interfaces } from './choose-addresses.ts'
import { deviceOf } from './follow-addresses.ts'

const MIN_FREE_INODES = 100

export interface HostParts {
  readonly dataPathAddress: string
  readonly interfaces: Interfaces
  /** Directories that tasks and the engine write to. */
  readonly directories: readonly string[]
  readonly minFreeMib: number
}

/** Returns the host problems that prevent the node from starting tasks. */
export async function hostProblems(parts: HostParts): Promise<readonly NodeProblem[]> {
  const { dataPathAddress, interfaces, directories, minFreeMib } = parts
  const disks = await Promise.all(directories.map(path => diskProblem(path, minFreeMib)))
  const problems = disks.flatMap(reason => (reason === undefined ? [] : [{ part: 'disk', reason }]))
  if (deviceOf(interfaces, dataPathAddress) !== undefined) return problems
  const reason = `no interface on this host has the address ${dataPathAddress}; set another address with: skein node update --data-path-addr ADDRESS NODE`
  return [{ part: 'data path', reason }, ...problems]
}

/**
 * The message must stay the same while the problem persists, because every change to the message is
 * written to the managers' store.
 */
async function diskProblem(path: string, minFreeMib: number): Promise<string | undefined> {
  try {
    // This check fails, even for root, if the kernel has remounted the file system read-only after
    // an error.
    await access(path, constants.W_OK)
    return shortageOf(await statfs(path), path, minFreeMib)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? undefined : messageOf(error)
  }
}

export function shortageOf(
  { bavail, bsize, files, ffree }: Pick<StatsFs, 'bavail' | 'bsize' | 'files' | 'ffree'>,
  path: string,
  minFreeMib: number,
): string | undefined {
  if (bavail * bsize < minFreeMib * 1024 * 1024)
    return `less than ${minFreeMib} MiB of free space in ${path}`
  // File systems without a fixed number of inodes, such as Btrfs, report 0 for both counts.
  return files > 0 && ffree >= 0 && ffree < MIN_FREE_INODES
    ? `fewer than ${MIN_FREE_INODES} free inodes in ${path}`
    : undefined
}
