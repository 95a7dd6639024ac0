// The HTTP server for the Docker Engine API. It handles API versions, limits and response encoding.
// The routes provide the content.
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { Socket } from 'node:net'
import type { Registry } from 'prom-client'
import type { Clock } from '../../../runtime/clock.ts'
import { logBackgroundFailure } from '../../../runtime/detach.ts'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { ResourcePool, limitConnections } from '../../../runtime/resources.ts'
import {
  type HttpResponse,
  closeSignal,
  rawRejection,
  dockerErrorResponse,
  send,
} from '../http/response.ts'
import { ByteSemaphore } from '../byte-semaphore.ts'
import { MAX_BODY_BYTES, withBodyReader } from '../http/request-body.ts'
import { splitTarget } from '../http/router.ts'
import { DockerApiCall } from './call.ts'
import { type CountRequest, dockerMetrics } from './metrics.ts'
import { RawInputs, hasRawInput } from './wire/raw-input.ts'
import { probeClient } from './wire/socket-end.ts'
import type { LazyDockerRouter } from './router.ts'
import type { DockerTls } from './tls.ts'
import { sendUpgraded, upgradeBody } from './wire/upgrade.ts'
import { MAX_VERSION, splitVersion } from './wire/versions.ts'

/**
 * Maximum size of the request headers. dockerode copies request bodies into the query string, so
 * the limit must be large enough for a base64-encoded 500 KiB secret.
 */
const MAX_HEADER_BYTES = 2 * 1024 * 1024
const HEADERS_LIMIT_MS = 10_000
/**
 * Timeout for receiving a whole request. Most bodies are small, but clients also copy directories
 * and load images.
 */
const REQUEST_LIMIT_MS = 3_600_000
/**
 * Go clients keep idle connections open for up to 90 s, and do not retry a POST if the server has
 * closed the connection.
 */
const KEEP_ALIVE_MS = 120_000

export interface DockerServerDeps {
  readonly clock: Clock
  readonly log: Log
  readonly registry: Registry
  readonly version: string
}

/** Limits shared by all HTTP servers that serve Docker clients. */
export const HTTP_OPTIONS = {
  maxHeaderSize: MAX_HEADER_BYTES,
  headersTimeout: HEADERS_LIMIT_MS,
  requestTimeout: REQUEST_LIMIT_MS,
  keepAliveTimeout: KEEP_ALIVE_MS,
  connectionsCheckingInterval: 5_000,
  requireHostHeader: false,
} as const

/**
 * Enables TCP keepalive, so that an idle stream is closed if the client's host becomes unreachable.
 */
export const HTTPS_OPTIONS = {
  ...HTTP_OPTIONS,
  keepAlive: true,
  keepAliveInitialDelay: 300_000,
} as const

/**
 * Allows half-open TLS connections. A Docker client that has no input to send immediately closes
 * the write side of a container stream and continues to read. Node.js allows this by default for
 * HTTP servers but not for HTTPS servers. It is enabled only after the handshake, because a client
 * that closes its side during the handshake has disconnected.
 */
export function allowHalfOpen(server: Server): void {
  server.prependListener('secureConnection', (socket: Socket) => (socket.allowHalfOpen = true))
}

/**
 * Creates the server without binding it. If `tls` is set, clients must present a valid certificate.
 */
export function dockerServer(
  router: LazyDockerRouter,
  deps: DockerServerDeps,
  tls?: DockerTls,
): Server {
  const docker = new DockerHttp(deps)
  const listener: RequestListener = (request, response) => docker.request(router, request, response)
  const server = tls
    ? createTlsServer(
        { ...HTTPS_OPTIONS, ...tls, requestCert: true, rejectUnauthorized: true },
        listener,
      )
    : createServer(HTTP_OPTIONS, listener)
  allowHalfOpen(server)
  limitConnections(server, new ResourcePool(deps.registry, 'docker_connections'))
  server.on('clientError', (error, socket) => docker.clientError(error, socket as Socket))
  server.on('upgrade', (request, socket: Socket, head) =>
    docker.upgrade(router, request, socket, head),
  )
  return server
}

/** Handles Docker API requests for an HTTP server, using the router supplied with each request. */
export class DockerHttp {
  readonly #deps: DockerServerDeps
  readonly #count: CountRequest
  readonly #rawInputs = new RawInputs()
  readonly #bodies: ByteSemaphore
  readonly #common: Readonly<Record<string, string>>

