// Runs the npm package oidc-provider on 127.0.0.1, configured to imitate various identity
// providers. Also simulates a browser that logs in to a manager through that provider.
import { createServer, request as send } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import Provider from 'oidc-provider'
import type { Test } from 'tap'
import { startHttpsApi } from './fixture.ts'

type Claims = Readonly<Record<string, unknown>>

export interface Profile {
  /** The path component of the issuer URL. */
  readonly path?: string
  readonly idToken?: Claims
  /**
   * The claims that the UserInfo endpoint returns in addition to `sub`. If this is a number, the
   * endpoint responds with that HTTP error status instead.
   */
  readonly userInfo?: Claims | number
  /**
   * How the provider treats the groups scope. With `required`, the `groups` claim is returned only
   * if the scope is requested. With `unassigned`, the scope is advertised but rejected for this
   * client. By default, the scope is neither advertised nor accepted.
   */
  readonly groupsScope?: 'required' | 'unassigned'
  /**
   * The client authentication methods listed in the discovery document. If null, the list is
   * omitted. Default: basic and post.
   */
  readonly listed?: readonly string[] | null
  /** The only authentication method that the client may use. Default: basic or post. */
  readonly accepted?: 'client_secret_basic' | 'client_secret_jwt' | 'client_secret_post' | 'none'
}

const SECRET = 'a-secret_with.odd~characters+of/32=bytes'

interface Page {
  readonly status: number
  readonly location: string
  readonly text: string
}

/** Simulates a browser that stores cookies for a single host. */
function browser() {
  const cookies = new Map<string, string>()
  return (url: string, form?: Readonly<Record<string, string>>): Promise<Page> =>
    new Promise((resolve, reject) => {
      const body = form ? new URLSearchParams(form).toString() : ''
      const request = send(url, {
        method: form ? 'POST' : 'GET',
        headers: {
          cookie: [...cookies].map(([name, value]) => `${name}=${value}`).join('; '),
          'content-type': 'application/x-www-form-urlencoded',
          'content-length': Buffer.byteLength(body),
        },
      })
      request.on('error', reject)
      request.on('response', answer => {
        for (const cookie of answer.headers['set-cookie'] ?? []) {
          const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(cookie) ?? []
          cookies.set(name, value)
        }
        let text = ''
        answer.on('data', chunk => (text += String(chunk)))
        answer.on('end', () => {
          const location = answer.headers.location ?? ''
          resolve({ status: answer.statusCode ?? 0, location, text })
        })
      })
      request.end(body)
    })
}

function providerOf(issuer: string, redirectUri: string, profile: Profile): Provider {
  const { idToken = {}, userInfo = {}, groupsScope, accepted } = profile
  const { listed = ['client_secret_basic', 'client_secret_post'] } = profile
  const names = Object.keys({ ...idToken, ...(typeof userInfo === 'object' && userInfo) })
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'skein',
        ...(accepted !== 'none' && { client_secret: SECRET }),
        token_endpoint_auth_method: accepted ?? 'client_secret_basic',
        redirect_uris: [redirectUri],
      },
    ],
    claims: {
      openid: ['sub', ...names.filter(name => name !== 'groups' || groupsScope !== 'required')],
      profile: ['name'],
      email: ['email'],
      ...(groupsScope && { groups: ['groups'] }),
    },
    conformIdTokenClaims: false,
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: use => ({ ...(use === 'id_token' ? idToken : (userInfo as Claims)), sub }),
    }),
  })
  provider.use(async (context, next) => {
    const { path, query, headers } = context
    if (path === '/auth' && /groups/.test(String(query['scope'])) && groupsScope !== 'required') {
      const error = { error: 'invalid_scope', state: String(query['state']), iss: issuer }
      return context.redirect(`${redirectUri}?${new URLSearchParams(error).toString()}`)
    }
    const isBasic = headers.authorization !== undefined
    if (path === '/token' && accepted && isBasic !== (accepted === 'client_secret_basic')) {
      context.status = 401
      context.body = { error: 'invalid_client' }
      return
    }
    await next()
    const body = context.body as Record<string, unknown>
    if (path.startsWith('/.well-known/'))
      body['token_endpoint_auth_methods_supported'] = listed ?? undefined
    if (path !== '/me') return
    if (typeof userInfo === 'number') context.status = userInfo
    else body['sub'] = userInfo['sub'] ?? body['sub']
  })
  return provider
}

/** The parts that a real browser needs. */
interface WebConsole {
  readonly site: Parameters<typeof startHttpsApi>[2]
  /** Returns a port that serves the manager's port over TLS. */
  readonly serveTls: (port: number) => Promise<number>
}

/**
 * Starts a provider and a manager.
 * @param flags returns the manager's flags, given the provider's issuer
 */
export async function managerWithProvider(
  t: Test,
  profile: Profile,
  flags: (issuer: string) => Readonly<Record<string, string>>,
  web?: WebConsole,
) {
  const server = createServer()
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  const { path = '', accepted } = profile
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`
  const directory = t.testdir({ secret: `${SECRET}\n`, wrong: 'wrong' })
  const secretFile = join(directory, flags(issuer)['oidcClientSecretFile'] ?? 'secret')
  const { port, noted, ask } = await startHttpsApi(t, undefined, web?.site, {
    oidcIssuer: issuer,
    ...flags(issuer),
    ...(accepted !== 'none' && { oidcClientSecretFile: secretFile }),
  })
  const host = `127.0.0.1:${(await web?.serveTls(port)) ?? port}`
  const redirectUri = `https://${host}/api/oidc/callback`
  const handle = providerOf(issuer, redirectUri, profile).callback()
  server.on('request', (request, response) => {
    const { url = '' } = request
    Object.assign(request, { originalUrl: url, url: url.slice(path.replace(/\/$/, '').length) })
    void handle(request, response)
  })

  /**
   * Logs in as the subject `u1`. Returns the session, or the body of the rejection.
   * @param isSameBrowser if false, a different browser receives the callback
   */
  const logIn = async (isSameBrowser = true): Promise<Record<string, unknown>> => {
    const visit = browser()
    const forms = [{ prompt: 'login', login: 'u1', password: 'x' }, { prompt: 'consent' }]
    const post = async (path: string, body?: object): Promise<Record<string, string>> =>
      JSON.parse((await ask(`POST /api/oidc/${path}`, { body, headers: { host } })).text)
    let next = await post('login')
    let location = next['url']
    if (location) t.match(location, /code_challenge_method=S256/)
    for (let hops = 0; hops < 20 && location; hops++) {
      const { href, search: query } = new URL(location, issuer)
      if (href.startsWith(redirectUri)) {
        const { attempt } = isSameBrowser ? next : await post('login')
        next = await post('callback', { attempt, query })
        location = next['url']
      } else {
        const page = await visit(href)
        location = (page.status === 200 ? await visit(href, forms.shift()) : page).location
      }
    }
    if (!next['session']) return next
    const headers = { 'skein-session': next['session'] }
    return JSON.parse((await ask('GET /api/session', { headers })).text)
  }
  return { logIn, noted, host, issuer }
}
