import { nextEvent } from '../../runtime/deadline.ts'
import type { StreamFrame } from '../../proto/index.ts'
import type { Caller, HandlersOf } from '../../proto/service.ts'
import { ELECTION_WRITE_MS } from '../../proto/timeouts.ts'
import type { Clock } from '../../runtime/clock.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { LeaderView } from '../api/rpc/leader-proxy.ts'
import type { EngineFrames } from '../../proto/frame-stream.ts'

/** Maximum time to wait for a leader, unless one is expected. */
const WAIT_MS = 5_000

export interface LeaderFrames {
  readonly leadership: LeaderView
  /** Whether a quorum has elected a leader or is electing one. */
  readonly expectsLeader: () => boolean
  readonly clock: Clock
  /** This manager's local handlers, which are used while it is the leader. */
  readonly here: HandlersOf<'Engines'>
  /** Opens a call to the leader at the given address. */
  readonly there: (address: string) => EngineFrames
}

/**
 * Opens a call to the Engines service on the current leader.
 * @throws StatusError Unavailable if there is no leader in time
 */
export async function framesToLeader(deps: LeaderFrames, caller: Caller): Promise<EngineFrames> {
  const { leadership, clock } = deps
  const startMs = clock.monotonic()
  for (;;) {
    if (leadership.isLeader()) {
      const [near, far] = duplexPair<StreamFrame, StreamFrame>()
      deps.here.call(far as Parameters<typeof deps.here.call>[0], caller)
      return near
    }
    const address = leadership.leaderAddress()
    if (address !== undefined) return deps.there(address)
    const leftMs =
      startMs + (deps.expectsLeader() ? ELECTION_WRITE_MS : WAIT_MS) - clock.monotonic()
    if (leftMs <= 0) throw new StatusError('Unavailable', 'the cluster currently has no leader')
    await nextEvent(clock, leftMs, listener => leadership.onChange(listener))
  }
}
