export interface WatchdogOrder {
  readonly containerIds: readonly string[]
  /** Relative to the call, and negative if the time has passed. */
  readonly stopInMs: number
}

/**
 * Stops leased containers from outside the daemon's process, in case the daemon or the engine
 * hangs, or the daemon dies. The methods take effect before they return, and do not throw.
 */
export interface Watchdog {
  /** Replaces the previous order, even if an earlier daemon process gave it. */
  arm(order: WatchdogOrder): void
  disarm(): void
}
