/** The name of the standby's process, its program and its pid file. */
export const STANDBY_NAME = 'dns-standby'

/** What the daemon tells the standby, as JSON in the environment variable ORDER. */
export interface StandbyOrder {
  readonly nodeId: string
  readonly stateDir: string
  /** The standby exits unless this file has its pid. Removing the package deletes the file. */
  readonly pidFile: string
  /** The lock of the data directory, which names the most recent daemon. */
  readonly lockFile: string
  /** Where the standby's program was installed. */
  readonly program: string
}
