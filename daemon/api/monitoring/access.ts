// Decides who may read metrics and discovery, which list the names of everything in the cluster.
import type { IncomingMessage } from 'node:http'
import { BlockList, isIP } from 'node:net'
import { TLSSocket } from 'node:tls'
import { isSecretOf } from '../../../proto/user-token.ts'
import { isFrom, originsOf } from '../../../services/net/origin.ts'

const LOOPBACK_WORD = 'loopback'
const LOOPBACK = new BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8)
LOOPBACK.addAddress('::1', 'ipv6')
const PROXY_HEADERS = ['forwarded', 'via', 'x-forwarded-for', 'x-real-ip']

const GET_TOKEN = 'to get the token, run on a manager: skein swarm metrics-token'

/** The clients that need no token. */
export interface TrustedClients {
  readonly loopback: boolean
  readonly networks: BlockList
}

/**
 * Parses the daemon's option: `loopback,10.0.0.0/24`, or `none`.
 * @throws Error if an entry is invalid
 */
export function parseTrustedClients(text: string): TrustedClients {
  const entries = text === 'none' ? [] : text.split(',').map(entry => entry.trim())
  const networks = originsOf(entries.filter(entry => entry !== LOOPBACK_WORD))
  if (!networks)
    throw new Error(`expected "none" or a list such as loopback,10.0.0.0/24, got "${text}"`)
  return { loopback: entries.includes(LOOPBACK_WORD), networks }
}

/**
 * Returns why the request may not read metrics, or undefined if it may.
 * @param tokenHash undefined while the node is not an active member of a cluster
 */
export function accessProblem(
  request: IncomingMessage,
  trusted: TrustedClients,
  tokenHash: Uint8Array | undefined,
): string | undefined {
  const { socket, headers } = request
  if (trusted.loopback && isLocalClient(request)) return undefined
  if (isFrom(trusted.networks, socket.remoteAddress ?? '')) return undefined
  const isTls = socket instanceof TLSSocket
  // The token is not checked, so that a scraper that exposes it never appears to work.
  if (!isTls && headers.authorization !== undefined)
    return 'the token was sent without TLS, so others may have read it; use https, and replace the token by running on a manager: skein swarm metrics-token --rotate'
  if (!tokenHash)
    return 'this node cannot verify the metrics token, because it is starting, locked or not in a cluster; to see which, run on the node: skein swarm info'
  const [, token] = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '') ?? []
  if (token === undefined)
    return `metrics require https and the metrics token (Authorization: Bearer …), unless the daemon's --metrics-open-to option includes the client; ${GET_TOKEN}`
  if (isSecretOf(tokenHash, token)) return undefined
  return `the token is not the cluster's current metrics token; ${GET_TOKEN}`
}

/**
 * Whether a program on this host makes the request for itself. NAT can change one of the addresses
 * to loopback. A reverse proxy, or a browser that a web page has directed here through DNS,
 * connects over loopback, but shows in the headers.
 */
function isLocalClient({ socket, headers }: IncomingMessage): boolean {
  const host = (headers.host ?? 'localhost').replace(/:\d+$/, '').replace(/^\[(.*)]$/, '$1')
  return (
    isLoopback(socket.remoteAddress) &&
    isLoopback(socket.localAddress) &&
    (host.toLowerCase() === 'localhost' || isLoopback(host)) &&
    !PROXY_HEADERS.some(name => name in headers)
  )
}

function isLoopback(address = ''): boolean {
  return isIP(address) !== 0 && isFrom(LOOPBACK, address)
}
