import type { Registry } from 'prom-client'
import { Notifier } from '../../runtime/listeners.ts'
import type { LoopContext } from '../../runtime/loop.ts'
import { LoopWriter } from './writer.ts'
import type { Store } from '../state/store/types.ts'

/** Dependencies of the components that run on the leader. */
export interface LeaderDeps extends LoopContext {
  readonly store: Store
  /**
   * The metrics registry. Metrics outlive a leadership term, so declare them with the helpers in
   * manager/metrics/instruments.ts.
   */
  readonly registry: Registry
  /**
   * Checks whether the host at an address (host:port) is reachable. A refused connection counts as
   * reachable. The check has a timeout.
   */
  readonly isReachable: (address: string) => Promise<boolean>
  /** Returns what the server at an address sends first, or ''. */
  readonly readGreeting?: ((address: string) => Promise<string>) | undefined
  /** Resolves once a quorum has confirmed this leader. Undefined without replication. */
  readonly confirmLeadership?: () => Promise<void>
  /** Whether a single manager is enough to elect a leader (see MemberStatus). */
  readonly oneSuffices?: boolean | undefined
}

/**
 * Dependencies of a control loop. The store is read-only. Loops write through a `LoopWriter`, so
 * that one rejected object cannot block the other writes.
 */
export interface LoopDeps extends Omit<LeaderDeps, 'store'> {
  readonly store: Omit<Store, 'update' | 'batch'>
  /**
   * Fires when the wall clock is corrected, which invalidates any deadline computed from the
   * earlier time.
   */
  readonly corrections: Notifier
  /** @param author the author recorded in transactions. Defaults to the loop's name. */
  writer(loop: string, author?: string): LoopWriter
}

export function loopDeps(deps: LeaderDeps): LoopDeps {
  return {
    ...deps,
    corrections: new Notifier(),
    writer: (loop, author) => new LoopWriter(deps, loop, author),
  }
}

/**
 * A component that runs while this manager is the leader. start() must not throw. stop() resolves
 * once all of the component's work has stopped.
 */
export interface LeaderLoop {
  readonly name: string
  start(): void
  stop(): Promise<void>
}
