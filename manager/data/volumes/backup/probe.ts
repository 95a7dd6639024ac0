import type { ProbeStorage, VolumeReport } from '../../../../proto/index.ts'
import { withTimeout } from '../../../../runtime/deadline.ts'
import type { AgentStreamDeps } from '../../../nodes/dispatcher/streams.ts'
import { orderNode } from '../node-orders.ts'

const PROBE_MS = 3_000

/** Inspects a node's storage. Returns undefined if the node does not respond in time. */
export async function probeStorage(
  deps: AgentStreamDeps,
  nodeId: string,
  probe: ProbeStorage,
): Promise<Pick<VolumeReport, 'sameFilesystem' | 'empty'> | undefined> {
  const abort = new AbortController()
  const order = { moveId: '', volume: '', kind: 'probe', probe } as const
  const found = { sameFilesystem: false, empty: false }
  const probed = orderNode(deps, nodeId, order, abort.signal, report => {
    found.sameFilesystem ||= report.sameFilesystem
    found.empty ||= report.empty
  })
  try {
    await withTimeout(deps.clock, PROBE_MS, 'storage probe', probed)
    return found
  } catch {
    return undefined
  } finally {
    abort.abort()
  }
}
