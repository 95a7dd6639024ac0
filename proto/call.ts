import * as grpc from '@grpc/grpc-js'
import { systemClock } from '../runtime/clock.ts'
import { StatusError, codeFromGrpc } from '../runtime/errors.ts'
import { cancelCall } from './cancel.ts'
import type { UnaryCall } from './grpc.ts'
import { factsOf } from './status.ts'

/**
 * Calls a unary method and returns a promise:
 * `unary(client, client.getNode, { id }, { timeoutMs: 5000 })`.
 * @throws StatusError with the server's code and message; DeadlineExceeded after `timeoutMs`
 * (default 10 s)
 */
export function unary<Req, Res>(
  client: grpc.Client,
  method: UnaryCall<Req, Res>,
  request: Req,
  options: { timeoutMs?: number; metadata?: grpc.Metadata; signal?: AbortSignal } = {},
): Promise<Res> {
  return new Promise((resolve, reject) => {
    const call = method.call(
      client,
      request,
      options.metadata ?? new grpc.Metadata(),
      { deadline: systemClock.now() + (options.timeoutMs ?? 10_000) },
      (error, response) => {
        options.signal?.removeEventListener('abort', cancel)
        if (error) reject(fromServiceError(error))
        else resolve(response as Res)
      },
    )
    const cancel = (): void => cancelCall(call)
    if (options.signal?.aborted) cancel()
    else options.signal?.addEventListener('abort', cancel, { once: true })
  })
}

/** Converts an error from grpc-js's callbacks and 'error' events to a StatusError. */
export function fromServiceError(error: Error): StatusError {
  if (error instanceof StatusError) return error
  const { code, details, metadata } = error as Partial<grpc.ServiceError>
  const facts = factsOf(key => metadata?.get(key)[0]?.toString())
  return new StatusError(
    codeFromGrpc(code ?? grpc.status.UNKNOWN),
    reword(details || error.message),
    { cause: error, ...facts },
  )
}

/** Rewords the errors that grpc-js itself returns for a timeout and for an oversized message. */
function reword(text: string): string {
  const [, seconds] = /^Deadline exceeded after ([\d.]+)s/.exec(text) ?? []
  if (seconds !== undefined) return `no response within ${Number(Number(seconds).toFixed(1))} s`
  const [, bytes, limit] = /^Received message larger than max \((\d+) vs (\d+)\)/.exec(text) ?? []
  if (bytes === undefined) return text
  return `message is too large: ${bytes} bytes (limit ${limit})`
}
