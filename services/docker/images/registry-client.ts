// A minimal registry client. See "Pulling manifests" in the OCI distribution-spec 1.1, and
// distribution/docs/spec/auth for token authentication.
import { readBody } from '../../../runtime/read-body.ts'
import { registryHost } from '../../spec/image.ts'

const HUB_HOST = 'registry-1.docker.io'
/** Maximum size of a response body. No valid manifest is larger. */
const BODY_MAX = 4 * 1024 * 1024
export const MANIFEST_TYPES = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
]

export type Fetch = (url: string, init: RequestInit) => Promise<Response>

/** Credentials as stored by `docker login`. */
export interface Credentials {
  readonly username?: string
  readonly password?: string
  readonly identitytoken?: string
}

export interface ImageLocation {
  readonly origin: string
  readonly repository: string
  readonly tag: string
}

export function locationOf(image: string): ImageLocation {
  const host = registryHost(image)
  const path =
    host === '' ? image.replace(/^[a-z0-9-]*\.?docker\.io\//, '') : image.slice(host.length + 1)
  const colon = path.lastIndexOf(':')
  const repository = colon < 0 ? path : path.slice(0, colon)
  const isLocal = /^(?:localhost|127\.[\d.]+|\[::1\])(?::\d+)?$/.test(host)
  return {
    origin: `${isLocal ? 'http' : 'https'}://${host === '' ? HUB_HOST : host}`,
    repository: host === '' && !repository.includes('/') ? `library/${repository}` : repository,
    tag: colon < 0 ? 'latest' : path.slice(colon + 1),
  }
}

/** Sends requests to one repository, and authenticates if the registry requires it. */
export class RegistrySession {
  readonly #location: ImageLocation
  readonly #credentials: Credentials
  readonly #request: Fetch
  readonly #signal: AbortSignal
  #authorization: string | undefined

  constructor(
    location: ImageLocation,
    credentials: Credentials,
    request: Fetch,
    signal: AbortSignal,
  ) {
    this.#location = location
    this.#credentials = credentials
    this.#request = request
    this.#signal = signal
  }

  async get(path: string, accept: readonly string[]): Promise<string> {
    return textOf(await this.#fetch('GET', path, accept))
  }

  /** Returns a manifest's digest, or an empty string if the registry does not report it. */
  async digest(path: string): Promise<string> {
    const { headers } = await this.#fetch('HEAD', path, MANIFEST_TYPES)
    return headers.get('docker-content-digest') ?? ''
  }

  async #fetch(method: string, path: string, accept: readonly string[]): Promise<Response> {
    const { origin, repository } = this.#location
    const url = `${origin}/v2/${repository}/${path}`
    const headers = { ...(accept.length > 0 && { accept: accept.join(', ') }) }
    let response = await this.#send(method, url, headers)
    if (response.status === 401 && this.#authorization === undefined) {
      this.#authorization = await this.#authorize(response.headers.get('www-authenticate') ?? '')
      response = await this.#send(method, url, headers)
    }
    if (response.status === 404) throw new Error(`${path} not found in repository ${repository}`)
    if (response.status === 401 || response.status === 403) {
      const hint = this.#isAnonymous ? 'it requires docker login' : 'your account cannot read it'
      throw new Error(
        `access to ${repository} was denied: the repository does not exist, or ${hint}`,
      )
    }
    if (!response.ok) throw new Error(`${response.status} ${response.statusText}`)
    return response
  }

  get #isAnonymous(): boolean {
    return !this.#credentials.username && !this.#credentials.identitytoken
  }

  #send(method: string, url: string, headers: Readonly<Record<string, string>>): Promise<Response> {
    const authorization = this.#authorization && { authorization: this.#authorization }
    return this.#request(url, {
      method,
      headers: { ...headers, ...authorization },
      signal: this.#signal,
    })
  }

  async #authorize(challenge: string): Promise<string> {
    const { username = '', password = '', identitytoken = '' } = this.#credentials
    const basic = `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`
    if (/^basic\b/i.test(challenge)) return basic
    const realm = parameter(challenge, 'realm')
    if (!/^bearer\b/i.test(challenge) || realm === '')
      throw new Error(
        `the registry requires an unsupported authentication scheme: "${challenge.slice(0, 60)}"`,
      )
    const query = new URLSearchParams({
      service: parameter(challenge, 'service'),
      scope: parameter(challenge, 'scope') || `repository:${this.#location.repository}:pull`,
    })
    if (identitytoken !== '') {
      query.set('grant_type', 'refresh_token')
      query.set('refresh_token', identitytoken)
      query.set('client_id', 'skein')
      return this.#token(realm, { method: 'POST', body: query })
    }
    return this.#token(`${realm}?${query.toString()}`, {
      headers: username === '' ? {} : { authorization: basic },
    })
  }

  async #token(url: string, init: RequestInit): Promise<string> {
    const response = await this.#request(url, { ...init, signal: this.#signal })
    if (!response.ok)
      throw new Error(
        `failed to get a token from ${new URL(url).host}: HTTP status ${response.status}`,
      )
    const { token, access_token: access } = JSON.parse(await textOf(response)) as {
      readonly token?: string
      readonly access_token?: string
    }
    return `Bearer ${token ?? access ?? ''}`
  }
}

function parameter(challenge: string, name: string): string {
  return new RegExp(`\\b${name}="([^"]*)"`, 'i').exec(challenge)?.[1] ?? ''
}

async function textOf({ body }: Response): Promise<string> {
  return body ? (await readBody(body, BODY_MAX, 'the registry response')).toString('utf8') : ''
}
