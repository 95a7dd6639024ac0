// Validates the basic auth and forward auth settings of a route.
import type { BasicAuth, ForwardAuth, WebRoute } from '../../proto/index.ts'
import { HIDDEN } from '../permissions/field.ts'
import { isObjectName } from '../kinds/names.ts'
import type { FailValidation } from '../spec/check.ts'
import { LIMITS } from '../spec/limits.ts'
import { checkCount, checkHeaderName, checkPort } from './validate-values.ts'

/** The formats that `htpasswd` writes with -B, -m, -2, -5 and -s. */
const HASHES: readonly RegExp[] = [
  /^\$2[aby]\$(?:0[4-9]|[12]\d|3[01])\$[./A-Za-z\d]{53}$/,
  /^\$apr1\$[./A-Za-z\d]{1,8}\$[./A-Za-z\d]{22}$/,
  /^\$5\$(?:rounds=[1-9]\d{3,8}\$)?[./A-Za-z\d]{1,16}\$[./A-Za-z\d]{43}$/,
  /^\$6\$(?:rounds=[1-9]\d{3,8}\$)?[./A-Za-z\d]{1,16}\$[./A-Za-z\d]{86}$/,
  /^\{SHA\}[+/A-Za-z\d]{27}=$/,
]
/** The proxy computes hashes on the threads that serve all routes, which limits their cost. */
const BCRYPT_COST_MAX = 12
const SHA_ROUNDS_MAX = 100_000

export function validateAuth(route: WebRoute, at: string, fail: FailValidation): void {
  if (route.basicAuth) validateBasicAuth(route.basicAuth, `${at}.basicAuth`, fail)
  if (route.forwardAuth) validateForwardAuth(route.forwardAuth, `${at}.forwardAuth`, fail)
}

/** Errors never quote a hash or a malformed entry, because either may be a password. */
function validateBasicAuth({ users, realm }: BasicAuth, at: string, fail: FailValidation): void {
  if (!/^[ -~]{0,128}$/.test(realm) || /["\\]/.test(realm))
    fail(`${at}.realm`, 'the realm must be at most 128 printable ASCII characters, without " or \\')
  if (users.length === 0)
    fail(`${at}.users`, 'basic auth requires a user; create an entry with: htpasswd -nB USER')
  checkCount('routeUsers', users.length, `${at}.users`, fail)
  const names = new Set<string>()
  for (const [i, entry] of users.entries()) {
    const [, name, hash = ''] = /^([\w.@+-]{1,64}):(.*)$/s.exec(entry) ?? []
    const place = `${at}.users[${i}]`
    if (name === undefined)
      return fail(
        place,
        'a basic auth entry must be USER:HASH, where USER is up to 64 letters, digits and _ . @ + -',
      )
    if (names.has(name)) fail(place, `user ${name} is specified more than once`)
    names.add(name)
    const problem = hash === HIDDEN ? undefined : hashProblem(hash)
    if (problem !== undefined)
      fail(
        place,
        `the password of user ${name} ${problem}; create the entry with: htpasswd -nB ${name} (in a compose file, write each $ as $$)`,
      )
  }
}

function hashProblem(hash: string): string | undefined {
  if (!HASHES.some(format => format.test(hash)))
    return 'is not a bcrypt, $apr1$, $5$, $6$ or {SHA} hash'
  const cost = Number(/^\$2.\$(\d+)/.exec(hash)?.[1] ?? 0)
  if (cost > BCRYPT_COST_MAX) return `has bcrypt cost ${cost} (the limit is ${BCRYPT_COST_MAX})`
  const rounds = Number(/rounds=(\d+)/.exec(hash)?.[1] ?? 0)
  return rounds > SHA_ROUNDS_MAX
    ? `has ${rounds} rounds (the limit is ${SHA_ROUNDS_MAX})`
    : undefined
}

function validateForwardAuth(auth: ForwardAuth, at: string, fail: FailValidation): void {
  const { service, port, path, responseHeaders } = auth
  if (!isObjectName(service))
    fail(`${at}.service`, `forward auth requires the name of a service, got "${service}"`)
  checkPort(port, `${at}.port`, fail)
  const { most } = LIMITS.routePathBytes
  if (path.length > most || !/^\/(?:[\w.~/@:+=,!$&()?-]|%[\da-fA-F]{2})*$/.test(path))
    fail(
      `${at}.path`,
      `"${path}" is not a valid path of at most ${most} bytes (for example /verify?group=admins)`,
    )
  checkCount('routeHeaders', auth.cookies.length, `${at}.cookies`, fail)
  for (const name of auth.cookies)
    if (!/^[\w!#$%&'*+.^`|~-]{1,128}$/.test(name))
      fail(
        `${at}.cookies`,
        `"${name}" is not a valid cookie name (for example session or session_*)`,
      )
  checkCount('routeHeaders', responseHeaders.length, `${at}.responseHeaders`, fail)
  for (const name of responseHeaders) checkHeaderName(name, `${at}.responseHeaders`, fail)
}
