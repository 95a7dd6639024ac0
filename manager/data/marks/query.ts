import type { CheckData, DataMark } from '../../../proto/index.ts'
import { abortAfter } from '../../../runtime/deadline.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { orderNode } from '../volumes/node-orders.ts'

/** Asks a node to compare data with its mark, or to mark it. */
export async function queryMark(
  deps: AgentStreamDeps,
  nodeId: string,
  { source, mark, exact, volume = '', volumeId = '' }: CheckData,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<DataMark> {
  const check = { source, mark, exact: exact === true, volume, volumeId }
  const order = { moveId: '', volume: '', kind: 'check', check } as const
  const result: { found?: DataMark } = {}
  await abortAfter(deps.clock, timeoutMs, limit =>
    orderNode(deps, nodeId, order, signal ? AbortSignal.any([signal, limit]) : limit, report => {
      if (report.checked) result.found = report.checked
    }),
  )
  if (result.found) return result.found
  throw new StatusError('Unavailable', 'the node did not report a result')
}
