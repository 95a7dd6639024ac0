import { unary } from '../../proto/call.ts'
import type { LeaveClusterResponse } from '../../proto/index.ts'
import { hasCode } from '../../runtime/errors.ts'
import type { Dialer } from './dialer.ts'

const LEAVE_CALL_MS = 15_000

/** Tells the first manager that responds that this node is leaving. */
export async function sendLeave(
  dialer: Dialer,
  managers: readonly string[],
  force: boolean,
): Promise<{ readonly response?: LeaveClusterResponse; readonly failure?: unknown }> {
  let failure: unknown
  for (const address of managers) {
    try {
      const client = dialer.control(address)
      const options = { timeoutMs: LEAVE_CALL_MS }
      return { response: await unary(client, client.leaveCluster, { force }, options) }
    } catch (error) {
      failure = error
      if (!hasCode(error, 'Unavailable', 'DeadlineExceeded')) break
    }
  }
  return { failure }
}
