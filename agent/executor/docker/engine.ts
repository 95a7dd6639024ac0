import type { Readable } from 'node:stream'
import type Dockerode from 'dockerode'
import type { Clock } from '../../../runtime/clock.ts'
import { type Code, ignoreCodes, StatusError, messageOf } from '../../../runtime/errors.ts'
import { asObject } from '../../../runtime/json.ts'
import type { AgentMetrics } from '../../metrics.ts'

/** Default timeout for an engine call, in milliseconds. */
const CALL_MS = 60_000

export interface EngineApiRequest {
  /** Name of the operation for errors and metrics, such as `create container`. */
  readonly operation: string
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE'
  readonly path: string
  readonly query?: Readonly<Record<string, string | number | boolean>>
  readonly body?: object
  /** A tar archive to send as the request body. */
  readonly archive?: Buffer
  /**
   * The timeout, which defaults to one minute. For a stream, it applies only until the stream is
   * open.
   */
  readonly timeoutMs?: number
  /** Base64-encoded value of the X-Registry-Auth header. */
  readonly registryAuth?: string
  readonly signal?: AbortSignal
  /** If true, no later call reuses this call's connection. */
  readonly closesConnection?: boolean
}

type RequestOptions = Omit<EngineApiRequest, 'operation' | 'method' | 'path'>

const requestBy =
  (method: EngineApiRequest['method']) =>
  (operation: string, path: string, options: RequestOptions = {}): EngineApiRequest => ({
    operation,
    method,
    path,
    ...options,
  })

export const get = requestBy('GET')
export const head = requestBy('HEAD')
export const post = requestBy('POST')
export const put = requestBy('PUT')
export const del = requestBy('DELETE')

const SUCCESS_STATUS_CODES = { 101: true, 200: true, 201: true, 202: true, 204: true, 304: true }

/**
 * Calls the node's Docker Engine through dockerode. Every call has a timeout, and errors contain
 * the engine's original message.
 */
export class Engine {
  readonly #docker: Dockerode
  readonly #clock: Clock
  readonly #metrics: AgentMetrics

  constructor(docker: Dockerode, clock: Clock, metrics: AgentMetrics) {
    this.#docker = docker
    this.#clock = clock
    this.#metrics = metrics
  }

  /**
   * Returns the decoded response.
   * @throws StatusError with the engine's message, or Unavailable if the engine is unreachable
   */
  async call<T>(request: EngineApiRequest): Promise<T> {
    return (await this.#dial(request, false)) as T
  }

  /**
   * Returns the response body as a stream. The caller must destroy the stream or abort the signal.
   */
  async stream(request: EngineApiRequest): Promise<Readable> {
    return (await this.#dial(request, true)) as Readable
  }

  /** Like call(), but returns undefined if the engine responds with 404. */
  find<T>(request: EngineApiRequest): Promise<T | undefined> {
    return this.call<T>(request).catch(ignoreCodes('NotFound'))
  }

  #dial(request: EngineApiRequest, isStream: boolean): Promise<unknown> {
    const { operation, signal } = request
    const timeoutMs = request.timeoutMs ?? CALL_MS
    const sinceMs = this.#clock.monotonic()
    const abort = new AbortController()
    const onAbort = (): void => abort.abort()
    return new Promise<unknown>((resolve, reject) => {
      const cancel = this.#clock.after(timeoutMs, () => {
        reject(
          new StatusError(
            'DeadlineExceeded',
            `engine: ${operation} timed out after ${timeoutMs} ms`,
          ),
        )
        abort.abort()
      })
      if (signal?.aborted) abort.abort()
      // A stream outlives this call, so keep the abort listener until the stream has ended.
      signal?.addEventListener('abort', onAbort, { once: true })
      const options = dialOptions(request, isStream, abort.signal)
      this.#docker.modem.dial(options, (error: unknown, response: unknown) => {
        cancel()
        if (!isStream || error) signal?.removeEventListener('abort', onAbort)
        else
          (response as Readable).once('close', () => signal?.removeEventListener('abort', onAbort))
        const failure = error ? engineError(operation, error) : undefined
        const code = failure ? failure.code : 'OK'
        this.#metrics.engineCall(operation, code, (this.#clock.monotonic() - sinceMs) / 1_000)
        if (failure) reject(failure)
        else resolve(response)
      })
    })
  }
}

function dialOptions(
  request: EngineApiRequest,
  isStream: boolean,
  abortSignal: AbortSignal,
): Parameters<Dockerode['modem']['dial']>[0] {
  return {
    path: `${request.path}?`,
    method: request.method,
    options: { _query: request.query ?? {}, _body: request.body ?? {} },
    statusCodes: SUCCESS_STATUS_CODES,
    isStream,
    abortSignal,
    ...(request.closesConnection && { headers: { Connection: 'close' } }),
    ...(request.archive && { file: request.archive }),
    ...(request.registryAuth && { authconfig: { base64: request.registryAuth } }),
  }
}

const CODES: Readonly<Record<number, Code>> = {
  400: 'InvalidArgument',
  401: 'Unauthenticated',
  403: 'PermissionDenied',
  404: 'NotFound',
  409: 'AlreadyExists',
  500: 'Internal',
  501: 'Unimplemented',
  503: 'Unavailable',
}

interface DialError {
  readonly statusCode?: number
  readonly json?: unknown
  readonly code?: string
  readonly name?: string
}

/** Converts a dockerode error to a StatusError with the engine's original message. */
export function engineError(operation: string, thrown: unknown): StatusError {
  const error = thrown as DialError
  if (error.statusCode !== undefined) {
    const code = CODES[error.statusCode] ?? 'Internal'
    return new StatusError(code, bodyMessage(error.json) ?? bareMessage(thrown), {
      cause: thrown,
    })
  }
  if (error.name === 'AbortError') {
    return new StatusError('Cancelled', `engine: ${operation} was cancelled`, { cause: thrown })
  }
  const message = `Docker Engine on this node is not responding (${operation}): ${messageOf(thrown)}`
  return new StatusError('Unavailable', message, { cause: thrown })
}

/**
 * Strips the prefix `(HTTP code 500) unexpected - `, which dockerode adds to errors whose body it
 * read as a stream.
 */
function bareMessage(thrown: unknown): string {
  return messageOf(thrown)
    .replace(/^\(HTTP code \d+\) [^-]* - /, '')
    .trim()
}

function bodyMessage(json: unknown): string | undefined {
  const { message } = asObject(json)
  return typeof message === 'string' ? message.trim() : undefined
}
