// Serves metrics, service discovery and health checks over plain HTTP. These few GET endpoints use
// no framework, because it would add to every agent's memory usage.
import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { Registry } from 'prom-client'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, httpStatus, toStatusError } from '../../../runtime/errors.ts'
import { sanitizeMetrics } from '../../../runtime/text.ts'
import { compressed } from '../http/encoding.ts'
import { type HttpResponse, respond } from '../http/response.ts'
import { listening } from '../http/listen.ts'
import { Router, splitTarget } from '../http/router.ts'
import type { TargetGroup } from './discovery.ts'

/** The data that a node's monitoring server exposes. */
export interface HttpBackend {
  readonly clock: Clock
  /** The metrics of this process. */
  registry(): Registry
  /** Returns the cluster-wide metrics in chunks, or undefined if this node is not a manager. */
  clusterMetrics(): Promise<readonly Uint8Array[]> | undefined
  /** @throws StatusError Unavailable on a node that is not a manager */
  targets(): readonly TargetGroup[]
  /** Returns the reason why the node is not ready, or undefined if it is ready. */
  notReady(): string | undefined
}

type Route = (backend: HttpBackend) => Promise<HttpResponse>

const REQUEST_LIMIT_MS = 10_000

const ROUTES: Readonly<Record<string, Route>> = {
  'GET /metrics': async backend => exposition(backend.registry()),
  'GET /metrics/cluster': async backend => {
    const text = backend.clusterMetrics()
    if (!text)
      throw new StatusError(
        'Unavailable',
        'this node is not a manager; cluster metrics are available only on managers',
      )
    return { status: 200, type: backend.registry().contentType, content: await text }
  },
  'GET /sd/prometheus': async backend => json(200, backend.targets()),
  'GET /healthz': async () => json(200, { status: 'ok' }),
  'GET /readyz': async backend => {
    const reason = backend.notReady()
    return reason ? json(503, { status: 'not ready', reason }) : json(200, { status: 'ok' })
  },
}

/** Paths that the server handles. */
export const HTTP_PATHS: readonly string[] = Object.keys(ROUTES).map(key =>
  key.slice('GET '.length),
)

/** Creates the server without binding it. */
export function httpServer(backend: HttpBackend): Server {
  const router = Router.of(ROUTES)
  const handle = async ({ method, url, headers }: IncomingMessage): Promise<HttpResponse> => {
    const { path } = splitTarget(url)
    const unknown = (): StatusError =>
      new StatusError('NotFound', `${path} not found; available paths: ${HTTP_PATHS.join(', ')}`)
    const { route } = router.find('GET', path, unknown)
    if (method === 'GET' || method === 'HEAD')
      return compressed(await route.handle(backend), headers)
    return json(405, { message: `${method} ${path}: method not allowed; use GET` })
  }
  const server = createServer((request, response) =>
    respond(response, backend.clock, () => handle(request), rejection),
  )
  server.requestTimeout = REQUEST_LIMIT_MS
  server.headersTimeout = REQUEST_LIMIT_MS
  return server
}

/** Binds the server. @throws StatusError Unavailable if the address is in use */
export async function listen(server: Server, at: { host: string; port: number }): Promise<void> {
  const remedy = 'choose another address with --metrics-listen'
  await listening(
    server,
    at,
    why => `cannot serve metrics on ${at.host}:${at.port}: ${why}; ${remedy}`,
  )
}

async function exposition(registry: Registry): Promise<HttpResponse> {
  return {
    status: 200,
    type: registry.contentType,
    content: sanitizeMetrics(await registry.metrics()),
  }
}

function json(status: number, value: unknown): HttpResponse {
  return { status, type: 'application/json; charset=utf-8', content: JSON.stringify(value) }
}

function rejection(thrown: unknown): HttpResponse {
  const { code, message } = toStatusError(thrown)
  return json(httpStatus(code), { message })
}
