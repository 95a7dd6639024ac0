import { type ClientRequest, type IncomingMessage, type RequestOptions, request } from 'node:http'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { StatusError } from '../runtime/errors.ts'
import type { Scope } from './scope.ts'

/** Headers of a request without a body. */
export const NO_BODY = { 'content-length': 0 }

/** Socket of the cluster's Docker API, next to that of the daemon's own. */
export function dockerSocket(socketPath: string): string {
  return join(dirname(socketPath), 'skein.sock')
}

/**
 * Sends a request to the cluster's Docker API, whose socket is next to that of the daemon's own
 * API. Images are available only there.
 * @param socketPath socket of the daemon's own API
 * @throws StatusError with the message of a refusal; Unavailable when no daemon answers
 */
export async function askDocker(
  socketPath: string,
  method: 'GET' | 'POST' | 'DELETE',
  path: string,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const beside = dockerSocket(socketPath)
  return answered({ socketPath: beside, method, path, signal, headers: NO_BODY }, request, beside)
}

/**
 * Sends a request whose response belongs to the scope until it has been read. An unread response
 * keeps its socket, and with it the process, alive.
 * @param limitMs for the request and its response. Default: none
 */
export async function scopedRequest(
  scope: Scope,
  send: (signal: AbortSignal) => Promise<IncomingMessage>,
  limitMs?: number,
): Promise<IncomingMessage> {
  const { signal, done } = scope.open()
  signal.throwIfAborted()
  const request = new AbortController()
  signal.addEventListener('abort', () => request.abort(signal.reason), { once: true })
  const expire = (): void =>
    request.abort(new StatusError('DeadlineExceeded', 'the Docker API did not respond in time'))
  const cancelTimer = limitMs === undefined ? undefined : scope.clock.after(limitMs, expire)
  const release = (): void => {
    cancelTimer?.()
    done()
  }
  try {
    return (await send(request.signal)).once('close', release)
  } catch (error) {
    release()
    request.signal.throwIfAborted()
    throw error
  }
}

/** @param place the name of the listener for messages */
export async function answered(
  options: RequestOptions,
  ask: (options: RequestOptions, take: (answer: IncomingMessage) => void) => ClientRequest,
  place: string,
): Promise<IncomingMessage> {
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    ask(options, resolve)
      .on('error', cause =>
        reject(new StatusError('Unavailable', `no daemon answers at ${place}`, { cause })),
      )
      .end()
  })
  const status = answer.statusCode ?? 0
  if (status >= 200 && status < 300) return answer
  const said = await text(answer)
  const message = /"message":"((?:[^"\\]|\\.)*)"/.exec(said)?.[1]
  const code = answer.statusCode === 404 ? 'NotFound' : 'Unknown'
  throw new StatusError(code, message ?? `the daemon answered with ${answer.statusCode}`)
}
