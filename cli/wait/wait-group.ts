import { RECOVERY_MS } from '../../services/release/monitor.ts'
import { Exit } from '../failure.ts'

/** How long the managers get to fail the rest of a group, which explains more than a wait does. */
const PEER_VERDICT_MS = 5_000

/**
 * Tracks a group of services that the CLI waits for together. One service may keep failing until
 * another service that it needs is up. Services with `depends_on` start later, and never start if
 * their dependencies fail.
 */
export class ServiceWaitGroup {
  /** Services that are still starting: they are not up yet, and are not failing repeatedly. */
  readonly #starting: Set<string>
  /** Services that are waiting for their dependencies. */
  readonly #waiting = new Set<string>()
  /** Since when each service has been failing, by name. */
  readonly #failingSinceMs = new Map<string, number>()
  #lastUpMs: number | undefined
  /** When the newest task of the services that are up was started, in the cluster's time. */
  #lastStartMs = 0
  #exit: Exit | undefined

  constructor(ids: readonly string[]) {
    this.#starting = new Set(ids)
  }

  up(id: string, nowMs: number, startedAtMs = 0): void {
    this.#starting.delete(id)
    this.#lastUpMs = nowMs
    this.#lastStartMs = Math.max(this.#lastStartMs, startedAtMs)
  }

  /**
   * Records that a service's canary is waiting for manual promotion, which also blocks the services
   * that depend on it.
   */
  awaitsPromotion(id: string): void {
    this.#starting.delete(id)
    this.#exit ??= Exit.DONE
  }

  /** Records that a service has failed with the given exit code. */
  failed(id: string, exit: Exit): void {
    this.#starting.delete(id)
    this.#exit = exit
  }

  noteHealth(name: string, isFailing: boolean, nowMs: number): void {
    if (!isFailing) this.#failingSinceMs.delete(name)
    else if (!this.#failingSinceMs.has(name)) this.#failingSinceMs.set(name, nowMs)
  }

  isFailing(name: string): boolean {
    return this.#failingSinceMs.has(name)
  }

  /** Whether a member of a group, such as `db.1`, belongs to a service that keeps failing. */
  isFailingMember(taskName: string, nowMs: number): boolean {
    return [...this.#failingSinceMs].some(
      ([name, sinceMs]) => taskName.startsWith(`${name}.`) && nowMs - sinceMs >= PEER_VERDICT_MS,
    )
  }

  /**
   * Records whether a service is waiting for its dependencies. If it is waiting and no other
   * service is still starting, it would wait forever. In that case, this method returns the exit
   * code of a failed service, or DONE if a canary is waiting for promotion.
   */
  waits(id: string, isWaiting: boolean): Exit | undefined {
    if (isWaiting) this.#waiting.add(id)
    else this.#waiting.delete(id)
    return isWaiting && !this.#isAnyStarting() ? this.#exit : undefined
  }

  #isAnyStarting(): boolean {
    return !this.#starting.isSubsetOf(this.#waiting)
  }

  /**
   * Whether a service that keeps failing may still recover. As in a deploy's outcome, it gets one
   * attempt after the others have started, however long its restart delay has become.
   */
  mayRecover(id: string, nowMs: number, failedAtMs = Infinity): boolean {
    this.#starting.delete(id)
    return (
      this.#isAnyStarting() ||
      failedAtMs < this.#lastStartMs ||
      (this.#lastUpMs !== undefined && nowMs - this.#lastUpMs < RECOVERY_MS)
    )
  }
}
