// The steps from a placed order to a stored certificate. Each starts by reading the authority's
// state, so it is safe to repeat.
import { make } from '../../../proto/codec.ts'
import { newKeyPem } from '../../../proto/csr.ts'
import { CertificateIssuer, v1 } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { asList, asObject, asString, type JsonObject } from '../../../runtime/json.ts'
import { newId } from '../../../runtime/random.ts'
import { type CertificateBundle, parseCertificateBundle } from '../../nodes/ca/site-bundle.ts'
import { type AcmeStepContext, type CertificateEdit, signed } from './context.ts'
import { usesDns } from './decide.ts'
import { waitForRecord } from './dns-challenge.ts'
import { AcmeFailure, problemText } from './failure.ts'
import { waitForToken } from './http-challenge.ts'
import { certificateRequest, digestOf, keyAuthorizationOf } from './keys.ts'
import { defaultRenewalMs } from './renewal.ts'

const POLL = { firstMs: 250, maxMs: 5_000, limitMs: 120_000 }
/** Tokens reach the proxy's map files, so anything other than base64url is rejected. */
const TOKEN = /^[\w-]{16,128}$/

/** Selects the challenge. If the name is still authorized from an earlier order, none is needed. */
export async function selectChallenge(context: AcmeStepContext): Promise<CertificateEdit> {
  const { deps, settings, account, certificate } = context
  const order = await orderAfter(context)
  if (order['status'] !== 'pending') return withKey()
  const type = usesDns(settings, certificate.id) ? 'dns-01' : 'http-01'
  const challenge = (await challengesOf(context, order)).find(each => each['type'] === type)
  if (!challenge)
    throw new AcmeFailure('rejected', `the authority offers no ${type} challenge for this name`)
  const [token, challengeUrl] = [asString(challenge['token']), asString(challenge['url'])]
  if (!TOKEN.test(token) || challengeUrl === '')
    throw new AcmeFailure('rejected', `the authority sent an invalid ${type} challenge`)
  const keyAuthorization = keyAuthorizationOf(account.keyPem, token)
  const httpChallenge = type === 'http-01' ? { token, keyAuthorization } : null
  const dnsRecord = httpChallenge
    ? null
    : { value: digestOf(keyAuthorization), runId: newId(deps.random), presented: false }
  return stored => ({
    ...stored,
    order: stored.order && { ...stored.order, challengeUrl, httpChallenge },
    acme: stored.acme && { ...stored.acme, dnsRecord },
  })
}

/** Asks the authority to validate the challenge once it is in place, and waits for the result. */
export async function validate(context: AcmeStepContext): Promise<CertificateEdit> {
  const { order, acme } = context.certificate
  const url = order?.challengeUrl ?? ''
  const challenges = await challengesOf(context, await orderAfter(context))
  if (challenges.some(each => each['url'] === url && each['status'] === 'pending')) {
    if (order?.httpChallenge) await waitForToken(context, order.httpChallenge.token)
    if (acme?.dnsRecord) await waitForRecord(context, acme.dnsRecord.value)
    await signed(context, url, {})
  }
  await orderAfter(context, 'pending')
  return withKey()
}

/** Requests the certificate for the stored key, and checks it before it replaces the old one. */
export async function finalize(context: AcmeStepContext): Promise<CertificateEdit> {
  const { deps, settings, certificate } = context
  const keyPem = certificate.order?.keyPem ?? ''
  const order = await orderAfter(context)
  if (order['status'] === 'ready') {
    const csr = await certificateRequest(certificate.id, keyPem)
    await signed(context, asString(order['finalize']), { csr })
  }
  const url = asString((await orderAfter(context, 'ready', 'processing'))['certificate'])
  if (url === '') throw new AcmeFailure('rejected', 'the order ended without a certificate')
  const { body } = await signed(context, url)
  const nowMs = deps.clock.now()
  const bundle = checkedBundle([body, keyPem], certificate.id, nowMs)
  return ({ id, meta, acme }) =>
    make(v1.SiteCertificate, {
      id,
      meta,
      ...bundle,
      issuer: CertificateIssuer.ISSUER_ACME,
      renewAtMs: defaultRenewalMs(bundle, nowMs),
      acme: {
        directoryUrl: settings.directoryUrl,
        issuedAtMs: nowMs,
        orderTimes: acme?.orderTimes ?? [],
      },
    })
}

/** Withdraws the challenge, and stores the certificate's key before the authority sees it. */
function withKey(): CertificateEdit {
  const next = { keyPem: newKeyPem(), challengeUrl: '', httpChallenge: null }
  return stored => ({ ...stored, order: stored.order && { ...stored.order, ...next } })
}

function checkedBundle(parts: readonly string[], name: string, nowMs: number): CertificateBundle {
  try {
    return parseCertificateBundle(
      parts.map(part => Buffer.from(part)),
      name,
      nowMs,
    )
  } catch (error) {
    const message = `the authority issued an unusable certificate: ${messageOf(error)}`
    throw new AcmeFailure('rejected', message)
  }
}

/**
 * Returns the order once its status is none of `passing`.
 * @throws AcmeFailure if the order is invalid or takes too long
 */
async function orderAfter(context: AcmeStepContext, ...passing: string[]): Promise<JsonObject> {
  const { deps, certificate, signal } = context
  const untilMs = deps.clock.monotonic() + POLL.limitMs
  for (let pauseMs = POLL.firstMs; ; pauseMs = Math.min(POLL.maxMs, pauseMs * 2)) {
    const { json, retryInMs = pauseMs } = await signed(context, certificate.order?.url ?? '')
    const status = asString(json['status'])
    if (status === 'invalid') throw new AcmeFailure('rejected', await whyInvalid(context, json))
    if (!passing.includes(status)) return json
    const waitMs = Math.max(retryInMs, pauseMs)
    // An authority that retries a validation keeps the order pending (RFC 8555, section 8.2).
    const isStalled = status === 'pending' && waitMs >= POLL.maxMs
    const problem = isStalled ? await challengeProblem(context, json) : undefined
    if (problem) {
      const message = `the authority has not validated the name yet: ${problem}`
      throw new AcmeFailure('transient', message, { retryInMs })
    }
    if (deps.clock.monotonic() + waitMs > untilMs) {
      const message = `the authority has not finished the order yet (its status is ${status})`
      throw new AcmeFailure('transient', message, { retryInMs })
    }
    await sleep(deps.clock, waitMs, signal)
  }
}

async function challengeProblem(
  context: AcmeStepContext,
  order: JsonObject,
): Promise<string | undefined> {
  const challenges = await challengesOf(context, order).catch(() => [])
  return challenges.map(each => problemText(asObject(each['error']))).find(Boolean)
}

async function whyInvalid(context: AcmeStepContext, order: JsonObject): Promise<string> {
  const problem = await challengeProblem(context, order)
  if (problem) return `the authority could not validate the name: ${problem}`
  const reason = problemText(asObject(order['error']))
  return reason ? `the authority rejected the order: ${reason}` : 'the order expired'
}

/** An order has one name, and therefore one authorization. */
async function challengesOf(
  context: AcmeStepContext,
  order: JsonObject,
): Promise<readonly JsonObject[]> {
  const [url] = asList(order['authorizations'])
  if (typeof url !== 'string') return []
  return asList((await signed(context, url)).json['challenges']).map(asObject)
}
