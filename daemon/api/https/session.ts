// Handles /api/session. POST logs a browser in, GET returns the current user, and DELETE logs out.
// The GET response includes a `pass`, which is a login code that any manager accepts for ten
// minutes. The console uses it to switch to another manager if the current one fails.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { waitUntil } from '../../../runtime/deadline.ts'
import { asString, type JsonObject, isObject, tryParseJson } from '../../../runtime/json.ts'
import { PASSWORD_ATTEMPTS, requireAttempt } from '../../../manager/access/password.ts'
import { type Principal, principalOf } from '../../../manager/access/principal.ts'
import { RateLimit } from '../../../runtime/rate-limit.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import { make } from '../../../proto/codec.ts'
import { type Credential, v1, type OpenSessionRequestInit } from '../../../proto/index.ts'
import type { Caller, HandlersOf } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import type { Audit } from '../audit/audit.ts'
import { type HttpResponse, UNCACHED } from '../http/response.ts'
import { readInTime } from '../http/request-body.ts'
import { loginCookieHeaders } from './login-cookie.ts'
import { REPLICATION_WAIT_MS } from './new-credentials.ts'
import type { SessionTickets } from './session-tickets.ts'

const MAX_BODY_BYTES = 16 * 1024

export interface LoginSessionDeps {
  readonly clock: Clock
  /** @throws StatusError if this node is not a manager */
  readonly access: () => HandlersOf<'Access'>
  readonly nodeId: () => string
  readonly store: () => Store
  readonly audit: Audit
  readonly passes: SessionTickets
}

type OpenedSession = { readonly credential: Credential; readonly secret: string }

export class Sessions {
  readonly #deps: LoginSessionDeps
  /**
   * Rate-limits failed logins per client address. A limit per user name would let an attacker lock
   * users out.
   */
  readonly #failures: RateLimit

  constructor(deps: LoginSessionDeps) {
    this.#deps = deps
    this.#failures = new RateLimit(deps.clock, PASSWORD_ATTEMPTS)
  }

  async logOut(caller: Caller): Promise<HttpResponse> {
    const id = caller.person?.credentialId ?? ''
    await this.#deps.access().removeCredential({ id }, this.#self(caller.address))
    return { status: 200, json: {}, headers: UNCACHED }
  }

  /** @param session the session token, if the caller has just logged in */
  async describe(caller: Caller, session?: string): Promise<HttpResponse> {
    const me = await this.#deps.access().whoAmI({}, caller)
    const pass = caller.person && this.#deps.passes.issue('pass', caller.person.credentialId)
    return { status: 200, json: { ...me, pass, session }, headers: UNCACHED }
  }

  /** Opens a session for a user who was authenticated by an identity provider. */
  open(name: string, roles: readonly string[], address: string): Promise<OpenedSession> {
    return this.#open({ name, roles: [...roles] }, address)
  }

  async logIn(request: IncomingMessage, response: ServerResponse): Promise<HttpResponse> {
    const { name, password, code } = await readLogin(this.#deps.clock, request, response)
    const host = request.socket.remoteAddress ?? ''
    requireAttempt(this.#failures, host, 'failed logins')
    try {
      const sessionId = this.#deps.passes.sessionOf('pass', asString(code))
      if (sessionId !== undefined) return await this.#resume(sessionId, host)
      const login = { name: asString(name), password: asString(password), code: asString(code) }
      const who = login.name || 'a login code'
      const opened = await this.#deps.audit.around(
        { who, from: host, via: 'console', action: 'log in', object: '' },
        () => this.#open(login, host),
      )
      const ticket = this.#deps.passes.issue('login', opened.credential.id)
      const headers = { ...UNCACHED, ...(login.code === '' && loginCookieHeaders(request, ticket)) }
      return { status: 200, json: { session: opened.secret }, headers }
    } catch (error) {
      if (hasCode(error, 'Unauthenticated')) this.#failures.count(host)
      throw error
    }
  }

  /** Resumes a login session that was created on another manager. */
  async #resume(sessionId: string, from: string): Promise<HttpResponse> {
    const { passes: tickets, store, clock, audit } = this.#deps
    const nowMs = clock.now()
    const { name } = store().view(tx => principalOf(tx, sessionId, nowMs) as never) as Principal
    const call = { who: name, from, via: 'console', action: 'go on here', object: '' } as const
    const session = await audit.around(call, async () => tickets.sessionToken(sessionId))
    const principal = { credentialId: sessionId, name, via: 'console' } as const
    return this.describe({ ...this.#self(from), role: 'person', person: principal }, session)
  }

  async #open(login: OpenSessionRequestInit, address: string): Promise<OpenedSession> {
    const request = make(v1.OpenSessionRequest, login)
    const opened = (await this.#deps
      .access()
      .openSession(request, this.#self(address))) as OpenedSession
    const store = this.#deps.store()
    const isKnown = (): boolean =>
      store.view(tx => tx.get('credential', opened.credential.id) !== undefined)
    await waitUntil(
      this.#deps.clock,
      REPLICATION_WAIT_MS,
      listener => store.watch(listener),
      isKnown,
    )
    return opened
  }

  /** Returns this manager's own identity, because only managers may open sessions. */
  #self(address: string): Caller {
    return { nodeId: this.#deps.nodeId(), role: 'manager', address }
  }
}

/**
 * Reads the login request. An oversized body is reported as InvalidArgument, because clients would
 * interpret HTTP 429 as too many failed logins.
 */
export async function readLogin(
  clock: Clock,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<JsonObject> {
  const sender = { clock, disconnect: () => void response.destroy() }
  const bytes = await readInTime(sender, request, MAX_BODY_BYTES).catch(() => undefined)
  const json = bytes && tryParseJson(bytes.toString('utf8'))
  if (isObject(json)) return json
  throw new StatusError('InvalidArgument', 'the body must be a JSON object of at most 16 KiB')
}
