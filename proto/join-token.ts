// Join token format: SKNTKN-1-<digest of the root certificate>-<secret>. The digest lets a joining
// node verify the cluster, and the secret lets the cluster verify the node.
import { hash, timingSafeEqual, X509Certificate } from 'node:crypto'
import { StatusError } from '../runtime/errors.ts'

const PREFIX = 'SKNTKN'
const VERSION = '1'
const DIGEST_LENGTH = 50
const SECRET_LENGTH = 25
const REMEDY = 'to get a valid token, run on a manager: skein swarm join-token worker'

export interface JoinToken {
  /** The rootDigest() of the cluster's root certificate. */
  readonly digest: string
  readonly secret: string
}

/** Formats a token as a string. */
export function formatToken(token: JoinToken): string {
  return [PREFIX, VERSION, token.digest, token.secret].join('-')
}

/**
 * Parses a token.
 * @throws StatusError InvalidArgument; the message describes the problem but never includes the
 * token
 */
export function parseToken(text: string): JoinToken {
  const [prefix, version, digest, secret, ...rest] = text.trim().split('-')
  if (prefix === 'SWMTKN')
    throw invalidToken(`this is a Docker Swarm token, not a Skein token; ${REMEDY}`)
  if (prefix !== PREFIX) {
    throw invalidToken(`it must start with ${PREFIX}-${VERSION}-; ${REMEDY}`)
  }
  if (version !== VERSION) {
    const found =
      version && /^[0-9]{1,4}$/.test(version) ? `version ${version}` : 'an unknown version'
    throw invalidToken(
      `the token has ${found}, but this release supports only version ${VERSION}; use the same Skein version as the cluster`,
    )
  }
  if (!isBase36(digest, DIGEST_LENGTH) || !isBase36(secret, SECRET_LENGTH) || rest.length > 0) {
    throw invalidToken(
      `it is incomplete or was modified, so check that you copied all of it; ${REMEDY}`,
    )
  }
  return { digest, secret }
}

function invalidToken(what: string): StatusError {
  return new StatusError('InvalidArgument', `invalid join token: ${what}`)
}

function isBase36(text: string | undefined, length: number): text is string {
  return text !== undefined && text.length === length && /^[0-9a-z]+$/.test(text)
}

/** @throws StatusError InvalidArgument if `certificatePem` is not a certificate */
export function parseRoot(certificatePem: string): X509Certificate {
  try {
    return new X509Certificate(certificatePem)
  } catch (cause) {
    throw new StatusError('InvalidArgument', 'failed to parse the root certificate', { cause })
  }
}

/**
 * Returns the SHA-256 of a certificate's DER encoding as 50 base-36 characters.
 * @throws StatusError any error from parseRoot()
 */
export function rootDigest(root: string | X509Certificate): string {
  const { raw } = typeof root === 'string' ? parseRoot(root) : root
  const digest = hash('sha256', raw)
  return BigInt(`0x${digest}`).toString(36).padStart(DIGEST_LENGTH, '0')
}

/** Compares two secrets in constant time. An empty secret never matches. */
export function sameSecret(left: string, right: string): boolean {
  if (left === '' || right === '') return false
  const digest = (text: string): Buffer => hash('sha256', text, 'buffer')
  return timingSafeEqual(digest(left), digest(right))
}
