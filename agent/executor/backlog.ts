// Waits until a server has accepted the connections that the kernel has already established for it.
// Most servers close their listening socket on a stop signal, which resets every connection that
// has not been accepted yet.
import { type Clock, sleep } from '../../runtime/clock.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import type { Fs } from '../../runtime/fs.ts'

const POLL_INTERVAL_MS = 50
/**
 * Matches listening sockets (state 0A). The receive queue of such a socket is the number of
 * connections waiting to be accepted (Linux, Documentation/networking/proc_net_tcp.rst).
 */
const LISTENING = /^ *\d+: \S+ \S+ 0A [0-9A-F]+:([0-9A-F]+) /gm

/**
 * Resolves when no connection is waiting to be accepted in the network namespace of process `pid`,
 * or after `limitMs`.
 */
export async function untilAccepted(
  { fs, clock }: { readonly fs: Fs; readonly clock: Clock },
  pid: number,
  limitMs: number,
): Promise<void> {
  const untilMs = clock.monotonic() + limitMs
  while ((await countPendingConnections(fs, pid)) > 0 && clock.monotonic() < untilMs)
    await sleep(clock, POLL_INTERVAL_MS)
}

/**
 * Returns the number of connections waiting to be accepted, or 0 if the process is not visible to
 * the agent.
 */
export async function countPendingConnections(fs: Fs, pid: number): Promise<number> {
  const tables = await Promise.all(
    ['tcp', 'tcp6'].map(name => fs.read(`/proc/${pid}/net/${name}`).catch(() => undefined)),
  )
  return tables
    .flatMap(table => [...decodeUtf8(table).matchAll(LISTENING)])
    .reduce((sum, [, queue = '']) => sum + Number.parseInt(queue, 16), 0)
}
