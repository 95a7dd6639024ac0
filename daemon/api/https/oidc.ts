// Login through an identity provider, using the OpenID Connect authorization code flow with PKCE.
// The user's groups are mapped to roles. The state of a pending login is stored by the console's
// page, so any manager can finish a login that another manager started.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { ConsoleLogin, OidcRedirect } from '../../../proto/console.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import { asString } from '../../../runtime/json.ts'
import type { Log } from '../../../runtime/log.ts'
import { SSO_FRAGMENT } from '../../../services/permissions/console-session.ts'
import type { Audit } from '../audit/audit.ts'
import type { DaemonConfig } from '../../options.ts'
import { type HttpResponse, UNCACHED } from '../http/response.ts'
import { type OidcLoginResult, OidcClient, isScopeRejected, reasonOf } from './oidc-client.ts'
import { type OidcClaims, type RoleRule, roleRules, rolesOf, valuesOf } from './oidc-roles.ts'
import { type Sessions, readLogin } from './session.ts'

const LOGIN = '/api/oidc/login'
const CALLBACK = '/api/oidc/callback'
/** Marker for a login that requested the additional `groups` scope. */
const WITH_GROUPS = 'groups'

export interface OidcDeps {
  readonly config: DaemonConfig
  readonly log: Log
  readonly audit: Audit
  readonly sessions: Sessions
  readonly clock: Clock
}

interface Account {
  readonly name: string
  readonly roles: readonly string[]
  /** Possible reasons why roles are missing, for the error message. */
  readonly notes: readonly string[]
}

export class Oidc {
  readonly #deps: OidcDeps
  readonly #client: OidcClient
  readonly #rules: readonly RoleRule[]

  constructor(deps: OidcDeps) {
    this.#deps = deps
    this.#client = new OidcClient(deps.config)
    this.#rules = roleRules(deps.config)
  }

  /** GET /api/oidc returns the URL that starts a login, or '' if no provider is configured. */
  async describe(): Promise<HttpResponse> {
    const login = this.#deps.config.oidcIssuer === '' ? '' : LOGIN
    return { status: 200, json: { login }, headers: UNCACHED }
  }

  /**
   * Redirects a navigation to the console, which continues with a POST request to the same path.
   * The query string of the callback is the provider's response.
   */
  async openConsole(request: IncomingMessage): Promise<HttpResponse> {
    this.#requireProvider()
    const { pathname, search } = localUrl(request, request.url ?? '')
    const query = pathname === CALLBACK ? search || '?' : ''
    return { status: 303, headers: { ...UNCACHED, Location: `/${SSO_FRAGMENT}${query}` } }
  }

  async begin(request: IncomingMessage): Promise<HttpResponse> {
    this.#requireProvider()
    return this.#redirect(request, await this.#client.offersGroups())
  }

  #requireProvider(): void {
    if (this.#deps.config.oidcIssuer === '')
      throw new StatusError(
        'NotFound',
        'no identity provider is configured; start the daemon with --oidc-issuer',
      )
  }

  async #redirect(request: IncomingMessage, withGroups: boolean): Promise<HttpResponse> {
    const client = await import('openid-client')
    const verifier = client.randomPKCECodeVerifier()
    const [state, nonce] = [client.randomState(), client.randomNonce()]
    const url = await this.#client.authorizationUrl(withGroups, {
      redirect_uri: localUrl(request, CALLBACK).href,
      code_challenge: await client.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
      state,
      nonce,
    })
    const attempt = [verifier, state, nonce, withGroups ? WITH_GROUPS : ''].join('.')
    return {
      status: 200,
      json: { url: url.href, attempt } satisfies OidcRedirect,
      headers: UNCACHED,
    }
  }

  /** Responds with a session, or with another redirect to the provider. */
  async finish(request: IncomingMessage, response: ServerResponse): Promise<HttpResponse> {
    this.#requireProvider()
    const { audit, sessions, clock } = this.#deps
    const { attempt, query } = await readLogin(clock, request, response)
    const callback = localUrl(request, CALLBACK)
    callback.search = asString(query)
    const [verifier, state, nonce, mark] = asString(attempt).split('.')
    if (!verifier || !state || !nonce)
      throw new StatusError(
        'Unauthenticated',
        'this login has expired or was not started in this browser; log in again',
      )
    let confirmed: OidcLoginResult
    try {
      confirmed = await this.#client.confirm(callback, {
        pkceCodeVerifier: verifier,
        expectedState: state,
        expectedNonce: nonce,
        idTokenExpected: true,
      })
    } catch (cause) {
      // Keycloak advertises all of the realm's scopes, including those that this client may not
      // request, so retry without `groups` if that scope is rejected.
      if (mark === WITH_GROUPS && isScopeRejected(cause)) return this.#redirect(request, false)
      if (hasCode(cause, 'Unavailable')) throw cause
      const message = `the identity provider did not confirm the login: ${reasonOf(cause)}`
      throw new StatusError('Unauthenticated', message, { cause })
    }
    const { name, roles, notes } = await this.#accountOf(confirmed)
    const from = request.socket.remoteAddress ?? ''
    const call = { who: name, from, via: 'console', action: 'log in', object: '' } as const
    const opened = await audit.around(call, async () => {
      if (roles.length > 0) return sessions.open(name, roles, from)
      const message = [`no entry in oidc-roles matches ${name}`, ...notes].join('; ')
      throw new StatusError('PermissionDenied', message)
    })
    return {
      status: 200,
      json: { session: opened.secret } satisfies ConsoleLogin,
      headers: UNCACHED,
    }
  }

  async #accountOf({ idToken, userInfo }: OidcLoginResult): Promise<Account> {
    const sources = [idToken]
    const needed = new Set(
      this.#rules.flatMap(({ claim, value }) => (value === undefined ? [] : claim)),
    )
    const missing = (): string[] =>
      [...needed].filter(claim => sources.every(claims => valuesOf(claims, claim).length === 0))
    const notes: string[] = []
    if (userInfo && (missing().length > 0 || nameIn(sources) === undefined))
      try {
        sources.push(await userInfo())
      } catch (error) {
        // UserInfo claims can only add roles, so it is safe to continue the login with just the ID
        // token's claims.
        this.#deps.log.warn('failed to fetch OIDC UserInfo; using only the ID token', {
          error: reasonOf(error),
        })
        notes.push(`the UserInfo request failed: ${reasonOf(error)}`)
      }
    const name = nameIn(sources) ?? String(idToken['sub'])
    for (const claim of missing()) notes.push(whyMissing(claim, idToken))
    return { name, roles: rolesOf(sources, this.#rules), notes }
  }
}

function whyMissing(claim: string, idToken: OidcClaims): string {
  // If a user has more than 200 groups, Microsoft Entra replaces them with a reference to its Graph
  // API.
  if (valuesOf(idToken, `_claim_names.${claim}`).length > 0)
    return `the ${claim} claim is too large for the ID token; configure the provider to send only the groups that are assigned to the application`
  return `the provider sent no ${claim === 'email' ? 'verified email address' : `${claim} claim`}`
}

function localUrl({ headers }: IncomingMessage, path: string): URL {
  return new URL(path, `https://${headers.host ?? ''}`)
}

function nameIn(sources: readonly OidcClaims[]): string | undefined {
  return sources.flatMap(claims =>
    ['preferred_username', 'email'].flatMap(claim => valuesOf(claims, claim)),
  )[0]
}
