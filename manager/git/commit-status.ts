// Builds the requests that report a commit status to GitHub, Gitea and GitLab, and interprets
// their responses.
import type { GitLink, GitLinkSpec, GitReport } from '../../proto/index.ts'
import { DeliveryError } from '../../services/alerts/notification.ts'
import { adviceOf } from '../../services/alerts/responses.ts'
import { loginOf } from '../../services/git/keys.ts'
import { type GitUrl, parseGitUrl } from '../../services/git/url.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import type { InternetResponse } from '../certificates/internet.ts'

export interface CommitStatusRequest {
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

const API_PATHS: Readonly<Record<string, string>> = {
  github: '/api/v3',
  gitea: '/api/v1',
  gitlab: '/api/v4',
}
/** The hosts whose API is on another host of the same operator. */
const HOSTED_APIS: readonly (readonly [RegExp, string])[] = [
  [/^(?:www\.|ssh\.|api\.)?github\.com$/, 'https://api.github.com'],
  [/^(?:api\.)?([\w-]+\.ghe\.com)$/, 'https://api.$1'],
  [/^altssh\.gitlab\.com$/, 'https://gitlab.com/api/v4'],
]
const GITLAB_STATES: Readonly<Record<string, string>> = {
  pending: 'running',
  failure: 'failed',
  error: 'canceled',
}
const GITHUB_DESCRIPTION_MAX = 140
const DESCRIPTION_MAX = 255
/** GitHub asks for this wait if a rate limit specifies none. */
const RATE_LIMIT_MS = 60_000
const REDIRECTS = new Set([301, 302, 307, 308])

/** Returns the URL that receives the link's token, without a trailing slash. */
export function statusApiRoot({ url, apiUrl, status }: GitLinkSpec): string {
  // An API URL without a path is the server's address.
  if (/^https:\/\/[^/]+\/./.test(apiUrl)) return apiUrl
  const repository = parseGitUrl(url)
  const { protocol, host, port } = repository
  // The port of an SSH URL says nothing about the web server.
  const own = protocol === 'https' && port !== undefined ? `${host}:${port}` : host
  const server = (apiUrl === '' ? own : apiUrl.slice('https://'.length)).toLowerCase()
  const hosted = HOSTED_APIS.find(([pattern]) => pattern.test(server))
  if (hosted) return server.replace(...hosted)
  const hasPrefix = status === 'gitea' && protocol === 'https' && apiUrl === ''
  const prefix = hasPrefix ? segmentsOf(repository).slice(0, -2) : []
  return ['https:/', server, ...prefix].join('/') + (API_PATHS[status] ?? '')
}

/**
 * The request's method is POST.
 * @throws DeliveryError if the link has no usable token
 */
export function commitStatusRequest(link: GitLink, report: GitReport): CommitStatusRequest {
  const { spec } = link
  if (!spec) throw new Error(`link ${link.id} has no spec`)
  const { token } = loginOf(link.secrets)
  if (token === '')
    throw new DeliveryError('the link has no access token; set one with --token-file', {
      permanent: true,
    })
  const root = statusApiRoot(spec)
  const repository = parseGitUrl(spec.url)
  const isGitHub = spec.status === 'github'
  const headers = {
    accept: isGitHub ? 'application/vnd.github+json' : 'application/json',
    authorization: `${spec.status === 'gitea' ? 'token' : 'Bearer'} ${token}`,
    'content-type': 'application/json',
  }
  const context = `skein/${nameOf(link)}`
  const description = oneLine(
    report.description,
    isGitHub ? GITHUB_DESCRIPTION_MAX : DESCRIPTION_MAX,
  )
  if (spec.status !== 'gitlab') {
    const name = segmentsOf(repository).slice(-2).join('/')
    const body = JSON.stringify({ state: report.state, context, description })
    return { url: `${root}/repos/${name}/statuses/${report.commit}`, headers, body }
  }
  const state = GITLAB_STATES[report.state] ?? report.state
  const body = JSON.stringify({ state, name: context, description, ref: spec.branch || undefined })
  const project = gitLabProject(repository, root)
  return { url: `${root}/projects/${project}/statuses/${report.commit}`, headers, body }
}

/** GitLab rejects a state that the commit already has, for example after a retry. */
export function isStatusAccepted(link: GitLink, { status, body }: InternetResponse): boolean {
  if (status >= 200 && status < 300) return true
  return (
    link.spec?.status === 'gitlab' && status === 400 && body.includes('Cannot transition status')
  )
}

/**
 * Returns the status URL of a renamed repository. Other redirects are not followed, because another
 * server must not receive the token, and a login page would look like success.
 */
export function movedStatusUrl(
  url: string,
  { status, headers: { location } }: InternetResponse,
): string | undefined {
  if (!REDIRECTS.has(status) || !location || !URL.canParse(location, url)) return undefined
  const { origin, pathname } = new URL(location, url)
  const isStatus = pathname.endsWith(url.slice(url.lastIndexOf('/statuses/')))
  return isStatus && origin === new URL(url).origin ? origin + pathname : undefined
}

/** The message omits the body, which could repeat the token. */
export function statusFailure(response: InternetResponse, nowMs: number): DeliveryError {
  const { status, headers, body } = response
  const problem = `the server responded with status ${status}`
  const advice = adviceOf(response, nowMs)
  const isExhausted = headers['x-ratelimit-remaining'] === '0'
  if (status === 429 || (status === 403 && (isExhausted || /rate limit/i.test(body)))) {
    const resetMs = isExhausted ? Number(headers['x-ratelimit-reset']) * 1_000 - nowMs : 0
    const retryAfterMs = advice.retryAfterMs ?? (resetMs > 0 ? resetMs : RATE_LIMIT_MS)
    return new DeliveryError(`${problem} (rate limit)`, { retryAfterMs })
  }
  // GitLab responds with 409 while it is updating another status of the commit.
  if (!advice.permanent || status === 409)
    return new DeliveryError(problem, { ...advice, permanent: false })
  const remedy =
    status < 400 || status === 405
      ? "if the repository has moved, update the link's URL or --api-url"
      : 'check --status, and that the token may write commit statuses'
  return new DeliveryError(`${problem}; ${remedy}`, advice)
}

/** Returns the encoded path with all groups, but without the path that GitLab is served under. */
function gitLabProject(repository: GitUrl, root: string): string {
  const prefix = /^https:\/\/[^/]+\/(.+\/)api\/v4$/.exec(root)?.[1] ?? ''
  const path = segmentsOf(repository).join('/')
  const hasPrefix = repository.protocol === 'https' && path.startsWith(prefix)
  return encodeURIComponent(hasPrefix ? path.slice(prefix.length) : path)
}

function segmentsOf({ path }: GitUrl): readonly string[] {
  return path
    .replace(/\.git\/*$/, '')
    .split('/')
    .filter(Boolean)
}

/** Also replaces characters such as emoji, which GitHub rejects because they need four bytes. */
function oneLine(text: string, lengthMax: number): string {
  const line = text
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .replaceAll(/[\u{10000}-\u{10ffff}\p{Cs}]/gu, '?')
    .trim()
  return line.length > lengthMax ? `${line.slice(0, lengthMax - 3)}...` : line
}
