// Converts the configured percentages to amounts of free space. This module performs no I/O.
// @see docs/operations/disk.md
import { humanSize } from '../../services/format/size.ts'

export interface DiskSettings {
  /** Disk usage above which collection starts. 100 disables collection. */
  readonly gcHighPercent: number
  /** Disk usage at which collection stops. */
  readonly gcLowPercent: number
  /** Disk usage above which the node accepts no new tasks. 100 disables the check. */
  readonly diskPressurePercent: number
  /** On a larger disk, the percentages apply to this size instead of the disk's size. */
  readonly diskBasisGib: number
}

export interface DiskSpace {
  readonly path: string
  readonly freeBytes: number
  /**
   * Used plus free space. Excludes blocks that are reserved for root, as the percentage of df does.
   */
  readonly sizeBytes: number
}

/** Disk pressure ends this many percentage points below the usage at which it begins. */
const HYSTERESIS_PERCENT = 2
/** A disk is exhausted once only this share of the free space at that usage is left. */
const EXHAUSTED_SHARE = 0.25
const GIB = 1024 ** 3

/** Returns the amount of free space that corresponds to a usage percentage. */
export function freeBytesAt(percent: number, disk: DiskSpace, settings: DiskSettings): number {
  return ((100 - percent) / 100) * Math.min(disk.sizeBytes, settings.diskBasisGib * GIB)
}

/** Returns the amount of free space at which disk pressure ends. */
export function freeBytesWithoutPressure(disk: DiskSpace, settings: DiskSettings): number {
  return freeBytesAt(settings.diskPressurePercent - HYSTERESIS_PERCENT, disk, settings)
}

export function isUsedAbove(percent: number, disk: DiskSpace, settings: DiskSettings): boolean {
  return disk.freeBytes < freeBytesAt(percent, disk, settings)
}

export function isDiskExhausted(disk: DiskSpace, settings: DiskSettings): boolean {
  return (
    disk.freeBytes < EXHAUSTED_SHARE * freeBytesAt(settings.diskPressurePercent, disk, settings)
  )
}

/**
 * Describes the disk that is nearly full, or returns an empty string if there is none. The text
 * stays the same while the condition persists, because every change is written to the store.
 * @param previous the result of the previous call
 */
export function diskPressure(
  disks: readonly DiskSpace[],
  settings: DiskSettings,
  previous: string,
): string {
  const { diskPressurePercent: begins } = settings
  const ends = begins - HYSTERESIS_PERCENT
  const full = disks.find(disk => isUsedAbove(previous === '' ? begins : ends, disk, settings))
  if (!full) return ''
  const subject = `${full.path} is nearly full`
  if (previous.startsWith(subject)) return previous
  return `${subject} (new tasks require ${humanSize(freeBytesAt(ends, full, settings))} of free space)`
}
