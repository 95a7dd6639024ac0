// Deletes the conntrack entries that lead to the wrong place.
import type { Commands } from '../../tools/commands.ts'
import { MARK_MASK } from '../plan/mesh.ts'
import { TIMEOUT_MS } from './own-table.ts'

/**
 * Matches a line of `conntrack -L`: protocol name, protocol number, seconds remaining, and the
 * state if the protocol has one.
 */
const FLOW = /^(\w+) +\d+ +\d+ (?:([A-Z_]+) )?/gm
/**
 * State of a closed TCP connection. Such entries are not deleted, because conntrack deletes by
 * address and port. If the client has reused the port, its new connection would lose its NAT
 * mapping and be reset.
 */
const CLOSED_STATE = 'TIME_WAIT'

/** Matches an established TCP connection. The first addresses are those that the client uses. */
const ESTABLISHED = /^tcp .* ESTABLISHED src=([\d.]+) dst=([\d.]+) sport=(\d+) dport=(\d+)/gm

/** Matches the destination of a UDP flow that is not translated. */
const UNTRANSLATED_UDP = /^udp .*? dst=([\d.]+) sport=\d+ dport=(\d+) .*?src=\1 /gm

/** A TCP connection as its client sees it. */
export interface TcpFlow {
  readonly client: string
  readonly clientPort: number
  readonly server: string
  readonly serverPort: number
}

/**
 * Deletes the conntrack entries of connections served by `address`, whether the client connected to
 * it directly or through a service address.
 * @returns the TCP connections that were established
 * @throws StatusError NotFound if conntrack is not installed, DeadlineExceeded on timeout; Error
 * with conntrack's message
 */
export async function flushConntrack(
  commands: Commands,
  address: string,
): Promise<readonly TcpFlow[]> {
  const listed = await flush(commands, address, state => state !== CLOSED_STATE)
  return [...listed.matchAll(ESTABLISHED)].map(([, client = '', server = '', from, to]) => ({
    client,
    clientPort: Number(from),
    server,
    serverPort: Number(to),
  }))
}

/** Like flushConntrack(), but only for UDP flows and unanswered connection attempts. */
export async function flushUnestablished(commands: Commands, address: string): Promise<void> {
  await flush(commands, address, state => state === undefined || state === 'SYN_SENT')
}

/** Deletes the UDP flows that this node's load balancer has sent to `address`. */
export async function flushBalancedUdp(commands: Commands, address: string): Promise<void> {
  await conntrack(commands, ['-D', '-p', 'udp', '--dst-nat', '--reply-src', address])
}

/**
 * Deletes the UDP flows that reached a published port before the load balancer had a rule for it.
 * @param sockets the ports, as ADDRESS:PORT
 */
export async function flushUnbalancedUdp(
  commands: Commands,
  sockets: ReadonlySet<string>,
): Promise<void> {
  const listed = await conntrack(commands, ['-L', '-p', 'udp', '--mark', `0/${MARK_MASK}`])
  const left = new Set(sockets)
  for (const [, address = '', port = ''] of listed.matchAll(UNTRANSLATED_UDP))
    if (left.delete(`${address}:${port}`))
      await conntrack(commands, ['-D', '-p', 'udp', '--dport', port, '--reply-src', address])
}

/** @returns the listing from before the deletion */
async function flush(
  commands: Commands,
  address: string,
  isDeleted: (state: string | undefined) => boolean,
): Promise<string> {
  // The server is the source of the replies, even if the client used a service address.
  const run = (...args: readonly string[]): Promise<string> =>
    conntrack(commands, [...args, '--reply-src', address])
  const listed = await run('-L')
  const kinds = new Map<string, readonly string[]>()
  for (const [, protocol = '', state] of listed.matchAll(FLOW)) {
    if (!isDeleted(state)) continue
    const isTcp = protocol === 'tcp' && state !== undefined
    const which = ['-p', protocol, ...(isTcp ? ['--state', state] : [])]
    kinds.set(which.join(' '), which)
  }
  for (const which of kinds.values()) await run('-D', ...which)
  return listed
}

async function conntrack(commands: Commands, args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await commands.run(['conntrack', ...args], undefined, TIMEOUT_MS)
  // conntrack exits with 1 when it found nothing to delete.
  if (code !== 0 && !stderr.includes('0 flow entries'))
    throw new Error(`conntrack: ${stderr.trim().slice(0, 200)}`)
  return stdout
}
