// Finds out through which manager the leader can be reached. A probe is a session stream with a
// single message, which followers pass on to the leader.
import type { AgentMessage, ManagerMessage, ProbeAck, SessionProbe } from '../proto/index.ts'
import { type Clock, sleep } from '../runtime/clock.ts'
import type { Duplex } from '../runtime/duplex.ts'
import { StatusError } from '../runtime/errors.ts'
import { CLONE_REPORT_MS } from '../services/node/clone.ts'
import type { Remotes } from './remotes.ts'

const PROBE_MS = 3_000
/** A stalled leader responds on all routes at once, so the direct route gets this much longer. */
const SETTLE_MS = 250
/** Interval between attempts to reach the leader directly while the session is relayed. */
const DIRECT_MS = 2_000
/**
 * The interval doubles, up to this limit, whenever a direct session fails within this time. A link
 * may pass small packets and drop large ones.
 */
const MAX_DIRECT_MS = 120_000

type Connect = (address: string) => Duplex<ManagerMessage, AgentMessage>

export interface DetourDeps {
  readonly clock: Clock
  readonly remotes: Remotes
  /** Opens a session with the manager at `address`. Errors are reported by closing the duplex. */
  readonly connect: Connect
  /** Like `connect`, for a probe that runs beside a session. Defaults to `connect`. */
  readonly connectProbe?: Connect | undefined
}

/** A working route to the leader. `via` equals `leader` if the route is direct. */
export interface Detour {
  readonly via: string
  readonly leader: string
}

/**
 * Sends a probe and calls `done` once, with the leader's response or the reason why there is none.
 * @returns a function that cancels the probe without calling `done`
 */
function sendProbe(
  { clock, connect, connectProbe = connect }: DetourDeps,
  address: string,
  probe: Partial<SessionProbe>,
  done: (ack: ProbeAck | undefined, error?: StatusError) => void,
): () => void {
  let stream: Duplex<ManagerMessage, AgentMessage>
  try {
    stream = connectProbe(address)
  } catch (cause) {
    const error = new StatusError('Unavailable', `cannot connect to ${address}`, { cause })
    return clock.after(0, () => done(undefined, error))
  }
  let isOver = false
  const close = (error?: StatusError): boolean => {
    if (isOver) return false
    isOver = true
    cancelTimer()
    stream.end(error)
    return true
  }
  const cancelTimer = clock.after(PROBE_MS, () => {
    const error = new StatusError('DeadlineExceeded', `${address} did not respond to a probe`)
    if (close(error)) done(undefined, error)
  })
  stream.onMessage(({ probeAck }) => {
    if (probeAck && close()) done(probeAck)
  })
  stream.onEnd(error => {
    if (close()) done(undefined, error)
  })
  stream.send({ message: 'probe', probe: { sessionId: '', clone: false, ...probe } })
  return () => close(new StatusError('Cancelled', 'the probe is no longer needed'))
}

/** Probes the other managers while the manager of a session does not respond. */
export class DetourSearch {
  readonly #deps: DetourDeps
  readonly #address: string
  #cancels: (() => void)[] = []
  #found: Detour | undefined

  constructor(deps: DetourDeps, address: string) {
    this.#deps = deps
    this.#address = address
  }

  get found(): Detour | undefined {
    return this.#found
  }

  /**
   * Starts the search after `delayMs`, unless one is already pending.
   * @param sessionId the session that the probes keep alive, or an empty string
   */
  start(delayMs: number, sessionId: string, onFound?: () => void): void {
    if (this.#cancels.length > 0) return
    const { clock, remotes } = this.#deps
    const probe = (via: string): (() => void) =>
      sendProbe(this.#deps, via, { sessionId }, ack => {
        if (!ack || this.#found) return
        this.#found = { via, leader: ack.relayedTo || via }
        if (onFound) this.#cancels.push(clock.after(SETTLE_MS, onFound))
      })
    const search = (): void => {
      const others = remotes.addresses().filter(address => address !== this.#address)
      this.#cancels.push(...others.map(probe))
    }
    const dueMs = clock.monotonic() + delayMs
    const whenDue = (): void => {
      // If this process was stalled, the manager's response may be waiting to be read.
      if (clock.monotonic() - dueMs <= SETTLE_MS / 2) search()
      else this.#cancels.push(clock.after(SETTLE_MS, search))
    }
    this.#cancels.push(clock.after(delayMs, whenDue))
  }

  /** Ends the search and discards its result. */
  cancel(): void {
    if (this.#cancels.length === 0) return
    for (const cancel of this.#cancels.splice(0)) cancel()
    this.#found = undefined
  }
}

/** Detects when a relayed session can become a direct one again. */
export class DirectRoute {
  readonly #deps: DetourDeps
  #intervalMs = DIRECT_MS
  #restoredMs = -Infinity
  #cancel: (() => void) | undefined

  constructor(deps: DetourDeps) {
    this.#deps = deps
  }

  /** Calls `onRestored` once the leader responds directly. */
  watch(leader: string, onRestored: () => void): void {
    const { clock } = this.#deps
    const isRelapse = clock.monotonic() - this.#restoredMs < MAX_DIRECT_MS
    this.#intervalMs = isRelapse ? Math.min(2 * this.#intervalMs, MAX_DIRECT_MS) : DIRECT_MS
    const wait = (): void => {
      this.#cancel = clock.after(this.#intervalMs, probe)
    }
    const probe = (): void => {
      this.#cancel = sendProbe(this.#deps, leader, {}, ack => {
        if (!ack) return wait()
        this.#restoredMs = clock.monotonic()
        onRestored()
      })
    }
    wait()
  }

  cancel(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }
}

/** Tells the leader that this clone is still running, until `signal` aborts. */
export async function reportClone(deps: DetourDeps, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const cancels = deps.remotes
      .addresses()
      .map(address => sendProbe(deps, address, { clone: true }, () => undefined))
    await sleep(deps.clock, CLONE_REPORT_MS, signal).catch(() => undefined)
    for (const cancel of cancels) cancel()
  }
}
