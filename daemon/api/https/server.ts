// Authenticates each request and dispatches it to the console, the login routes or the Docker API.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { closeSocket } from '../docker/wire/socket-end.ts'
import type { Caller, UserClaim } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, hasCode, httpStatus, toStatusError } from '../../../runtime/errors.ts'
import type { DockerHttp } from '../docker/server.ts'
import {
  type HttpResponse,
  errorWithCode,
  notFound,
  ok,
  rawRejection,
  respond,
} from '../http/response.ts'
import { Router, splitTarget } from '../http/router.ts'
import type { RemoteDockerApi } from './docker.ts'
import { requireSameOrigin } from './identify.ts'
import type { Oidc } from './oidc.ts'
import type { Sessions } from './session.ts'
import type { ConsoleSite } from './site.ts'
import { type WebhookDeps, receiveWebhook } from './webhook.ts'

export interface HttpsDispatcherDeps {
  readonly clock: Clock
  readonly identify: (
    request: IncomingMessage,
    via: UserClaim['via'],
  ) => Promise<Caller | undefined>
  readonly docker: RemoteDockerApi
  readonly http: DockerHttp
  readonly sessions: Sessions
  readonly oidc: Oidc
  readonly webhook: WebhookDeps
  /** The root certificate that signs the managers' own certificates. */
  readonly rootPem: () => string
  /** The web console, or undefined if this build does not include it. */
  readonly site: ConsoleSite | undefined
}

type RouteGroup = 'api' | 'docker' | 'login' | 'page'
type LoginHandler = (
  deps: HttpsDispatcherDeps,
  request: IncomingMessage,
  response: ServerResponse,
  params: readonly string[],
) => Promise<HttpResponse>

/** The routes that do not require the caller to be authenticated first. */
export const LOGIN_ROUTES: Readonly<Record<string, LoginHandler>> = {
  'POST /api/session': ({ sessions }, request, response) => sessions.logIn(request, response),
  'GET /api/session': async (deps, request) =>
    deps.sessions.describe(await requireLogin(deps, request)),
  'DELETE /api/session': async (deps, request) =>
    deps.sessions.logOut(await requireLogin(deps, request)),
  'GET /api/root': async ({ rootPem }) => ok({ root: rootPem() }),
  'GET /api/oidc': ({ oidc }) => oidc.describe(),
  'GET /api/oidc/login': ({ oidc }, request) => oidc.openConsole(request),
  'POST /api/oidc/login': ({ oidc }, request) => oidc.begin(request),
  'GET /api/oidc/callback': ({ oidc }, request) => oidc.openConsole(request),
  'POST /api/oidc/callback': ({ oidc }, request, response) => oidc.finish(request, response),
  'POST /api/git/{id}/webhook': ({ webhook }, request, _response, [id = '']) =>
    receiveWebhook(webhook, request, id),
}

export class HttpsDispatcher {
  readonly #deps: HttpsDispatcherDeps
  readonly #login = Router.of(LOGIN_ROUTES)

  constructor(deps: HttpsDispatcherDeps) {
    this.#deps = deps
  }

  request(request: IncomingMessage, response: ServerResponse): void {
    respond(response, this.#deps.clock, () => this.#dispatch(request, response), errorWithCode)
  }

  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    // Node has removed its own listener, and the client may disconnect during authentication.
    socket.on('error', () => undefined)
    this.#upgrade(request, socket, head).catch((thrown: unknown) => {
      const { code, message } = toStatusError(thrown)
      closeSocket(socket, this.#deps.clock, rawRejection(httpStatus(code), message))
    })
  }

  async #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): Promise<void> {
    const { identify, docker, http, site } = this.#deps
    requireSameOrigin(request)
    const group = routeGroupOf(splitTarget(request.url).path)
    const caller = await identify(request, group === 'docker' ? 'docker' : 'console')
    if (!caller) throw unauthenticated()
    if (socket.destroyed) return
    if (group === 'docker') return http.upgrade(docker.routerOf(caller), request, socket, head)
    if (!site || group !== 'api') throw notFound()
    site.upgrade(request, socket, head, caller)
  }

  /** The console page contains the login form, so it is also served to anonymous callers. */
  async #visitor(request: IncomingMessage): Promise<Caller> {
    const visitor: Caller = {
      nodeId: '',
      role: 'none',
      address: request.socket.remoteAddress ?? '',
    }
    try {
      return (await this.#deps.identify(request, 'console')) ?? visitor
    } catch (error) {
      if (hasCode(error, 'Unauthenticated')) return visitor
      throw error
    }
  }

  /**
   * Returns the response, or nothing if the request was handed to the console or the Docker API.
   */
  async #dispatch(
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<HttpResponse | void> {
    const { identify, docker, http, site } = this.#deps
    requireSameOrigin(request)
    const { path } = splitTarget(request.url)
    const group = routeGroupOf(path)
    if (group === 'login') {
      const { route, params } = this.#login.find(request.method ?? '', path)
      return route.handle(this.#deps, request, response, params)
    }
    const via = group === 'docker' ? 'docker' : 'console'
    const caller = await (group === 'page' ? this.#visitor(request) : identify(request, via))
    if (!caller) throw unauthenticated()
    if (request.socket.destroyed) return
    if (group === 'docker') return http.request(docker.routerOf(caller), request, response)
    if (!site) throw notFound()
    site.request(request, response, caller)
  }
}

function routeGroupOf(path: string): RouteGroup {
  if (/^\/api\/(?:session$|root$|oidc$|oidc\/|git\/[^/]+\/webhook$)/.test(path)) return 'login'
  if (path.startsWith('/api/')) return 'api'
  return path === '/' || path.startsWith('/assets/') ? 'page' : 'docker'
}

async function requireLogin(
  { identify }: HttpsDispatcherDeps,
  request: IncomingMessage,
): Promise<Caller> {
  const caller = await identify(request, 'console')
  if (!caller) throw new StatusError('Unauthenticated', 'you are not logged in')
  return caller
}

function unauthenticated(): StatusError {
  return new StatusError(
    'Unauthenticated',
    'authentication required: send a token (Authorization: Bearer …) or a client certificate; to create a token, run: skein token create --role viewer NAME',
  )
}
