/** The times are relative to the call, and negative if they have passed. */
export interface WatchdogOrder {
  readonly containerIds: readonly string[]
  readonly stopInMs: number
  /**
   * If the daemon exits within this time, the order is void. The managers then see the session
   * close before they miss a heartbeat, so they do not reassign the node's volumes.
   */
  readonly voidOnExitForMs: number
}

/**
 * Stops leased containers from outside the daemon's process, in case the daemon or the engine
 * hangs. The methods take effect before they return, and do not throw.
 */
export interface Watchdog {
  /** Replaces the previous order, even if an earlier daemon process gave it. */
  arm(order: WatchdogOrder): void
  disarm(): void
}
