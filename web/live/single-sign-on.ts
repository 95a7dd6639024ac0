// The browser's part of a login through an identity provider (daemon/api/https/oidc.ts).
import type { ConsoleLogin, OidcRedirect } from '../../proto/console.ts'
import { apiRequest } from './call.ts'
import { setSessionToken } from './session-token.ts'

const KEY = 'skein.sso'

/**
 * @param query the provider's response, or an empty string to start a login
 * @throws StatusError
 */
export async function singleSignOn(query: string): Promise<'logged in' | 'leaving'> {
  const attempt = localStorage.getItem(KEY)
  localStorage.removeItem(KEY)
  const next = await (query === ''
    ? apiRequest<OidcRedirect>('POST', '/api/oidc/login')
    : apiRequest<ConsoleLogin | OidcRedirect>('POST', '/api/oidc/callback', { attempt, query }))
  if ('session' in next) {
    setSessionToken(next.session)
    return 'logged in'
  }
  localStorage.setItem(KEY, next.attempt)
  location.replace(next.url)
  return 'leaving'
}
