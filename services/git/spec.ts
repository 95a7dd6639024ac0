// Defaults and validation of a Git link's settings.
import type { GitLinkSpec } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { checkObjectName } from '../kinds/names.ts'
import { specName } from '../kinds/object-names.ts'
import { linkRoleName } from './role.ts'
import { parseGitUrl, splitHttpsUser } from './url.ts'

const EVERY_MS = { default: 30_000, min: 1_000, max: 24 * 3_600_000 }
const LIST_MAX = 100
const TEXT_CHARACTERS_MAX = 1_000
const CA_CHARACTERS_MAX = 64 * 1024
const STATUS_SERVERS = ['github', 'gitea', 'gitlab']
/** What `git check-ref-format` rejects, and a leading dash. */
const INVALID_BRANCH = /^[-/.]|[\p{Cc} ~^:?*[\\]|\.\.|@\{|\/[/.]|\.lock(?:\/|$)|[/.]$|^@$/u
/** Also matches a line of known_hosts or of a .pub file. */
const HOST_KEY = /(?:^|\s)((?:ssh|ecdsa)-[\w@.-]+)\s+(AAAA[\w+/]+={0,2})(?:\s|$)/
const FINGERPRINT = /^SHA256:[\w+/]{43}$/

type Reject = (problem: string) => never

/** @throws StatusError InvalidArgument */
export function normalizeGitSpec(given: GitLinkSpec): GitLinkSpec {
  const name = specName(given)
  checkObjectName(name, 'stack')
  const reject: Reject = problem => {
    throw new StatusError('InvalidArgument', `Git link ${name}: ${problem}`)
  }
  const listOf = (what: string, values: readonly string[]): string[] => {
    if (values.length > LIST_MAX) reject(`specify at most ${LIST_MAX} ${what}`)
    if (values.some(each => each.length > TEXT_CHARACTERS_MAX || /\p{Cc}/u.test(each.trim())))
      reject(`${what} must be single lines of at most ${TEXT_CHARACTERS_MAX} characters`)
    return [...new Set(values.map(each => each.trim()).filter(Boolean))]
  }
  const roles = listOf('roles', given.roles)
  const spec: GitLinkSpec = {
    annotations: { name, labels: {} },
    url: splitHttpsUser(given.url.trim()).url,
    branch: given.branch.trim().replace(/^refs\/heads\//, ''),
    files: listOf('Compose files', given.files).map(path => inRepository(path, reject)),
    profiles: listOf('profiles', given.profiles),
    roles: roles.length > 0 ? roles : [linkRoleName(name)],
    everyMs: given.everyMs || EVERY_MS.default,
    watch: listOf('watched paths', given.watch).map(path => watched(path, reject)),
    status: given.status.trim().toLowerCase(),
    apiUrl: given.apiUrl.trim().replace(/\/$/, ''),
    hostKeys: listOf('host keys', given.hostKeys).map(key => hostKeyOf(key, reject)),
    caPem: given.caPem.replaceAll('\r', '').trim(),
  }
  validate(spec, reject)
  return spec
}

function validate(spec: GitLinkSpec, reject: Reject): void {
  const { branch, everyMs, status, apiUrl, hostKeys, caPem, profiles } = spec
  const { protocol } = parseGitUrl(spec.url)
  if (branch.length > 255 || INVALID_BRANCH.test(branch))
    reject(`"${branch.slice(0, 100)}" is not a valid branch name`)
  if (profiles.some(profile => profile.startsWith('-'))) reject('a profile cannot start with -')
  if (everyMs < EVERY_MS.min || everyMs > EVERY_MS.max)
    reject('the polling interval must be between 1s and 24h')
  if (status !== '' && !STATUS_SERVERS.includes(status))
    reject(`commit statuses can be sent to ${STATUS_SERVERS.join(', ')}`)
  if (apiUrl !== '' && !/^https:\/\/[\w.:[\]-]{1,300}(?:\/[\w./~-]{0,300})?$/.test(apiUrl))
    reject('the API URL must have the form https://HOST/PATH')
  if (protocol === 'https' && hostKeys.length > 0) reject('host keys apply only to an SSH URL')
  if (caPem.length > CA_CHARACTERS_MAX) reject('the CA file is larger than 64 KiB')
  if (caPem.includes('PRIVATE KEY')) reject('the CA file must not contain a private key')
  if (caPem !== '' && !caPem.includes('-----BEGIN CERTIFICATE-----'))
    reject('the CA file contains no certificate in PEM format')
}

function inRepository(path: string, reject: Reject): string {
  const parts = path.split(/[/\\]/).filter(part => part !== '' && part !== '.')
  if (path.startsWith('/') || parts.includes('..') || parts[0]?.startsWith('-'))
    reject(`${path} must be a relative path inside the repository`)
  return parts.join('/') || '.'
}

/** A pattern would match nothing, so that no commit would ever be deployed. */
function watched(path: string, reject: Reject): string {
  const plain = path.replace(/\/\*\*?$/, '')
  if (/[*?]/.test(plain)) reject(`${path}: watch a file or directory, not a pattern`)
  return inRepository(plain, reject)
}

function hostKeyOf(text: string, reject: Reject): string {
  if (FINGERPRINT.test(text)) return text
  const [, type, key] = HOST_KEY.exec(text) ?? []
  return type ? `${type} ${key}` : reject('a host key must be a public key or a SHA256 fingerprint')
}
