import type { Registry } from 'prom-client'
import { make } from '../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../proto/index.ts'
import type { HandlersOf } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { onFirstMessage } from '../../../runtime/first-message.ts'
import { pump } from '../../../runtime/pump.ts'
import { newId } from '../../../runtime/random.ts'
import { ResourcePool, limitReached } from '../../../runtime/resources.ts'
import { type DispatcherFrameStream, openOn, type AgentStreamDeps } from '../dispatcher/streams.ts'

/**
 * Creates the handlers for the Engines gRPC service. A request to a node's engine is relayed over a
 * stream that the node's agent opens; the leader does not inspect the frames. A slow reader applies
 * backpressure to the sender, and closing one side closes the other.
 */
export function engineHandlers(
  deps: AgentStreamDeps & { readonly registry: Registry },
): HandlersOf<'Engines'> {
  const relays = new ResourcePool(deps.registry, 'engine_relays')
  return {
    call(stream) {
      onFirstMessage(stream, (first, requester) => {
        const { order } = first
        if (!order?.call || order.nodeId === '') {
          requester.end(
            new StatusError(
              'InvalidArgument',
              'the first frame must specify a node and an engine call',
            ),
          )
          return
        }
        const release = relays.tryAcquire()
        if (!release) return requester.end(limitReached('engine_relays', relays.limit))
        requester.onEnd(release)
        requester.pause?.()
        const id = newId(deps.random)
        openOn(deps, order.nodeId, { id, kind: 'engine', engine: order.call }).then(
          responder => relayStreams(requester as DispatcherFrameStream, responder, deps.clock),
          (error: unknown) => requester.end(toStatusError(error)),
        )
      })
    },
  }
}

/** Relays frames in both directions. @param onClose called once, when either side closes */
export function relayStreams(
  requester: DispatcherFrameStream,
  responder: DispatcherFrameStream,
  clock: Clock,
  onClose: () => void = () => undefined,
): void {
  // Pending frames are forwarded before the other side is closed.
  const relay = { clock, isOver: false }
  const end = (): void => {
    if (!relay.isOver) onClose()
    relay.isOver = true
  }
  const complete = (frame: StreamFrame): StreamFrame => ({ ...make(v1.StreamFrame, {}), ...frame })
  pump(requester, responder, relay, complete)
  pump(responder, requester, relay, complete)
  requester.onEnd(error => {
    end()
    responder.end(error ?? disconnectedError())
  })
  responder.onEnd(error => {
    end()
    requester.end(error)
  })
  requester.resume?.()
}

function disconnectedError(): StatusError {
  return new StatusError('Cancelled', 'the client disconnected')
}
