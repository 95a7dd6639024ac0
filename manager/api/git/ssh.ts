// Pins an SSH server's host keys, and prepares a link's own key.
import { hash } from 'node:crypto'
import type { GitLinkSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { parseGitUrl } from '../../../services/git/url.ts'
import type { GitRunner } from '../../git/runner.ts'

export interface SshSetup {
  readonly hostKeys: readonly string[]
  /** The fingerprints of keys that were pinned without the user's confirmation. */
  readonly pinned: readonly string[]
  readonly privateKey: string
  readonly publicKey: string
}

/**
 * @param privateKey if empty, a key is generated
 * @throws StatusError if the server has no key with a given fingerprint, or cannot be reached
 */
export async function setUpSsh(
  git: GitRunner,
  { url, hostKeys: given }: GitLinkSpec,
  privateKey: string,
): Promise<SshSetup> {
  const { host, port = 22 } = parseGitUrl(url)
  const pair = await git.keyPair(privateKey)
  const keys = given.filter(each => !each.startsWith('SHA256:'))
  if (given.length > 0 && keys.length === given.length)
    return { ...pair, hostKeys: keys, pinned: [] }
  const presented = await git.scanHostKeys(host.replace(/^\[|\]$/g, ''), port)
  const trusted = presented.filter(key => given.length === 0 || given.includes(fingerprintOf(key)))
  if (trusted.length === 0)
    throw new StatusError(
      'FailedPrecondition',
      `${host} has no host key with the given fingerprint; it presents: ${presented.map(fingerprintOf).join(', ') || 'none'}`,
    )
  const pinned = given.length === 0 ? trusted.map(fingerprintOf) : []
  return { ...pair, hostKeys: [...new Set([...keys, ...trusted])], pinned }
}

function fingerprintOf(key: string): string {
  const blob = Buffer.from(key.split(' ')[1] ?? '', 'base64')
  return `SHA256:${hash('sha256', blob, 'base64').replace(/=+$/, '')}`
}
