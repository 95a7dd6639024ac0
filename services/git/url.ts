// The repository URLs that a link accepts. Other transports can read local files or run programs.
import { StatusError } from '../../runtime/errors.ts'

export interface GitUrl {
  readonly protocol: 'https' | 'ssh'
  /** Empty for HTTPS. See splitHttpsUser(). */
  readonly user: string
  /** An IPv6 address is in brackets. */
  readonly host: string
  readonly port: number | undefined
  /** Without a leading slash. */
  readonly path: string
}

const USER = String.raw`(?:(?<user>\w[\w.+-]*)@)?`
const HOST = String.raw`(?<host>[a-z\d][\w.-]*|\[[\da-f:.]+\])`
const PATH = String.raw`(?<path>[\w~%.][\w~%.+@/-]*)`
const FULL = new RegExp(`^(?<scheme>https|ssh)://${USER}${HOST}(?::(?<port>\\d+))?/${PATH}$`, 'i')
const SCP = new RegExp(`^${USER}${HOST}:/?${PATH}$`, 'i')
const HTTPS_USER = /^(https:\/\/)(\w[\w.+-]*(?:(?:@|%40)[\w.-]+)?)@(?=[^/@]*\/)/i
/** Some servers accept a token in place of the user name. */
const TOKEN_AS_USER = /^(?:gh[a-z]_|github_pat_|gl[a-z]{1,4}t-[\w.-]{20})|\w{32}|[\w-]{51}/
const CHARACTERS_MAX = 1_000

/** @throws StatusError InvalidArgument. The message omits the URL, which may contain a token. */
export function parseGitUrl(given: string): GitUrl {
  if (given.length > CHARACTERS_MAX) throw invalid(`is longer than ${CHARACTERS_MAX} characters`)
  const { url } = splitHttpsUser(given)
  if (/^https?:\/\/[^/]*@|^ssh:\/\/[^/@]*:[^/]*@/i.test(url))
    throw invalid('must not contain credentials; pass them with --token-file and --username')
  const { groups } = FULL.exec(url) ?? SCP.exec(url) ?? {}
  const { scheme = 'ssh', user = '', host, port, path } = groups ?? {}
  if (host === undefined || path === undefined || Number(port) > 65_535 || Number(port) === 0)
    throw invalid('must have the form https://HOST/PATH, ssh://USER@HOST/PATH or USER@HOST:PATH')
  const protocol = scheme.toLowerCase() === 'https' ? 'https' : 'ssh'
  return { protocol, user, host, port: port === undefined ? undefined : Number(port), path }
}

/**
 * Separates the user name from an HTTPS URL, as Bitbucket shows it. A link stores the name with its
 * credentials. A password or a token stays in the URL, which parseGitUrl() then rejects.
 */
export function splitHttpsUser(url: string): { readonly url: string; readonly username: string } {
  const [, , user] = HTTPS_USER.exec(url) ?? []
  if (user === undefined || TOKEN_AS_USER.test(user)) return { url, username: '' }
  return { url: url.replace(HTTPS_USER, '$1'), username: user.replace('%40', '@') }
}

function invalid(problem: string): StatusError {
  return new StatusError('InvalidArgument', `the repository URL ${problem}`)
}
