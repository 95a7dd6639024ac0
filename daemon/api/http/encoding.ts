// Negotiates the compression of responses (RFC 9110, section 12.5.3).
import type { IncomingHttpHeaders } from 'node:http'
import { Readable } from 'node:stream'
import { createGzip } from 'node:zlib'
import type { HttpResponse } from './response.ts'

/** Smaller bodies fit into one packet anyway. */
const MIN_BYTES = 1_024

/** Whether the request's Accept-Encoding header permits an encoding, such as `gzip`. */
export function acceptsEncoding(headers: IncomingHttpHeaders, encoding: string): boolean {
  const header = String(headers['accept-encoding'] ?? '').toLowerCase()
  const entries = header.split(',').map(entry => entry.split(';').map(part => part.trim()))
  const entry =
    entries.find(([name]) => name === encoding) ?? entries.find(([name]) => name === '*')
  return entry !== undefined && !/^q=0(\.0*)?$/.test(entry[1] ?? '')
}

/** Compresses the response's content with gzip, off the event loop, if the request permits it. */
export async function compressed(
  response: HttpResponse,
  request: IncomingHttpHeaders,
): Promise<HttpResponse> {
  if (!('content' in response)) return response
  const parts = typeof response.content === 'string' ? [response.content] : response.content
  const bytes = parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0)
  const headers = { ...response.headers, Vary: 'Accept-Encoding' }
  if (bytes < MIN_BYTES || !acceptsEncoding(request, 'gzip')) return { ...response, headers }
  const content: Uint8Array[] = await Readable.from(parts).pipe(createGzip()).toArray()
  return { ...response, content, headers: { ...headers, 'Content-Encoding': 'gzip' } }
}
