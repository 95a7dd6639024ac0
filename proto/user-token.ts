// Format of the token that a user presents to a manager: SKNUSR-1-<digest of the root
// certificate>-<id>-<secret>. As in a join token, the digest lets the CLI verify the cluster.
// Session tokens and login codes contain only the ID and the secret.
import { createHash, timingSafeEqual } from 'node:crypto'

const PREFIX = 'SKNUSR-1'

export interface UserToken {
  /** ID of the credential. */
  readonly id: string
  readonly secret: string
  /** The rootDigest() of the cluster's root certificate. Empty in sessions and login codes. */
  readonly digest: string
}

export function formatUserToken({ id, secret, digest }: UserToken): string {
  return digest === '' ? `${id}-${secret}` : `${PREFIX}-${digest}-${id}-${secret}`
}

/** Parses a user token. Returns undefined if the string is not a valid token. */
export function parseUserToken(text: string): UserToken | undefined {
  const [, digest = '', id, secret] =
    /^(?:SKNUSR-1-([0-9a-z]{50})-)?([0-9a-z]{25})-([0-9a-z]{50})$/.exec(text.trim()) ?? []
  return id === undefined || secret === undefined ? undefined : { id, secret, digest }
}

/**
 * Hashes a secret. Managers store only this hash. The secret is random, so a single round is
 * sufficient.
 */
export function hashOfSecret(secret: string): Uint8Array {
  return createHash('sha256').update(secret).digest()
}

/** Compares a secret with a hash in constant time. An empty hash never matches. */
export function isSecretOf(hash: Uint8Array, secret: string): boolean {
  const given = hashOfSecret(secret)
  return hash.length === given.length && timingSafeEqual(hash, given)
}
