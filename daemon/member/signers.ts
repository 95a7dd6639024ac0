// Sends requests to external CAs over HTTPS. Both client and server authenticate with certificates
// issued under the external CA's root.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { isIP } from 'node:net'
import { connect } from 'node:tls'
import type { Identity } from '../../agent/identity/identity.ts'
import type { ExternalCaClient } from '../../manager/nodes/ca/cfssl.ts'
import { messageOf } from '../../runtime/errors.ts'
import { readBody } from '../../runtime/read-body.ts'

/** Maximum response size in bytes. */
const MAX_RESPONSE_BYTES = 256 * 1024
const HTTPS_PORT = 443

/** @param identity provides the client certificate; omitted if the node does not have one yet */
export function httpsSigners(
  identity?: () => Pick<Identity, 'certificatePem' | 'keyPem'>,
): ExternalCaClient {
  const clientCertificate = (): { cert?: string; key?: string } => {
    const { certificatePem, keyPem } = identity?.() ?? {}
    return certificatePem !== undefined && keyPem !== undefined
      ? { cert: certificatePem, key: keyPem }
      : {}
  }
  return {
    post: (url, body, { rootPem, timeoutMs }) =>
      within(timeoutMs, async signal => {
        const headers = {
          'content-type': 'application/json',
          'content-length': Buffer.byteLength(body),
        }
        // Disable the HTTP agent, so that connections are not reused with a different root or
        // client certificate.
        const tls = { ca: rootPem, ...clientCertificate(), agent: false }
        const response = await new Promise<IncomingMessage>((resolve, reject) => {
          request(url, { method: 'POST', headers, ...tls, signal }, resolve)
            .on('error', reject)
            .end(body)
        })
        const bytes = await readBody(response, MAX_RESPONSE_BYTES, 'the response')
        return { status: response.statusCode ?? 0, body: bytes.toString('utf8') }
      }),

    reach: (url, { rootPem, timeoutMs }) =>
      within(timeoutMs, async signal => {
        const { hostname, port } = new URL(url)
        const host = hostname.replace(/^\[|\]$/g, '')
        const socket = connect({
          host,
          port: Number(port || HTTPS_PORT),
          servername: nameOf(host),
          ca: rootPem,
          ...clientCertificate(),
        }).on('error', () => undefined)
        await once(socket, 'secureConnect', { signal }).finally(() => socket.destroy())
      }),
  }
}

/** A TLS server name must be a host name, not an IP address (RFC 6066, section 3). */
function nameOf(host: string): string {
  return isIP(host) === 0 ? host : ''
}

async function within<T>(timeoutMs: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(timeoutMs)
  return work(signal).catch((cause: unknown) => {
    const reason = signal.aborted ? `did not respond within ${timeoutMs} ms` : messageOf(cause)
    throw new Error(reason, { cause })
  })
}
