// The signatures of Standard Webhooks, which alerts send and GitLab's webhooks carry.
import { createHmac } from 'node:crypto'
import type { Random } from '../../runtime/random.ts'

const BASE64_PREFIX = 'whsec_'

/** Returns a secret in the form that GitLab and the standard's libraries expect. */
export function newSigningSecret(random: Random): string {
  return BASE64_PREFIX + Buffer.from(random.bytes(32)).toString('base64')
}

/** Starts a signature, to which the caller adds the body. */
export function webhookHmac(
  secret: string,
  id: string,
  timestamp: string,
): ReturnType<typeof createHmac> {
  const key = secret.startsWith(BASE64_PREFIX)
    ? Buffer.from(secret.slice(BASE64_PREFIX.length), 'base64')
    : secret
  return createHmac('sha256', key).update(`${id}.${timestamp}.`)
}
