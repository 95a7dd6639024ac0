// Counts TCP connections to a container, using the kernel's counters for the container's network
// namespace.
import type { KernelFiles } from '../../runtime/kernel-files.ts'

/**
 * How many connections the container has accepted and how many resets it has sent. A refused
 * connection counts as a reset.
 */
export interface TcpConnectionCounts {
  readonly accepted: number
  readonly reset: number
  /** The connections that are open now, including outgoing ones. */
  readonly open: number
}

const NONE: TcpConnectionCounts = { accepted: 0, reset: 0, open: 0 }

/**
 * Counts a container's connections. Every server refuses connections during startup, so those
 * refusals are excluded once it has accepted its first connection. Until then, all refused
 * connections are counted.
 */
export class ConnectionCounter {
  readonly #read: () => TcpConnectionCounts | undefined
  #start: TcpConnectionCounts | undefined

  constructor(files: KernelFiles, pid: number) {
    this.#read = () => connectionsOf(files.read(`/proc/${pid}/net/snmp`))
  }

  /**
   * Checks whether the container has started accepting connections. Call this every few seconds.
   */
  sample(): void {
    if (this.#start) return
    const now = this.#read()
    if (now && now.accepted > 0) this.#start = now
  }

  /** Returns the container's TCP connection counts, or undefined if it has exited. */
  count(): TcpConnectionCounts | undefined {
    const now = this.#read()
    const { accepted, reset } = this.#start ?? NONE
    return now && { ...now, accepted: now.accepted - accepted, reset: now.reset - reset }
  }
}

/**
 * @param text the contents of /proc/net/snmp, which has a line of names and a line of values for
 * each protocol
 */
export function connectionsOf(text = ''): TcpConnectionCounts | undefined {
  const [names, values] = [...text.matchAll(/^Tcp: (.*)$/gm)].map(([, line = '']) =>
    line.split(' '),
  )
  if (!names || !values) return undefined
  const valueOf = (name: string): number => Number(values[names.indexOf(name)] ?? 0)
  return {
    accepted: valueOf('PassiveOpens'),
    reset: valueOf('OutRsts'),
    open: valueOf('CurrEstab'),
  }
}
