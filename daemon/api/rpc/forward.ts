// Helpers for forwarding a call to the leader, including the caller's identity and the messages in
// both directions.
import * as grpc from '@grpc/grpc-js'
import { fromServiceError } from '../../../proto/call.ts'
import { cancelCall } from '../../../proto/cancel.ts'
import type { GrpcMethod } from '../../../proto/grpc.ts'
import type { Caller, ResponseStream } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { FORWARDED_ADDRESS, FORWARDED_FOR, FORWARDED_USER, encodeUserClaim } from './peer.ts'
import { currentTrace } from './trace.ts'

const HEALTH_CHECK = '/skein.v1.Health/Check'
const PAUSE_MS = 50
/** Maximum number of messages in a forwarded stream that may be queued for the reader. */
const MAX_BACKLOG = 16

/** Returns the metadata that identifies the original caller. */
export function metadataFor(caller: Caller): grpc.Metadata {
  const metadata = new grpc.Metadata()
  metadata.set(FORWARDED_FOR, `${caller.nodeId}:${caller.role}`)
  metadata.set(FORWARDED_ADDRESS, caller.address)
  if (caller.person) metadata.set(FORWARDED_USER, encodeUserClaim(caller.person))
  return metadata
}

/**
 * Relays the leader's messages to the caller, and applies backpressure if the caller reads slowly.
 */
export function relay(
  call: grpc.ClientReadableStream<unknown>,
  outlet: ResponseStream<unknown>,
  clock: Clock,
): void {
  let ended = false
  outlet.onEnd(() => {
    ended = true
    cancelCall(call)
  })
  const resume = (): void => {
    if (ended) return
    if (outlet.backlog < MAX_BACKLOG) call.resume()
    else clock.after(PAUSE_MS, resume)
  }
  call.on('data', (message: unknown) => {
    outlet.send(message)
    if (outlet.backlog < MAX_BACKLOG) return
    call.pause()
    clock.after(PAUSE_MS, resume)
  })
  call.on('error', (error: Error) => outlet.end(fromServiceError(error)))
  call.on('end', () => outlet.end())
}

/**
 * Forwards a unary call and returns the encoded response.
 * @param orCancel a hook that is passed a function for cancelling the call. It returns a cleanup
 * function, which runs when the call completes.
 * @throws the error that grpc-js passes to callbacks
 */
export function send(
  client: grpc.Client,
  method: GrpcMethod,
  request: unknown,
  metadata: grpc.Metadata,
  deadlineMs: number,
  orCancel: (cancel: () => void) => () => void,
): Promise<Buffer> {
  const trace = currentTrace()
  return new Promise((resolve, reject) => {
    const call = client.makeUnaryRequest<unknown, Buffer>(
      method.path,
      method.requestSerialize,
      bytes => bytes,
      request,
      metadata,
      { deadline: deadlineMs },
      (error, response) => {
        done()
        if (response === undefined) reject(error ?? new Error('the leader sent no response'))
        else resolve(response)
      },
    )
    // The status is emitted immediately after the callback, before the promise's continuations run.
    call.on('status', status => trace?.merge(status.metadata))
    const done = orCancel(() => cancelCall(call))
  })
}

/** Reports whether the server responds to a health check in time, even if it rejects the call. */
export function probeServer(
  client: grpc.Client,
  deadlineMs: number,
  done: (responds: boolean) => void,
): void {
  if (client.getChannel().getConnectivityState(false) === grpc.connectivityState.SHUTDOWN) {
    done(false)
    return
  }
  const { DEADLINE_EXCEEDED, UNAVAILABLE } = grpc.status
  const same = (bytes: Buffer): Buffer => bytes
  client.makeUnaryRequest(
    HEALTH_CHECK,
    same,
    same,
    Buffer.alloc(0),
    { deadline: deadlineMs },
    error => done(error?.code !== DEADLINE_EXCEEDED && error?.code !== UNAVAILABLE),
  )
}
