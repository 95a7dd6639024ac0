// Data is missing if a node no longer finds a volume or host path that it is known to have had.
import type { DataMark, Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'

/** @param source a volume name or an absolute host path */
export function dataName(source: string): string {
  return `${source.startsWith('/') ? 'path' : 'volume'} ${source}`
}

/** Whether the node did not start the task because its data was missing. */
export function lackedData({ status }: Task): boolean {
  return status?.reason === 'data-missing' || status?.reason === 'data-moved'
}

/** Describes what a node found in the place of its data, and the ways to continue. */
export function missingDataText(
  source: string,
  node: string,
  mark: DataMark,
  hasBackup: boolean,
  otherCopyAdvice = '',
): string {
  const advice = [otherCopyAdvice, missingDataAdvice(source, node, hasBackup, mark)]
    .filter(Boolean)
    .join('; otherwise, ')
  return `the data of ${dataName(source)} is missing on node ${node} (${mark.missing}); ${advice}`
}

/** Lists the ways to continue when data is missing on a node. */
export function missingDataAdvice(
  source: string,
  node: string,
  hasBackup = false,
  { replaced, moved }: Partial<DataMark> = {},
): string {
  const name = shellQuote(source)
  const backup = `restore the last backup: skein volume restore ${name}`
  const accept = `to start with what is there now, even if it is ${moved ? 'outdated or ' : ''}empty, run: skein volume accept ${name} --node ${shellQuote(node)}`
  if (moved) return hasBackup ? `${backup}; ${accept}` : accept
  const recover = replaced ? 'move the original directory back' : 'mount its disk'
  return `${hasBackup ? `${recover}, or ${backup}` : `restore it or ${recover}`}; ${accept}`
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

/** Starts the mark of a directory that no other directory may replace. See CheckData.exact. */
export const EXACT_PREFIX = '='

export function isExactMark(mark: string): boolean {
  return mark.startsWith(EXACT_PREFIX)
}

/** @param slot `<service>.<slot>`, or a service's name */
export function replaceAdvice(slot: string): string {
  return `if the node with its data is gone for good, start ${slot} empty on another node: skein service replace ${shellQuote(slot)}`
}
