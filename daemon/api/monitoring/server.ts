// Serves metrics, service discovery and health checks over HTTP and HTTPS. These few GET endpoints
// use no framework, because it would add to every agent's memory usage.
import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { Registry } from 'prom-client'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, httpStatus, toStatusError } from '../../../runtime/errors.ts'
import { sanitizeMetrics } from '../../../runtime/text.ts'
import { compressed } from '../http/encoding.ts'
import { type HttpResponse, respond } from '../http/response.ts'
import { listening } from '../http/listen.ts'
import { Router, splitTarget } from '../http/router.ts'
import { type TrustedClients, accessProblem } from './access.ts'
import type { TargetGroup } from './discovery.ts'
import { type NodeCertificate, acceptTls } from './tls.ts'

/** The data that a node's monitoring server exposes. */
export interface HttpBackend {
  readonly clock: Clock
  readonly trusted: TrustedClients
  /** Returns undefined while the node is not an active member of a cluster. */
  membership():
    | { readonly identity: NodeCertificate; readonly metricsTokenHash: Uint8Array }
    | undefined
  /** The metrics of this process. */
  registry(): Registry
  /** Returns the cluster-wide metrics in chunks, or undefined if this node is not a manager. */
  clusterMetrics(): Promise<readonly Uint8Array[]> | undefined
  /** @throws StatusError Unavailable on a node that is not a manager */
  targets(): readonly TargetGroup[]
  /** Returns the reason why the node is not ready, or undefined if it is ready. */
  notReady(): string | undefined
}

type Route = (backend: HttpBackend, isAuthorized: boolean) => Promise<HttpResponse>

const REQUEST_LIMIT_MS = 10_000
/** All other paths require authorization. */
const PUBLIC_PATHS: ReadonlySet<string> = new Set(['/healthz', '/readyz'])

export const NO_SESSION = 'no session with a manager'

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
  'GET /readyz': async (backend, isAuthorized) => {
    const reason = backend.notReady()
    if (!reason) return json(200, { status: 'ok' })
    // The reason can be any error, with names, addresses and paths.
    return json(503, { status: 'not ready', reason: isAuthorized ? reason : NO_SESSION })
  },
}

/** Paths that the server handles. */
export const HTTP_PATHS: readonly string[] = Object.keys(ROUTES).map(key =>
  key.slice('GET '.length),
)

/** Creates the server without binding it. */
export function httpServer(backend: HttpBackend): Server {
  const router = Router.of(ROUTES)
  const handle = async (request: IncomingMessage): Promise<HttpResponse> => {
    const { method, url, headers } = request
    const { path } = splitTarget(url)
    const unknown = (): StatusError =>
      new StatusError('NotFound', `${path} not found; available paths: ${HTTP_PATHS.join(', ')}`)
    const { route } = router.find('GET', path, unknown)
    if (method !== 'GET' && method !== 'HEAD')
      return json(405, { message: `${method} ${path}: method not allowed; use GET` })
    const problem = accessProblem(request, backend.trusted, backend.membership()?.metricsTokenHash)
    if (problem !== undefined && !PUBLIC_PATHS.has(path))
      return { ...json(401, { message: problem }), headers: { 'WWW-Authenticate': 'Bearer' } }
    return compressed(await route.handle(backend, problem === undefined), headers)
  }
  const server = createServer((request, response) =>
    respond(response, backend.clock, () => handle(request), rejection),
  )
  server.requestTimeout = REQUEST_LIMIT_MS
  server.headersTimeout = REQUEST_LIMIT_MS
  acceptTls(server, backend.clock, () => backend.membership()?.identity)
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
