// Describes autoscaling settings and decisions for the CLI, the events and the console.
import type { Autoscale, ScalingDecision } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'

/** For example, `2 to 10 tasks, with 20 requests in flight per task`. */
export function autoscaleText({ min, max, cpus, requests, suspended }: Autoscale): string {
  const targets = [cpus && `${cpus} CPUs`, requests && `${requests} requests in flight`]
  const text = `${min} to ${max} tasks, with ${targets.filter(Boolean).join(' or ')} per task`
  return suspended ? `suspended (${text})` : text
}

/** For example, `150 requests in flight (target: 20 per task)`. */
export function decisionReason(decision: ScalingDecision): string {
  const { from, to, cpus, requests, settings } = decision
  if (decision.unplaced) return 'no node had room for the added tasks, which held up the update'
  const loads = [
    settings?.cpus &&
      `${Number(cpus.toPrecision(3))} CPUs in use (target: ${settings.cpus} per task)`,
    settings?.requests &&
      `${Number(requests.toFixed(1))} requests in flight (target: ${settings.requests} per task)`,
  ]
  const text = loads.filter(Boolean).join(' and ')
  return to > from ? text : `at most ${text} for 5 minutes`
}

export function decisionText(decision: ScalingDecision): string {
  return `${decision.from} → ${decision.to}: ${decisionReason(decision)}`
}

export function resumeCommand(service: string): string {
  return `skein service update --autoscale resume ${shellQuote(service)}`
}

export function suspensionNotice(service: string): string {
  return `autoscaling is suspended; to resume it, run: ${resumeCommand(service)}`
}
