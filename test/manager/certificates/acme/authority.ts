// A certificate authority in memory, with the behavior of Let's Encrypt that pebble lacks:
// realistic lifetimes, outages and reused orders. It does not verify signatures.
import 'reflect-metadata'
import { createHash, randomBytes } from 'node:crypto'
import * as x509 from '@peculiar/x509'
import type {
  InternetRequest,
  InternetResponse,
} from '../../../../manager/certificates/internet.ts'
import {
  authorityKey,
  createRoot,
  type RootKeyPair,
  SIGNATURE,
  signingKey,
} from '../../../../manager/nodes/ca/root.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { systemRandom } from '../../../../runtime/random.ts'

export const HOUR = 3_600_000
export const DAY = 24 * HOUR
export const DIRECTORY = 'https://authority.test/directory'

interface Order {
  readonly name: string
  readonly account: string
  readonly atMs: number
  readonly token: string
  readonly replaces: string | undefined
  status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid'
  chain?: string
  hasFailed?: boolean
}

interface Payload {
  readonly identifiers?: readonly { readonly value: string }[]
  readonly onlyReturnExisting?: boolean
  readonly contact?: readonly string[]
  readonly replaces?: string
  readonly csr?: string
}

export class FakeAuthority {
  readonly orders: Order[] = []
  /** The thumbprints of the accounts' keys, by URL. */
  readonly accounts = new Map<string, string>()
  readonly deactivated = new Set<string>()
  readonly failedValidationsMs: number[] = []
  readonly requests: { readonly atMs: number; readonly url: string }[] = []
  /** By ARI certificate ID. */
  readonly windows = new Map<string, { startMs: number; endMs: number }>()
  /** Like Let's Encrypt, which returns an open order again, or like pebble, which lists orders. */
  recovery: 'reuses' | 'lists' = 'reuses'
  offersAri = true
  /** When an order that names the certificate it replaces fails with a server error. */
  failsToReplace: 'before storing' | 'after storing' | undefined
  /** Whether a challenge stays pending after a failed validation. */
  keepsPending = false
  lifetimeMs = 90 * DAY
  /** If set, certificates are issued for this name instead of the ordered one. */
  wrongName: string | undefined
  /** Returns a response to send instead of processing the request. */
  intercept: (request: InternetRequest) => InternetResponse | undefined = () => undefined
  /** Whether the challenge can be seen from outside. */
  validates: (type: string, name: string, keyAuthorization: string) => boolean = () => true
  readonly #clock: Clock
  #root: Promise<RootKeyPair> | undefined
  #accountCount = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async respond(request: InternetRequest): Promise<InternetResponse> {
    this.requests.push({ atMs: this.#clock.now(), url: request.url })
    const response = this.intercept(request) ?? (await this.#route(request))
    return { ...response, headers: { ...response.headers, 'replay-nonce': 'nonce' } }
  }

  async #route({ url, body }: InternetRequest): Promise<InternetResponse> {
    const { origin, pathname } = new URL(url)
    const [, resource = '', id = ''] = pathname.split('/')
    if (resource === 'nonce') return json({})
    if (resource === 'directory')
      return json({
        newNonce: `${origin}/nonce`,
        newAccount: `${origin}/new-account`,
        newOrder: `${origin}/new-order`,
        renewalInfo: this.offersAri ? `${origin}/renewal` : undefined,
      })
    if (resource === 'renewal') return this.#renewalInfo(id)
    const jws = JSON.parse(body ?? '') as { protected: string; payload: string }
    const { kid = '', jwk } = decode(jws.protected) as { kid?: string; jwk?: object }
    const payload = jws.payload === '' ? undefined : (decode(jws.payload) as Payload)
    if (resource === 'new-account') return this.#newAccount(origin, jwk, payload ?? {})
    if (!this.accounts.has(kid)) return problem(400, 'accountDoesNotExist', 'no such account')
    if (this.deactivated.has(kid)) return problem(401, 'unauthorized', 'account is deactivated')
    if (resource === 'account') return json({ contact: payload?.contact })
    if (resource === 'orders')
      return json({ orders: this.orders.map((_, n) => `${origin}/order/${n}`) })
    if (resource === 'new-order') return this.#newOrder(origin, kid, payload ?? {})
    const order = this.orders[Number(id)]
    if (order?.account !== kid) return problem(404, 'malformed', 'no such order')
    if (resource === 'certificate') return { status: 200, headers: {}, body: order.chain ?? '' }
    if (resource === 'authorization') return json({ challenges: challengesOf(origin, id, order) })
    if (resource.endsWith('-01')) this.#validate(resource, order)
    if (resource === 'finalize') {
      if (order.status !== 'ready') return problem(403, 'orderNotReady', order.status)
      order.status = 'processing'
      order.chain = await this.#issue(order.name, payload?.csr ?? '')
      order.status = 'valid'
    }
    return json(this.#describe(origin, order))
  }

  #newAccount(origin: string, jwk: object | undefined, payload: Payload): InternetResponse {
    const thumbprint = createHash('sha256').update(JSON.stringify(jwk)).digest('base64url')
    const known = [...this.accounts].find(([, each]) => each === thumbprint)?.[0]
    if (!known && payload.onlyReturnExisting) return problem(400, 'accountDoesNotExist', 'unknown')
    const location = known ?? `${origin}/account/${this.#accountCount++}`
    if (this.deactivated.has(location)) return problem(401, 'unauthorized', 'key is deactivated')
    this.accounts.set(location, thumbprint)
    const orders = this.recovery === 'lists' ? `${origin}/orders` : undefined
    return json({ orders, contact: payload.contact }, { location })
  }

  #newOrder(origin: string, account: string, { identifiers, replaces }: Payload): InternetResponse {
    const name = identifiers?.[0]?.value ?? ''
    const live = this.orders.filter(each => this.#statusOf(each) !== 'invalid')
    if (replaces && live.some(each => each.replaces === replaces))
      return problem(409, 'alreadyReplaced', 'the certificate already has a replacement order')
    const fails = replaces && this.failsToReplace
    if (fails === 'before storing') return problem(500, 'serverInternal', 'unknown serial number')
    const isOpen = (each: Order): boolean =>
      each.name === name && each.account === account && each.status !== 'valid'
    let order = this.recovery === 'reuses' ? live.find(isOpen) : undefined
    if (!order) {
      const token = randomBytes(32).toString('base64url')
      order = { name, account, atMs: this.#clock.now(), token, replaces, status: 'pending' }
      this.orders.push(order)
    }
    if (fails === 'after storing') return problem(500, 'serverInternal', 'database timeout')
    const location = `${origin}/order/${this.orders.indexOf(order)}`
    return json(this.#describe(origin, order), { location })
  }

  #statusOf({ status, atMs }: Order): Order['status'] {
    return status !== 'valid' && this.#clock.now() > atMs + 7 * DAY ? 'invalid' : status
  }

  #describe(origin: string, order: Order): object {
    const id = this.orders.indexOf(order)
    return {
      status: this.#statusOf(order),
      identifiers: [{ type: 'dns', value: order.name }],
      authorizations: [`${origin}/authorization/${id}`],
      finalize: `${origin}/finalize/${id}`,
      certificate: order.chain && `${origin}/certificate/${id}`,
    }
  }

  #validate(type: string, order: Order): void {
    if (order.status !== 'pending') return
    const keyAuthorization = `${order.token}.${this.accounts.get(order.account)}`
    order.hasFailed = !this.validates(type, order.name, keyAuthorization)
    if (order.hasFailed) this.failedValidationsMs.push(this.#clock.now())
    if (!order.hasFailed) order.status = 'ready'
    else if (!this.keepsPending) order.status = 'invalid'
  }

  #renewalInfo(id: string): InternetResponse {
    const window = this.windows.get(id)
    if (!window) return problem(404, 'malformed', 'no such certificate')
    return json({
      suggestedWindow: { start: new Date(window.startMs), end: new Date(window.endMs) },
    })
  }