  constructor(deps: DockerServerDeps) {
    this.#deps = deps
    this.#count = dockerMetrics(deps.registry)
    this.#bodies = new ByteSemaphore(new ResourcePool(deps.registry, 'docker_request_bytes'))
    this.#common = {
      'Api-Version': MAX_VERSION,
      'Docker-Experimental': 'false',
      Ostype: 'linux',
      Server: `Docker/${deps.version} (linux)`,
    }
  }

  request(router: LazyDockerRouter, request: IncomingMessage, response: ServerResponse): void {
    if (this.#rawInputs.has(request.socket)) return
    for (const [name, value] of Object.entries(this.#common)) response.setHeader(name, value)
    this.#serve(router, request, response).catch((error: unknown) => this.#failed(error, response))
  }

  /** Handles a connection upgrade, which container streams and build sessions use. */
  upgrade(router: LazyDockerRouter, request: IncomingMessage, socket: Socket, head: Buffer): void {
    if (head.length > 0) socket.unshift(head)
    this.#serveUpgrade(router, request, socket).catch((error: unknown) =>
      this.#failed(error, socket),
    )
  }

  clientError(error: NodeJS.ErrnoException, socket: Socket): void {
    if (this.#rawInputs.has(socket)) return
    this.#deps.log.debug('received an invalid HTTP request on the Docker API', {
      error: error.message,
    })
    rejectRaw(error, socket)
  }

  #failed(error: unknown, connection: ServerResponse | Socket): void {
    logBackgroundFailure(this.#deps.log, 'Docker API request', error)
    connection.destroy()
  }

  async #serve(
    router: LazyDockerRouter,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const { log, clock } = this.#deps
    const signal = closeSignal(response)
    // Keep the request readable even if a route stops reading its body early, so that `discardBody`
    // can read the rest.
    const body = request.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>
    const isUpgrade = hasRawInput(request)
    const disconnect = (): void => void response.destroy()
    const given = await this.#dispatch(router, request, { signal, body, isUpgrade, disconnect })
    const input = 'stream' in given ? given.input : undefined
    if (input) this.#rawInputs.begin(request.socket, input)
    const result = input ? { ...given, status: 200 } : given
    try {
      // Clients read the response only after they have sent the whole request body, so drain the
      // body even if the request is rejected.
      if (!(await discardBody(request))) response.setHeader('Connection', 'close')
      await send(response, result, signal, clock)
    } catch (error) {
      if (!signal.aborted)
        log.debug('Docker API response stream failed', { error: messageOf(error) })
      response.destroy()
    }
  }

  async #serveUpgrade(
    router: LazyDockerRouter,
    request: IncomingMessage,
    socket: Socket,
  ): Promise<void> {
    const { log, clock } = this.#deps
    const closed = new AbortController()
    socket.on('close', () => closed.abort())
    socket.on('error', () => closed.abort())
    probeClient(socket, clock)
    const { signal } = closed
    const disconnect = (): void => void socket.destroy()
    const client = { signal, body: upgradeBody(request), isUpgrade: true, disconnect }
    const result = await this.#dispatch(router, request, client)
    try {
      await sendUpgraded(request, result, { socket, signal, clock, common: this.#common })
    } catch (error) {
      if (!signal.aborted) log.debug('container stream failed', { error: messageOf(error) })
      socket.destroy()
    }
  }

  async #dispatch(
    router: LazyDockerRouter,
    request: IncomingMessage,
    client: ClientConnection,
  ): Promise<HttpResponse> {
    const { log, clock } = this.#deps
    const { method = '', headers } = request
    const { path, query } = splitTarget(request.url)
    let known = 'other'
    const result = await withBodyReader(this.#bodies, { clock, ...client }, async reader => {
      const { version, rest } = splitVersion(path)
      const { route, params } = await router.find(method, rest)
      known = route.path
      return route.handle(
        new DockerApiCall({
          method,
          version,
          path: rest,
          params,
          query,
          headers,
          reader,
          ...client,
        }),
      )
    }).catch((thrown: unknown) => {
      if (!(thrown instanceof StatusError) && !client.signal.aborted) {
        const stack = thrown instanceof Error ? thrown.stack : undefined
        log.error('Docker API request failed unexpectedly', { method, path, stack })
      }
      return dockerErrorResponse(thrown)
    })
    this.#count(method, known, result.status)
    return result
  }
}

interface ClientConnection {
  readonly signal: AbortSignal
  readonly body: AsyncIterable<Uint8Array>
  readonly isUpgrade: boolean
  readonly disconnect: () => void
}

/**
 * Reads and discards the rest of the body. Returns false if reading fails or the remainder exceeds
 * MAX_BODY_BYTES.
 */
async function discardBody(request: IncomingMessage): Promise<boolean> {
  if (request.readableEnded) return true
  if (request.readableFlowing === true || request.destroyed) return false
  let size = 0
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      size += (chunk as Uint8Array).length
      if (size > MAX_BODY_BYTES) return false
    }
  } catch {
    return false
  }
  return true
}

/** Sends an error response on a connection that did not deliver a complete, valid HTTP request. */
function rejectRaw(error: NodeJS.ErrnoException, socket: Socket): void {
  if (socket.destroyed || !socket.writable) return
  const [status, message] =
    error.code === 'HPE_HEADER_OVERFLOW'
      ? [431, `request headers exceed the limit of ${MAX_HEADER_BYTES} bytes`]
      : error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
        ? [408, 'timed out waiting for the complete request']
        : [400, 'malformed HTTP request']
  socket.end(rawRejection(status, message), () => socket.destroy())
}
