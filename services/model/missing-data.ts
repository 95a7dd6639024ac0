// Data is missing if a node no longer finds a volume or host path that it is known to have had.
import type { Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'

/** @param source a volume name or an absolute host path */
export function dataName(source: string): string {
  return `${source.startsWith('/') ? 'path' : 'volume'} ${source}`
}

/** Whether the node did not start the task because its data was missing. */
export function lackedData({ status }: Task): boolean {
  return status?.reason === 'data-missing'
}

/** Lists the ways to continue when data is missing on a node. */
export function missingDataAdvice(source: string, node: string, hasBackup = false): string {
  const name = shellQuote(source)
  const restore = hasBackup
    ? `mount its disk, or restore the last backup: skein volume restore ${name}`
    : 'restore it or mount its disk'
  return `${restore}; to start with what is there now, even if it is empty, run: skein volume accept ${name} --node ${shellQuote(node)}`
}

/**
 * Reduces a path's mark to one that only requires its disk to be mounted. Returns '' for a path on
 * the root file system.
 * @param mark INODE:BIRTH_TIME:MOUNT_POINT
 */
export function diskMark(mark: string): string {
  const mountPoint = mark.split(':').slice(2).join(':')
  return mountPoint.length > 1 ? `::${mountPoint}` : ''
}

export function isDiskMark(mark: string): boolean {
  return mark.startsWith('::')
}