  async #issue(name: string, csr: string): Promise<string> {
    const nowMs = this.#clock.now()
    this.#root ??= createRoot({ clusterId: 'authority', nowMs, random: systemRandom })
    const root = await this.#root
    const issuer = new x509.X509Certificate(root.certificatePem)
    const keyIdentifier = await authorityKey(issuer)
    // The top bit is set, so that the serial number's encoding needs a leading zero.
    const serial = `00f0${randomBytes(8).toString('hex')}`
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: serial,
      issuer: issuer.subjectName,
      notBefore: new Date(nowMs),
      notAfter: new Date(nowMs + this.lifetimeMs),
      signingAlgorithm: SIGNATURE,
      publicKey: new x509.Pkcs10CertificateRequest(Buffer.from(csr, 'base64url')).publicKey,
      signingKey: await signingKey(root.keyPem),
      extensions: [
        new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: this.wrongName ?? name }]),
        keyIdentifier,
      ],
    })
    const parts = [keyIdentifier.keyId ?? '', serial].map(hex => Buffer.from(hex, 'hex'))
    const startMs = nowMs + this.lifetimeMs * 0.65
    const id = parts.map(part => part.toString('base64url')).join('.')
    this.windows.set(id, { startMs, endMs: startMs + this.lifetimeMs * 0.01 })
    return certificate.toString('pem')
  }
}

export function problem(
  status: number,
  type: string,
  detail: string,
  headers = {},
): InternetResponse {
  return { ...json({ type: `urn:ietf:params:acme:error:${type}`, detail }, headers), status }
}

function challengesOf(
  origin: string,
  id: string,
  { token, status, hasFailed }: Order,
): readonly object[] {
  const failure = {
    type: 'urn:ietf:params:acme:error:connection',
    detail: 'Timeout\nduring connect',
  }
  return ['http-01', 'dns-01'].map(type => ({
    type,
    token,
    url: `${origin}/${type}/${id}`,
    status: ['pending', 'invalid'].includes(status) ? status : 'valid',
    error: hasFailed ? failure : undefined,
  }))
}

function json(body: object, headers = {}): InternetResponse {
  return { status: 200, headers, body: JSON.stringify(body) }
}

function decode(text: string): unknown {
  return JSON.parse(Buffer.from(text, 'base64url').toString())
}
