// Sends the registry requests that the engine's API cannot, using the engine's TLS settings.
// Engines do not report response headers, and download the manifest for every tag lookup.
// @see docs/design/images.md#rate-limits
import { lookup } from 'node:dns/promises'
import { readFile, readdir } from 'node:fs/promises'
import { type IncomingMessage, request as httpRequest } from 'node:http'
import { type RequestOptions, request as httpsRequest } from 'node:https'
import { join } from 'node:path'
import { rootCertificates } from 'node:tls'
import { abortable } from '../../runtime/abort.ts'
import type { Clock } from '../../runtime/clock.ts'
import { abortAfter } from '../../runtime/deadline.ts'
import { StatusError } from '../../runtime/errors.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import { readBody } from '../../runtime/read-body.ts'
import { retryAfterMs } from '../../runtime/retry-after.ts'
import type { RegistryRequest } from '../../services/docker/images/rate-limits.ts'
import {
  type Fetch,
  MANIFEST_TYPES,
  RegistrySession,
  locationOf,
} from '../../services/docker/images/registry-client.ts'
import { contains, parseCidr } from '../../services/net/ip.ts'
import { registryHost } from '../../services/spec/image.ts'

const LIMIT_MS = 3_000
/** Leaves time to repeat the lookup through an engine. */
const HEAD_LIMIT_MS = 2_000
const BODY_MAX = 1024 * 1024
/** The system's CA certificates on Debian and on Red Hat. */
const SYSTEM_ROOTS = ['/etc/ssl/certs/ca-certificates.crt', '/etc/pki/tls/certs/ca-bundle.crt']

/** The fields that are read from an engine's GET /info. */
export interface EngineRegistrySettings {
  readonly HttpProxy?: string
  readonly HttpsProxy?: string
  readonly NoProxy?: string
  readonly RegistryConfig?: {
    readonly InsecureRegistryCIDRs?: readonly string[] | null
    readonly Mirrors?: readonly string[] | null
    readonly IndexConfigs?: Readonly<Record<string, { readonly Secure?: boolean }>> | null
  } | null
}

export interface DirectRegistryDeps {
  readonly clock: Clock
  readonly settings: () => Promise<EngineRegistrySettings>
  /** The engine's directory of certificates by registry. */
  readonly certsDir: string
}

/**
 * @returns the delay in milliseconds, or undefined if the registry specifies none or the engine
 * reaches it through a proxy
 * @throws Error if the registry does not respond in time
 */
export async function readRetryAfter(
  deps: DirectRegistryDeps,
  request: RegistryRequest,
): Promise<number | undefined> {
  let delayMs: number | undefined
  // The token service may also be the one that limits requests.
  const onResponse = ({ status, headers }: Response): void => {
    // A date is compared with the server's clock if possible.
    const nowMs = Date.parse(headers.get('date') ?? '') || deps.clock.now()
    if (status === 429) delayMs = retryAfterMs(headers.get('retry-after'), nowMs)
  }
  return within(deps.clock, LIMIT_MS, async signal => {
    for (const session of await sessionsFor(deps, request, signal, onResponse))
      if (delayMs === undefined)
        await session.get(manifestPath(request), MANIFEST_TYPES).catch(() => undefined)
    return delayMs
  })
}

/**
 * Looks up an image's digest with a HEAD request, which Docker Hub does not count as a pull.
 * @returns an empty string if the lookup fails, or the engine uses a proxy or a mirror
 * @throws Error if the registry does not respond in time
 */
export function headDigest(deps: DirectRegistryDeps, request: RegistryRequest): Promise<string> {
  return within(deps.clock, HEAD_LIMIT_MS, async signal => {
    const engine = await deps.settings()
    if (registryHost(request.image) === '' && engine.RegistryConfig?.Mirrors?.length) return ''
    const sessions = await sessionsFor({ ...deps, settings: async () => engine }, request, signal)
    for (const session of sessions) {
      const digest = await session.digest(manifestPath(request)).catch(() => '')
      if (digest !== '') return digest
    }
    return ''
  })
}

