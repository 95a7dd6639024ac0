import { make } from '../../../proto/codec.ts'
import {
  type StreamFrame,
  v1,
  type VolumeOffer,
  type VolumeOrder,
  type VolumeReport,
} from '../../../proto/index.ts'
import { frameError } from '../../../proto/status.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Duplex } from '../../../runtime/duplex.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'

/**
 * How long to wait for a progress report from a node that is executing a volume request. Nodes
 * report every second.
 */
const REPORT_TIMEOUT_MS = 15_000

/** Dependencies of a control loop that sends requests to nodes. */
export type NodeLoopDeps = LoopDeps & AgentStreamDeps

/**
 * Sends a volume request to a node and resolves when the node has completed it.
 * @throws StatusError the error reported by the node, or Unavailable if the node is not connected,
 * disconnects or stops responding
 */
export async function orderNode(
  deps: AgentStreamDeps,
  nodeId: string,
  order: VolumeOrder,
  signal: AbortSignal,
  onReport: (report: VolumeReport) => void = () => undefined,
): Promise<void> {
  const id = newId(deps.random)
  const stream = await deps.openStream(nodeId, { id, kind: 'volume', volume: order })
  return awaitCompletion(deps.clock, stream, signal, onReport)
}

/**
 * Sends each node its part of one operation. A node that reaches a barrier waits there until all
 * the others have reached it too (agent/volumes/barrier.ts). If one node fails, all are cancelled.
 * @param orders by node ID. Set `together` to false in all of them to do without barriers.
 * @param onBarrier is called when all nodes are waiting at a barrier
 * @throws NodeError for the first node that fails (see orderNode())
 */
export async function orderNodes(
  deps: AgentStreamDeps,
  orders: ReadonlyMap<string, VolumeOrder>,
  signal: AbortSignal,
  onReport: (nodeId: string, report: VolumeReport) => void,
  onBarrier: () => void = () => undefined,
): Promise<void> {
  const failed = new AbortController()
  const either = AbortSignal.any([signal, failed.signal])
  let waiting: (() => void)[] = []
  const run = async (nodeId: string, order: VolumeOrder): Promise<void> => {
    const id = newId(deps.random)
    const volume = { together: true, ...order }
    const stream = await deps.openStream(nodeId, { id, kind: 'volume', volume })
    await awaitCompletion(deps.clock, stream, either, report => {
      const { atBarrier } = report
      if (!atBarrier) return onReport(nodeId, report)
      waiting.push(() => stream.send(make(v1.StreamFrame, { openBarrier: atBarrier })))
      if (waiting.length < orders.size) return
      const opened = waiting
      waiting = []
      onBarrier()
      for (const open of opened) open()
    })
  }
  await Promise.all(
    [...orders].map(([nodeId, order]) =>
      run(nodeId, order).catch((cause: unknown) => failed.abort(new NodeError(nodeId, cause))),
    ),
  )
  failed.signal.throwIfAborted()
}

/** The failure of one of several nodes. */
export class NodeError extends StatusError {
  readonly nodeId: string

  constructor(nodeId: string, cause: unknown) {
    const { code, message, reason } = toStatusError(cause)
    super(code, message, { cause, ...(reason && { reason }) })
    this.nodeId = nodeId
  }
}

/**
 * Instructs a node to make a volume available to another node. The volume remains available until
 * `close` is called.
 * @throws StatusError see orderNode()
 */
export async function openOffer(
  deps: AgentStreamDeps,
  nodeId: string,
  order: VolumeOrder,
  signal: AbortSignal,
): Promise<{ readonly offer: VolumeOffer; close(): void }> {
  const closing = new AbortController()
  const offer = new Promise<VolumeOffer>((resolve, reject) => {
    const either = AbortSignal.any([signal, closing.signal])
    orderNode(deps, nodeId, order, either, report => {
      if (report.offer) resolve(report.offer)
    }).then(
      () => reject(new StatusError('Unavailable', 'the source node stopped serving the volume')),
      reject,
    )
  })
  return { offer: await offer, close: () => closing.abort() }
}

function awaitCompletion(
  clock: Clock,
  stream: Duplex<StreamFrame, StreamFrame>,
  signal: AbortSignal,
  onReport: (report: VolumeReport) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    let cancel = (): void => undefined
    const end = (error?: StatusError): void => {
      cancel()
      signal.removeEventListener('abort', onAbort)
      if (error) reject(error)
      else resolve()
      stream.end()
    }
    const onAbort = (): void =>
      end(new StatusError('Cancelled', 'the volume operation was cancelled'))
    const resetTimeout = (): void => {
      cancel()
      const timeoutError = new StatusError('Unavailable', 'the node stopped responding')
      cancel = clock.after(REPORT_TIMEOUT_MS, () => end(timeoutError))
    }
    resetTimeout()
    signal.addEventListener('abort', onAbort)
    stream.onMessage(frame => {
      resetTimeout()
      if (frame.error !== '') end(frameError(frame))
      else if (frame.volume) onReport(frame.volume)
      if (frame.end) end()
    })
    stream.onEnd(error =>
      end(
        error ??
          new StatusError(
            'Unavailable',
            'the node closed the connection before the operation finished',
          ),
      ),
    )
    if (signal.aborted) onAbort()
  })
}

const TRANSIENT_CODES = new Set(['Unavailable', 'DeadlineExceeded', 'Cancelled', 'Aborted'])

/** Whether retrying the same request may succeed. */
export function isTransient(error: StatusError): boolean {
  return TRANSIENT_CODES.has(error.code)
}
