// The transport of ACME (RFC 8555, sections 6 and 7.1): the directory, nonces, signed requests and
// problem documents. It keeps only caches, so a new client can continue any order.
import { createPrivateKey, type KeyObject } from 'node:crypto'
import type { AcmeAccount, AcmeSettings } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { asObject, asString, type JsonObject, tryParseJson } from '../../../runtime/json.ts'
import { retryAfterMs } from '../../../runtime/retry-after.ts'
import type { InternetClient, InternetRequest } from '../internet.ts'
import { AcmeFailure, isProblem, problemText, problemTypeOf } from './failure.ts'
import { publicJwk, signRequest } from './keys.ts'

const DIRECTORY_TTL_MS = 3_600_000
const NONCES_MAX = 16
const BAD_NONCE_ATTEMPTS = 20

export interface AcmeDirectory {
  readonly newNonce: string
  readonly newAccount: string
  readonly newOrder: string
  /** Empty if the authority does not offer renewal information. */
  readonly renewalInfo: string
  readonly profiles: readonly string[]
  readonly requiresExternalAccount: boolean
}

export interface AcmeResponse {
  readonly body: string
  /** The body, if it is a JSON object. */
  readonly json: JsonObject
  readonly location: string
  /** The URL of the next page of a list, or '' on the last page. */
  readonly next: string
  readonly retryInMs: number | undefined
}

/** Every method rejects with an AcmeFailure. */
export class AcmeClient {
  readonly #internet: InternetClient
  readonly #clock: Clock
  readonly #endpoint: Pick<AcmeSettings, 'directoryUrl' | 'rootPem'>
  readonly #nonces: string[] = []
  #cached: { readonly directory: AcmeDirectory; readonly untilMs: number } | undefined
  #key: { readonly pem: string; readonly parsed: KeyObject } | undefined

  constructor(
    internet: InternetClient,
    clock: Clock,
    endpoint: Pick<AcmeSettings, 'directoryUrl' | 'rootPem'>,
  ) {
    this.#internet = internet
    this.#clock = clock
    this.#endpoint = endpoint
  }

  async directory(signal: AbortSignal): Promise<AcmeDirectory> {
    if (this.#cached && this.#clock.monotonic() < this.#cached.untilMs)
      return this.#cached.directory
    const url = this.#endpoint.directoryUrl
    const directory = directoryOf(url, (await this.get(url, signal)).json)
    this.#cached = { directory, untilMs: this.#clock.monotonic() + DIRECTORY_TTL_MS }
    return directory
  }

  /** Fetches a nonce for a later request, which also shows that the authority is available. */
  async fetchNonce(signal: AbortSignal): Promise<void> {
    await this.#send({ method: 'HEAD', url: (await this.directory(signal)).newNonce, signal })
  }

  get(url: string, signal: AbortSignal): Promise<AcmeResponse> {
    return this.#send({ method: 'GET', url, signal })
  }

  /**
   * Sends a signed request. An account without a URL is identified by its public key.
   * @param payload undefined to read the resource
   */
  async post(
    account: Pick<AcmeAccount, 'keyPem' | 'url'>,
    url: string,
    payload: object | undefined,
    signal: AbortSignal,
  ): Promise<AcmeResponse> {
    const signer = account.url === '' ? { jwk: publicJwk(account.keyPem) } : { kid: account.url }
    const headers = { 'content-type': 'application/jose+json' }
    for (let attempt = 1; ; attempt++) {
      if (this.#nonces.length === 0) await this.fetchNonce(signal)
      const header = { ...signer, nonce: this.#nonces.pop(), url }
      const body = JSON.stringify(signRequest(this.#parsed(account.keyPem), header, payload))
      try {
        return await this.#send({ method: 'POST', url, headers, body, signal })
      } catch (error) {
        if (!isProblem(error, 'badNonce') || attempt === BAD_NONCE_ATTEMPTS) throw error
      }
    }
  }

  /** Parsing a key takes longer than signing with it. */
  #parsed(pem: string): KeyObject {
    if (this.#key?.pem !== pem) this.#key = { pem, parsed: createPrivateKey(pem) }
    return this.#key.parsed
  }

  async #send(request: Omit<InternetRequest, 'rootPem'>): Promise<AcmeResponse> {
    request.signal?.throwIfAborted()
    const { directoryUrl, rootPem } = this.#endpoint
    const { status, headers, body } = await this.#internet
      .request({ ...request, rootPem })
      .catch((error: unknown) => {
        const message = `cannot reach the authority at ${directoryUrl}: ${messageOf(error)}`
        throw new AcmeFailure('transient', message)
      })
    const { location = '', link = '', 'replay-nonce': nonce, 'retry-after': retryAfter } = headers
    if (nonce !== undefined && this.#nonces.push(nonce) > NONCES_MAX) this.#nonces.shift()
    const response = {
      body,
      json: asObject(tryParseJson(body)),
      location: location && new URL(location, request.url).href,
      next: /<([^>]+)>\s*;\s*rel="?next"?/.exec(link)?.[1] ?? '',
      retryInMs: retryAfterMs(retryAfter, this.#clock.now()),
    }
    if (status >= 200 && status < 300) return response
    throw failureOf(request.url, status, response)
  }
}

function directoryOf(url: string, json: JsonObject): AcmeDirectory {
  const required = (member: string): string => {
    if (asString(json[member]) !== '') return asString(json[member])
    throw new AcmeFailure(
      'transient',
      `${url} is not an ACME directory, because it has no "${member}"; check the URL in the authority's documentation`,
    )
  }
  const meta = asObject(json['meta'])
  return {
    newNonce: required('newNonce'),
    newAccount: required('newAccount'),
    newOrder: required('newOrder'),
    renewalInfo: asString(json['renewalInfo']),
    profiles: Object.keys(asObject(meta['profiles'])),
    requiresExternalAccount: meta['externalAccountRequired'] === true,
  }
}

function failureOf(url: string, status: number, { json, retryInMs }: AcmeResponse): AcmeFailure {
  const problemType = problemTypeOf(json)
  const details = { problemType, retryInMs }
  const words = problemText(json) || `HTTP status ${status} from ${url}`
  if (problemType === 'rateLimited' || status === 429)
    return new AcmeFailure('limited', `the authority's rate limit was reached: ${words}`, details)
  // A response without a problem document usually comes from a proxy or a maintenance page. Status
  // 404 is the exception, because authorities delete old orders.
  if (status >= 500 || problemType === 'badNonce' || (problemType === '' && status !== 404))
    return new AcmeFailure('transient', `the authority is unavailable: ${words}`, details)
  return new AcmeFailure('rejected', `the authority rejected the request: ${words}`, details)
}
