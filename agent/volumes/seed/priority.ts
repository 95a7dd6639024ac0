// New tasks wait while a rollback restores their files, and a backup can take hours. A rollback
// therefore interrupts the volume's backup, which the managers then retry.
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'

/** How long a claim lasts. The leader repeats its request sooner than this. */
const CLAIM_MS = 10_000

export class RollbackPriority {
  readonly #clock: Clock
  /** The monotonic time at which each volume's claim ends. */
  readonly #claims = new Map<string, number>()
  readonly #backups = new Map<AbortController, readonly string[]>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Cancels the volume's backups, and rejects new ones for a short time. */
  claim(volume: string): void {
    const nowMs = this.#clock.monotonic()
    for (const [name, endMs] of this.#claims) if (endMs <= nowMs) this.#claims.delete(name)
    this.#claims.set(volume, nowMs + CLAIM_MS)
    for (const [abort, volumes] of this.#backups) if (volumes.includes(volume)) abort.abort()
  }

  release(volume: string): void {
    this.#claims.delete(volume)
  }

  /** @throws StatusError Unavailable if a rollback needs one of the volumes */
  async runBackup(
    volumes: readonly string[],
    abort: AbortController,
    work: () => Promise<void>,
  ): Promise<void> {
    this.#requireUnclaimed(volumes)
    this.#backups.set(abort, volumes)
    try {
      await work()
    } catch (error) {
      this.#requireUnclaimed(volumes)
      throw error
    } finally {
      this.#backups.delete(abort)
    }
  }

  #requireUnclaimed(volumes: readonly string[]): void {
    const nowMs = this.#clock.monotonic()
    const claimed = volumes.find(name => (this.#claims.get(name) ?? nowMs) > nowMs)
    if (claimed !== undefined)
      throw new StatusError(
        'Unavailable',
        `interrupted by a rollback of the files in volume ${claimed}`,
      )
  }
}
