import { type EngineStorageInfo, engineDirectories } from '../../agent/disk/engine-storage.ts'
import { type DiskSettings, type DiskSpace, isUsedAbove } from '../../agent/disk/watermarks.ts'
import { systemClock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { humanSize } from '../../services/format/size.ts'
import { queryEngine } from '../engine/http.ts'
import { measureDisks } from '../host/disk-space.ts'
import type { DaemonConfig } from '../options.ts'
import type { HostFinding } from './finding.ts'

const NEXT = 'find out what uses the space: docker system df'

/** Reports the engine's disks that are above a watermark. */
export async function checkEngineDisks(config: DaemonConfig): Promise<readonly HostFinding[]> {
  // The engine check reports an engine that does not respond.
  const info = await queryEngine(config.engineSocket, systemClock, '/info').catch(() => undefined)
  const directories = engineDirectories((info ?? {}) as EngineStorageInfo, config.containerdDir)
  try {
    const disks = await measureDisks(config.hostRoot, directories)
    return disks.flatMap(disk => evaluateDisk(disk, config))
  } catch (error) {
    return [{ part: 'disk', verdict: 'note', text: messageOf(error) }]
  }
}

export function evaluateDisk(disk: DiskSpace, settings: DiskSettings): readonly HostFinding[] {
  const free = `${humanSize(disk.freeBytes)} free in ${disk.path}`
  if (isUsedAbove(settings.diskPressurePercent, disk, settings)) {
    const text = `${free}: the disk is nearly full, so this node accepts no new tasks unless they are bound to it`
    return [{ part: 'disk', verdict: 'fault', text, next: NEXT }]
  }
  if (!isUsedAbove(settings.gcHighPercent, disk, settings)) return []
  const text = `${free}: usage is above gc-high-percent, so unused images and build cache are removed`
  return [{ part: 'disk', verdict: 'note', text, next: NEXT }]
}
