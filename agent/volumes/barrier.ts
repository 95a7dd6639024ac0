// Lets the nodes of one operation wait for each other. The leader opens a barrier once all of them
// have reached it (orderNodes() in manager/data/volumes/node-orders.ts).
import type { VolumeReport } from '../../proto/index.ts'
import { abortable } from '../../runtime/abort.ts'
import type { Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { hasCode, StatusError } from '../../runtime/errors.ts'
import type { AgentFrameStream } from '../reply.ts'

export interface Barrier {
  /**
   * Waits until every node has called this as often as this node has.
   * @param limitMs by default, the wait ends only if the operation is cancelled
   * @throws StatusError Aborted after the time limit, Cancelled if the stream closes
   */
  pass(limitMs?: number): Promise<void>
}

export function barrierOn(
  clock: Clock,
  stream: AgentFrameStream,
  signal: AbortSignal,
  report: (report: Partial<VolumeReport>) => void,
): Barrier {
  let reached = 0
  let open = (): void => undefined
  stream.onMessage(({ openBarrier }) => {
    if (openBarrier === reached) open()
  })
  const cancelled = (): StatusError => new StatusError('Cancelled', 'the operation was cancelled')
  return {
    async pass(limitMs) {
      const opened = new Promise<void>(resolve => (open = resolve))
      report({ atBarrier: ++reached })
      const wait = abortable(opened, signal, cancelled)
      if (limitMs === undefined) return wait
      await withTimeout(clock, limitMs, 'waiting for other nodes', wait).catch((cause: unknown) => {
        if (!hasCode(cause, 'DeadlineExceeded')) throw cause
        throw new StatusError('Aborted', 'another node did not pause its containers in time')
      })
    },
  }
}
