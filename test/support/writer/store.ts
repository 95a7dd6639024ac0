/** The client of a clustered application. After a failure, the next call tries another member. */
export interface KeyStore {
  /** Resolves once the write is acknowledged. */
  write(key: string): Promise<void>
  /** Returns those of the keys that the application does not have. */
  missing(keys: readonly string[]): Promise<readonly string[]>
}

export const REQUEST_TIMEOUT_MS = 1_000
