// The problem of a port that cannot pass to the service that now declares it.
import type { Service } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { listens, silenceText } from '../task/listening.ts'
import { displayName } from '../kinds/object-names.ts'
import { isRunningAsDesired } from '../task/task.ts'
import { type Finding, REPORT_AFTER_MS, type StatusState } from './problem.ts'

/** A successor with a wrong target port runs without an error, and never takes over. */
export function keptPortFinding(
  state: StatusState,
  { movingPorts }: Service,
  nowMs: number,
): Finding | undefined {
  for (const { port, successorId, handedOver } of movingPorts) {
    const successor = state.get('service', successorId)
    const silent = state
      .tasksOfService(successorId)
      .find(task => isRunningAsDesired(task) && !listens(task))
    const sinceMs = silent?.status?.runningAtMs ?? nowMs
    if (!port || handedOver || !successor || !silent || nowMs - sinceMs < REPORT_AFTER_MS) continue
    const name = displayName(successor)
    const message = `cannot pass port ${port.published} to ${name}: ${silenceText(silent)}`
    const remedy = `correct that service's target port; see: skein why ${shellQuote(name)}`
    return { code: 'update-waiting', message, remedy, sinceMs }
  }
  return undefined
}
