// Decides where a URL in a repository's files leads, and whether the link's credentials go there.
import { posix } from 'node:path'
import { rootCertificates } from 'node:tls'
import type { GitRemote } from '../../manager/git/runner.ts'
import { StatusError } from '../../runtime/errors.ts'
import { type GitUrl, parseGitUrl } from '../../services/git/url.ts'

const DEFAULT_PORTS = { https: 443, ssh: 22 } as const

/**
 * Returns the ways to read the repository, in the order in which to try them.
 * @param parentUrl the repository that contains the URL, which may be relative to it
 * @throws StatusError InvalidArgument unless the URL is relative, HTTPS or SSH
 */
export function relatedRemotes(
  link: GitRemote,
  parentUrl: string,
  given: string,
): readonly [GitRemote, ...GitRemote[]] {
  const url = /^\.\.?\//.test(given) ? resolveRelative(parentUrl, given) : given
  const [own, other] = [parseGitUrl(link.url), parseGitUrl(url)]
  // No host key is pinned for another SSH server, but a forge also serves its paths over HTTPS.
  const publicUrl = other.protocol === 'https' ? url : `https://${other.host}/${other.path}`
  const none = { token: '', username: '', sshKey: '', hostKeys: [] }
  const anonymous = withPublicRoots({ ...none, url: publicUrl, caPem: link.caPem })
  if (own.host.toLowerCase() !== other.host.toLowerCase()) return [anonymous]
  const viaLink = { ...link, url: withPath(link.url, other.path) }
  // A deploy key may be valid for only one repository, even if the other one is public.
  if (own.protocol !== other.protocol)
    return own.protocol === 'ssh' ? [viaLink, anonymous] : [viaLink]
  if (portOf(own) !== portOf(other)) return [anonymous]
  // On a plain SSH server, `host:path` and `ssh://host/path` are different directories.
  return [own.protocol === 'ssh' && own.user === other.user ? { ...link, url } : viaLink]
}

/** A link's CA replaces the public ones, which other servers and object stores need. */
export function withPublicRoots(remote: GitRemote): GitRemote {
  return { ...remote, caPem: remote.caPem && [remote.caPem, ...rootCertificates].join('\n') }
}

function resolveRelative(parentUrl: string, relative: string): string {
  const path = posix.join(parseGitUrl(parentUrl).path, relative)
  if (path.split('/')[0] !== '..') return withPath(parentUrl, path)
  throw new StatusError('InvalidArgument', "the relative URL leads above the server's root")
}

const withPath = (url: string, path: string): string =>
  url.slice(0, -parseGitUrl(url).path.length) + path

const portOf = ({ port, protocol }: GitUrl): number => port ?? DEFAULT_PORTS[protocol]
