import type { Service } from '../../proto/index.ts'
import { humanDuration } from '../../services/format/duration.ts'
import { nextRunMs } from '../../services/schedule/ticks.ts'

/** Formats the next run, e.g. ` · next run in 3 hours`. Empty if there is no schedule. */
export function nextRunText(service: Service, nowMs: number): string {
  const nextMs = nextRunMs(service)
  if (nextMs === undefined) return ''
  return ` · next run in ${humanDuration(Math.max(0, nextMs - nowMs)).toLowerCase()}`
}
