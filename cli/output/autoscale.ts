import type { Service } from '../../proto/index.ts'
import {
  autoscaleText,
  decisionText,
  resumeCommand,
} from '../../services/service/autoscale-text.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { ago } from './ago.ts'

const DECISIONS_SHOWN = 3

/** The lines of `skein why` about autoscaling, with the newest decision first. */
export function autoscaleLines(service: Service, nowMs: number): readonly string[] {
  const { spec, scaling } = service
  if (!spec?.autoscale) return []
  const decisions = scaling?.decisions.slice(-DECISIONS_SHOWN).toReversed() ?? []
  return [
    `autoscaling: ${autoscaleText(spec.autoscale)}`,
    ...(spec.autoscale.suspended ? [`  next: ${resumeCommand(displayName(service))}`] : []),
    ...(scaling?.blockedBy ? [`  ${scaling.blockedBy}`] : []),
    ...decisions.map(each => `  ${ago(each.atMs, nowMs).toLowerCase()}, ${decisionText(each)}`),
  ]
}
