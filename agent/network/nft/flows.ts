// Deletes the conntrack entries of endpoints that were removed or are unreachable.
import type { Commands } from '../../tools/commands.ts'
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

/** @returns the listing from before the deletion */
async function flush(
  commands: Commands,
  address: string,
  isDeleted: (state: string | undefined) => boolean,
): Promise<string> {
  const run = async (action: string, ...which: readonly string[]): Promise<string> => {
    // The server is the source of the replies, even if the client used a service address.
    const argv = ['conntrack', action, ...which, '--reply-src', address]
    const { code, stdout, stderr } = await commands.run(argv, undefined, TIMEOUT_MS)
    // conntrack exits with 1 when it found nothing to delete.
    if (code !== 0 && !stderr.includes('0 flow entries'))
      throw new Error(`conntrack: ${stderr.trim().slice(0, 200)}`)
    return stdout
  }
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
