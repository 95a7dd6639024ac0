import type { GitLinkSpec } from '../../proto/index.ts'
import { parseGitUrl } from './url.ts'

/**
 * Returns the stored settings that still apply to a URL. What was trusted for one server is not
 * trusted for another.
 * @throws StatusError InvalidArgument if the URL is not valid
 */
export function settingsKeptFor(url: string, stored: GitLinkSpec): GitLinkSpec {
  const [before, after] = [parseGitUrl(stored.url), parseGitUrl(url)]
  if (before.host !== after.host) return { ...stored, url, hostKeys: [], apiUrl: '', caPem: '' }
  const isSameServer = before.protocol === after.protocol && before.port === after.port
  return { ...stored, url, hostKeys: isSameServer ? stored.hostKeys : [] }
}
