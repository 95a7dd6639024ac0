// The webhook of a Git link. It only triggers a poll, so the payload is verified but never parsed.
// Anyone can call it, so a rejection is not logged. The sender shows the response instead.
import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { type HttpResponse, done, errorWithCode } from '../http/response.ts'

/** The most that GitHub sends. */
const BODY_BYTES_MAX = 25 * 1024 * 1024
const BODY_TIMEOUT_MS = 30_000
/** GitHub and GitLab wait 10 s for a response. */
const POLL_TIMEOUT_MS = 8_000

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
  const { 'x-hub-signature-256': signature, 'x-gitlab-token': token } = request.headers
  if (signature === undefined && token === undefined) throw rejection()
  if (Number(request.headers['content-length']) > BODY_BYTES_MAX)
    return { ...errorWithCode(tooLarge()), status: 413 }
  const link = store().view(tx => tx.get('link', linkId))
  const secret = link?.secrets?.webhookSecret || randomBytes(32).toString('hex')
  const expected = await signatureOf(request, secret).finally(
    clock.after(BODY_TIMEOUT_MS, () => request.destroy()),
  )
  const isValid = signature === undefined ? isSame(token, secret) : isSame(signature, expected)
  if (!link || !isValid) throw rejection()
  await withTimeout(clock, POLL_TIMEOUT_MS, 'the request to the leader', poll(nameOf(link)))
  return done(204)
}

async function signatureOf(body: AsyncIterable<Uint8Array>, secret: string): Promise<string> {
  const hmac = createHmac('sha256', secret)
  let size = 0
  for await (const chunk of body) {
    size += chunk.length
    if (size > BODY_BYTES_MAX) throw tooLarge()
    hmac.update(chunk)
  }
  return `sha256=${hmac.digest('hex')}`
}

/** Compares digests, so that the time depends on neither the content nor the length. */
function isSame(given: string | string[] | undefined, expected: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest()
  return timingSafeEqual(digest(String(given)), digest(expected))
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
