// Separate from defaults.ts, which needs the codecs that the console's bundle leaves out.
import type { UpdateConfig } from '../../proto/index.ts'

export const MONITOR_MS = 5000

/** Whether the user set no monitoring period, so that a new revision is watched for a minute. */
export function hasDefaultMonitor({ monitorMs, monitorSet }: UpdateConfig): boolean {
  return monitorMs === MONITOR_MS && !monitorSet
}
