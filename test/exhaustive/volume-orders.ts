// A model node's part in a volume move. Every volume has data, and every request succeeds.
import { make } from '../../proto/codec.ts'
import { type StreamFrame, type StreamRequest, v1 } from '../../proto/index.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import type { SmallCluster } from './cluster.ts'

const COPY_MS = 300

export function serveVolumeOrder(
  cluster: SmallCluster,
  nodeId: string,
  request: StreamRequest,
): void {
  if (request.kind !== 'volume') return
  const { id: streamId, volume: order } = request
  const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
  cluster.dispatcher?.attachStream({ nodeId }, make(v1.StreamFrame, { streamId }), theirs)
  if (order.kind === 'offer')
    return ours.send(make(v1.StreamFrame, { streamId, volume: { offer: { token: 't' } } }))
  cluster.clock.after(order.kind === 'fetch' ? COPY_MS : 1, () => {
    if (cluster.agent(nodeId)?.isLost) return
    if (order.kind === 'fetch' && order.fetch.last) cluster.copies.add(`${order.volume} ${nodeId}`)
    ours.send(make(v1.StreamFrame, { streamId, volume: { reserved: true }, end: true }))
  })
}
