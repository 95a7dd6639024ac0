// The cookie with which `skein login` exchanges a password for a token. Browsers send a cookie to
// every port of a host, and accept it from every port, so they neither receive nor can use it.
import type { IncomingMessage } from 'node:http'

const NAME = '__Host-skein'
const ATTRIBUTES = 'Path=/; HttpOnly; Secure; SameSite=Strict'
const LOGIN_REQUESTS = /^(?:POST \/api\/call\/Access\/\w+|DELETE \/api\/session)$/

/** Browsers send an `Origin` header with every POST and DELETE request. */
const isFromBrowser = ({ headers }: IncomingMessage): boolean =>
  headers.origin !== undefined || headers['sec-fetch-site'] !== undefined

/** Returns the headers that set the cookie in response to a password login. */
export function loginCookieHeaders(
  request: IncomingMessage,
  ticket: string,
): Record<string, string> {
  return isFromBrowser(request) ? {} : { 'Set-Cookie': `${NAME}=${ticket}; ${ATTRIBUTES}` }
}

/** Returns the cookie's value, if this request may be authenticated with it. */
export function loginCookieOf(request: IncomingMessage): string | undefined {
  const isLogin = LOGIN_REQUESTS.test(`${request.method} ${request.url}`)
  return isLogin && !isFromBrowser(request) ? valueOf(request) : undefined
}

function valueOf({ headers }: IncomingMessage): string | undefined {
  const cookies = (headers.cookie ?? '').split(';').map(each => each.trim().split('='))
  return cookies.find(([name]) => name === NAME)?.[1]
}
