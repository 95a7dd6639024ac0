// Serves the built console. Asset names contain a content hash, so browsers can cache them
// indefinitely. index.html refers to the assets and is never cached.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { extname, join, resolve } from 'node:path'
import { StatusError } from '../../../runtime/errors.ts'
import type { DockerApiCall } from '../docker/call.ts'
import { type HttpResponse, notFound } from '../http/response.ts'
import { acceptsEncoding } from '../http/encoding.ts'

const TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}
const YEAR_S = 31_536_000
/** Precompressed variants that the build writes next to each asset, in order of preference. */
const ENCODINGS = [
  ['br', '.br'],
  ['gzip', '.gz'],
] as const

/**
 * Returns the directory of the built console, whether Skein runs from the bundle or from source.
 */
export function pagesDirectory(): string {
  const [built = '', ofSources = ''] = ['../web', '../../../dist/web'].map(path =>
    resolve(import.meta.dirname, path),
  )
  return existsSync(join(built, 'index.html')) ? built : ofSources
}

export async function pageOf({ headers }: DockerApiCall, directory: string): Promise<HttpResponse> {
  const nonce = randomBytes(16).toString('base64')
  const text = await readFile(join(directory, 'index.html'), 'utf8').catch((cause: unknown) => {
    throw new StatusError('Unavailable', 'this build of Skein does not include the console', {
      cause,
    })
  })
  // Set the theme on the server so that the page does not briefly render in the wrong theme.
  const [, theme = ''] = /(?:^|; )theme=(light|dark)\b/.exec(headers.cookie ?? '') ?? []
  return {
    status: 200,
    type: 'text/html; charset=utf-8',
    content: text.replace('__NONCE__', nonce).replace('__THEME__', theme),
    headers: { ...SAFETY, 'Content-Security-Policy': policy(nonce), 'Cache-Control': 'no-store' },
  }
}

/** @throws StatusError NotFound */
export async function assetOf(
  { id: name, headers }: DockerApiCall,
  directory: string,
): Promise<HttpResponse> {
  const type = /^[\w-]+(?:\.[\w-]+)+$/.test(name) ? TYPES[extname(name)] : undefined
  if (type === undefined) throw notFound()
  const encodings = ENCODINGS.filter(([encoding]) => acceptsEncoding(headers, encoding))
  for (const [encoding, suffix] of [...encodings, ['', ''] as const]) {
    const bytes = await readFile(join(directory, 'assets', name + suffix)).catch(() => undefined)
    if (!bytes) continue
    const caching = {
      'Cache-Control': `public, max-age=${YEAR_S}, immutable`,
      Vary: 'Accept-Encoding',
      ...(encoding !== '' && { 'Content-Encoding': encoding }),
    }
    return { status: 200, type, content: [bytes], headers: { ...SAFETY, ...caching } }
  }
  throw notFound()
}

const SAFETY = {
  'X-Content-Type-Options': 'nosniff',
  'Referrer-Policy': 'no-referrer',
  'Cross-Origin-Opener-Policy': 'same-origin',
}

/**
 * Builds the Content-Security-Policy, which allows resources only from this manager. The terminal
 * and the editor create style elements, which need the nonce. The policy does not apply to the
 * console's worker, which is a separate file and checks whether the other managers are reachable.
 */
function policy(nonce: string): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    "worker-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self' data:",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ')
}
