// The wait of a volume whose node is lost. @see docs/design/waits.md
import { type Volume, type Wait, WaitReason } from '../../proto/index.ts'
import { formatDuration } from '../resource/parse.ts'
import { displayName } from '../kinds/object-names.ts'
import { waitOf } from '../wait/wait.ts'

/** Returns why the failover has not begun, given that the volume's node is down or removed. */
export function failoverWait(volume: Volume | undefined): Wait | undefined {
  if (!volume?.failover || volume.move) return undefined
  const detail = formatDuration(volume.failover.afterMs)
  return (
    blockedFailoverWait(volume) ??
    waitOf(WaitReason.WAIT_FAILOVER, { subject: displayName(volume), detail })
  )
}

export function blockedFailoverWait(volume: Volume): Wait | undefined {
  const [subject, detail] = [displayName(volume), volume.failoverObstacle]
  return detail === '' ? undefined : waitOf(WaitReason.WAIT_BLOCKED_FAILOVER, { subject, detail })
}