function within<T>(
  clock: Clock,
  limitMs: number,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const timedOut = (): StatusError =>
    new StatusError('DeadlineExceeded', `the registry did not respond within ${limitMs} ms`)
  return abortAfter(clock, limitMs, signal => abortable(work(signal), signal, timedOut))
}

function manifestPath({ image }: RegistryRequest): string {
  const [name = '', digest] = image.split('@')
  return `manifests/${digest ?? locationOf(name).tag}`
}

/** Returns a session for each URL scheme that the engine would try, or none if it uses a proxy. */
async function sessionsFor(
  { settings, certsDir }: DirectRegistryDeps,
  { image, auth }: RegistryRequest,
  signal: AbortSignal,
  onResponse?: (response: Response) => void,
): Promise<readonly RegistrySession[]> {
  const [name = ''] = image.split('@')
  const location = locationOf(name)
  const url = new URL(location.origin)
  const engine = await settings()
  if (usesProxy(engine, url)) return []
  const insecure = await isInsecure(engine, url)
  const tls = { ...(await certificates(join(certsDir, url.host))), rejectUnauthorized: !insecure }
  const credentials = asObject(tryParseJson(Buffer.from(auth, 'base64').toString()))
  const request: Fetch = async (target, init) => {
    const response = await send(new URL(target), init, tls)
    onResponse?.(response)
    return response
  }
  return (insecure ? ['https', 'http'] : ['https']).map(scheme => {
    const origin = `${scheme}://${url.host}`
    return new RegistrySession({ ...location, origin }, credentials, request, signal)
  })
}

function usesProxy(engine: EngineRegistrySettings, { host, hostname }: URL): boolean {
  if (!engine.HttpsProxy && !engine.HttpProxy) return false
  return !(engine.NoProxy ?? '')
    .split(',')
    .map(entry => entry.trim().replace(/^\*?\./, ''))
    .some(entry => ['*', host, hostname].includes(entry) || hostname.endsWith(`.${entry}`))
}

async function isInsecure(engine: EngineRegistrySettings, url: URL): Promise<boolean> {
  const { IndexConfigs: registries, InsecureRegistryCIDRs: cidrs } = engine.RegistryConfig ?? {}
  const listed = registries?.[url.host]
  if (listed) return listed.Secure === false
  const addresses = await lookup(url.hostname, { all: true, family: 4 }).catch(() => [])
  return (cidrs ?? [])
    .filter(cidr => !cidr.includes(':'))
    .some(cidr => addresses.some(({ address }) => contains(parseCidr(cidr), address)))
}

/** @see https://docs.docker.com/engine/security/certificates/ */
async function certificates(directory: string): Promise<RequestOptions> {
  const paths = (await readdir(directory).catch(() => [])).map(name => join(directory, name))
  const texts = async (files: readonly string[]): Promise<string[]> =>
    (await Promise.all(files.map(file => readFile(file, 'utf8').catch(() => '')))).filter(Boolean)
  const roots = await texts([...SYSTEM_ROOTS, ...paths.filter(path => path.endsWith('.crt'))])
  const client = paths.find(path => path.endsWith('.cert'))
  const [cert, key] = client ? await texts([client, client.replace(/cert$/, 'key')]) : []
  return { ca: [...rootCertificates, ...roots], ...(cert && key && { cert, key }) }
}

/** Like fetch(), which accepts no TLS options. Does not follow redirects. */
async function send(url: URL, init: RequestInit, tls: RequestOptions): Promise<Response> {
  if (url.protocol !== 'https:' && tls.rejectUnauthorized)
    throw new Error(`${url.origin} does not use TLS`)
  const prepared = new Request(url, init)
  const body = await prepared.text()
  const options = {
    ...tls,
    agent: false,
    method: prepared.method,
    headers: Object.fromEntries(prepared.headers),
    ...(init.signal && { signal: init.signal }),
  }
  const open = url.protocol === 'https:' ? httpsRequest : httpRequest
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    open(url, options, resolve).on('error', reject).end(body)
  })
  const text = (await readBody(response, BODY_MAX, 'the registry response')).toString('utf8')
  const headers = Object.entries(response.headers).map(([name, value]): [string, string] => [
    name,
    String(value),
  ])
  return new Response(text || null, { status: response.statusCode ?? 502, headers })
}
