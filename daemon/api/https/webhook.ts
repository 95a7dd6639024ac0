// The webhook of a Git link. It only triggers a poll, so the payload is verified but never parsed.
// Anyone can call it, so a rejection is not logged. The sender shows the response instead.
import { createHmac, hash, randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { webhookHmac } from '../../../services/format/standard-webhooks.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { type HttpResponse, done, errorWithCode } from '../http/response.ts'

/** The most that GitHub sends. */
const BODY_BYTES_MAX = 25 * 1024 * 1024
const BODY_TIMEOUT_MS = 30_000
/** GitHub and GitLab wait 10 s for a response. */
const POLL_TIMEOUT_MS = 8_000
const SIGNATURES_MAX = 8
const PROOF_HEADERS = [
  'x-hub-signature-256', // GitHub and Gitea
  'x-hub-signature', // Bitbucket
  'x-gitlab-token',
  'webhook-signature', // GitLab's signing token
] as const

export interface WebhookDeps {
  readonly clock: Clock
  readonly store: () => Store
  /** Makes the leader poll the repository of a stack. */
  readonly poll: (stack: string) => Promise<unknown>
}

/** @throws StatusError Unauthenticated, in the same way for an unknown link and a wrong secret */
export async function receiveWebhook(
  { clock, store, poll }: WebhookDeps,
  request: IncomingMessage,
  linkId: string,
): Promise<HttpResponse> {
  if (PROOF_HEADERS.every(name => request.headers[name] === undefined)) throw rejection()
  if (Number(request.headers['content-length']) > BODY_BYTES_MAX)
    return { ...errorWithCode(tooLarge()), status: 413 }
  const link = store().view(tx => tx.get('link', linkId))
  const secret = link?.secrets?.webhookSecret || randomBytes(32).toString('hex')
  const expected = await proofsOf(request, secret).finally(
    clock.after(BODY_TIMEOUT_MS, () => request.destroy()),
  )
  // One valid proof is enough: GitHub also sends a SHA-1 signature, and GitLab can send a token
  // together with a list of signatures.
  const isValid = PROOF_HEADERS.some(name =>
    String(request.headers[name] ?? '')
      .split(' ', SIGNATURES_MAX)
      .some(given => isSame(given, expected[name])),
  )
  if (!link || !isValid) throw rejection()
  await withTimeout(clock, POLL_TIMEOUT_MS, 'the request to the leader', poll(nameOf(link)))
  return done(204)
}

/** Returns the valid value of each header. A replay only causes a poll, so any time is valid. */
async function proofsOf(
  request: IncomingMessage,
  secret: string,
): Promise<Record<(typeof PROOF_HEADERS)[number], string>> {
  const { 'webhook-id': id = '', 'webhook-timestamp': timestamp = '' } = request.headers
  const hub = createHmac('sha256', secret)
  const standard = webhookHmac(secret, String(id), String(timestamp))
  let size = 0
  for await (const chunk of request as AsyncIterable<Uint8Array>) {
    size += chunk.length
    if (size > BODY_BYTES_MAX) throw tooLarge()
    hub.update(chunk)
    standard.update(chunk)
  }
  const signature = `sha256=${hub.digest('hex')}`
  return {
    'x-hub-signature-256': signature,
    'x-hub-signature': signature,
    'x-gitlab-token': secret,
    'webhook-signature': `v1,${standard.digest('base64')}`,
  }
}

/** Compares digests, so that the time depends on neither the content nor the length. */
function isSame(given: string, expected: string): boolean {
  const digest = (text: string): Buffer => hash('sha256', text, 'buffer')
  return timingSafeEqual(digest(given), digest(expected))
}

function rejection(): StatusError {
  return new StatusError(
    'Unauthenticated',
    "unknown webhook, or missing or wrong secret; to show the webhook's path and a new secret, run: skein git link STACK --renew-webhook-secret",
  )
}

function tooLarge(): StatusError {
  return new StatusError('ResourceExhausted', "the webhook's payload is larger than 25 MiB")
}
