import type { GitLinkSpec } from '../../proto/index.ts'
import { parseGitUrl } from './url.ts'

/**
 * Returns the stored settings with a URL. The API address and the CA of one host do not apply to
 * another, whose token would otherwise be sent to the former host.
 * @throws StatusError InvalidArgument if the URL is not valid
 */
export function settingsKeptFor(url: string, stored: GitLinkSpec): GitLinkSpec {
  const isSameHost = parseGitUrl(stored.url).host === parseGitUrl(url).host
  return { ...stored, url, ...(!isSameHost && { apiUrl: '', caPem: '' }) }
}
