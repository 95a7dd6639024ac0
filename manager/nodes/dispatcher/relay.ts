// A follower relays the calls of an agent that cannot reach the leader. The leader sees the agent's
// identity and address, as for any call that a manager forwards.
import type { AgentMessage, ManagerMessage, StreamFrame } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import type { Caller } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Duplex } from '../../../runtime/duplex.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { onFirstMessage, prepend } from '../../../runtime/first-message.ts'
import { pump } from '../../../runtime/pump.ts'

/** A stream that sends nothing for this long is redirected to the leader. */
const FIRST_MESSAGE_MS = 1_000

/** Opens a Dispatcher call to the leader at `address` on behalf of `caller`. */
export type DialLeader = <In, Out>(
  method: 'session' | 'stream' | 'image',
  address: string,
  caller: Caller,
) => Duplex<In, Out>

export interface AgentRelayDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly dialLeader?: DialLeader | undefined
  /** Returns the leader's address, if the leader is known and is another manager. */
  leaderAddress(): string | undefined
}

interface RelayedCall {
  readonly leader: string
  /** Closes both streams without telling the leader that the agent has closed its stream. */
  abort(error: StatusError): void
}

export class AgentRelay {
  readonly #deps: AgentRelayDeps
  readonly #calls = new Set<RelayedCall>()
  #isStopped = false

  constructor(deps: AgentRelayDeps) {
    this.#deps = deps
  }

  /** Relays a session or probe, or closes the stream with the error that `redirect` returns. */
  session(
    stream: Duplex<AgentMessage, ManagerMessage>,
    caller: Caller,
    redirect: () => StatusError,
  ): void {
    if (!this.#routeFor(caller)) return stream.end(redirect())
    const cancel = this.#deps.clock.after(FIRST_MESSAGE_MS, () => stream.end(redirect()))
    let hasEnded = false
    stream.onEnd(() => {
      hasEnded = true
      cancel()
    })
    onFirstMessage(stream, (first, rest) => {
      cancel()
      const route = this.#routeFor(caller)
      if (hasEnded || !route || !needsRelay(first, route.leader)) return stream.end(redirect())
      const { leader, dial } = route
      this.#join(leader, prepend(first, rest), dial('session', leader, caller), {
        down: message => markRelayed(message, leader),
        last: { message: 'agentClosed', agentClosed: {} },
      })
    })
  }

  /** @returns false if this manager does not relay the call, and has not touched the stream */
  frames(
    method: 'stream' | 'image',
    stream: Duplex<StreamFrame, StreamFrame>,
    caller: Caller,
  ): boolean {
    const route = this.#routeFor(caller)
    if (route) this.#join(route.leader, stream, route.dial(method, route.leader, caller), {})
    return route !== undefined
  }

  /** Closes the calls to a manager that has been replaced as the leader. */
  leaderChanged(isLeading: boolean): void {
    const leader = this.#deps.leaderAddress()
    if (leader === undefined && !isLeading) return
    const error = new StatusError('Unavailable', 'the leader has changed')
    for (const call of this.#calls) if (call.leader !== leader) call.abort(error)
  }

  stop(): void {
    this.#isStopped = true
    const error = new StatusError('Unavailable', 'the relaying manager is shutting down')
    for (const call of this.#calls) call.abort(error)
  }

  /**
   * A call is relayed at most once. A manager never relays its own agent, whose exit it could not
   * report.
   */
  #routeFor(caller: Caller): { readonly leader: string; readonly dial: DialLeader } | undefined {
    const { dialLeader: dial, nodeId } = this.#deps
    const leader = this.#deps.leaderAddress()
    const isAllowed =
      !this.#isStopped && caller.forwardedFrom === undefined && caller.nodeId !== nodeId
    return isAllowed && dial && leader !== undefined ? { leader, dial } : undefined
  }

  /** @param options `last` is sent to the leader if the agent closes its stream first */
  #join<Up, Down>(
    leader: string,
    agent: Duplex<Up, Down>,
    upstream: Duplex<Down, Up>,
    { down, last }: { readonly down?: (message: Down) => Down; readonly last?: Up },
  ): void {
    const relay = { clock: this.#deps.clock, isOver: false }
    const close = (error: StatusError | undefined, message?: Up): void => {
      if (!this.#calls.delete(call)) return
      relay.isOver = true
      if (message !== undefined) upstream.send(message)
      // Closing with an error would cancel the call and discard the last message.
      upstream.end(message === undefined ? error : undefined)
      agent.end(error)
    }
    const call = { leader, abort: close }
    this.#calls.add(call)
    pump(agent, upstream, relay)
    pump(upstream, agent, relay, down)
    agent.onEnd(error => close(error, last))
    upstream.onEnd(close)
  }
}

function needsRelay({ hello, probe }: AgentMessage, leader: string): boolean {
  if (!hello) return Boolean(probe)
  // Messages are decoded on the way, which would drop the fields of a later release.
  return hello.unreachable.includes(leader) && (hello.description?.logFormat ?? 0) <= LOG_FORMAT
}

function markRelayed(message: ManagerMessage, relayedTo: string): ManagerMessage {
  if (message.welcome) return { message: 'welcome', welcome: { ...message.welcome, relayedTo } }
  return message.probeAck ? { message: 'probeAck', probeAck: { relayedTo } } : message
}
