import type { Counter, Registry } from 'prom-client'
import type { Identity } from '../../agent/identity/identity.ts'
import { planRenewal, type RenewalPlan } from '../../agent/identity/renewal.ts'
import { messageOf } from '../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import { instruments } from '../../runtime/instruments.ts'

export interface CertificateRenewerDeps extends LoopContext {
  readonly registry: Registry
  readonly identity: () => Identity
  /** Returns the addresses (host:port) of the managers that renewal requests are sent to. */
  readonly managers: () => readonly string[]
  /**
   * Requests a new certificate from the managers.
   * @throws StatusError if no manager issues a certificate
   */
  readonly renew: (identity: Identity, managers: readonly string[]) => Promise<Identity>
  readonly renewed: (identity: Identity) => Promise<void>
}

/** Maximum delay between two certificate checks. It is capped because the wall clock can jump. */
const CHECK_MS = 3_600_000
/** Delay before the next check when the host's clock appears to be wrong. */
const WRONG_CLOCK_MS = 60_000
/**
 * Retry delay when a renewed certificate still has the old role because the leader has not seen the
 * role change yet.
 */
const ROLE_RETRY_MS = 1_000

/**
 * Renews the node's certificate before it expires, and immediately when the node's role changes.
 */
export class CertificateRenewer {
  readonly #deps: CertificateRenewerDeps
  readonly #loop: Loop
  readonly #jitter: number
  readonly #renewals: Counter<'result'>
  #desiredRole: Identity['role'] | undefined
  /** A pending forced renewal: its reason and its due time on the monotonic clock. */
  #due: { readonly reason: string; readonly atMs: number } | undefined

  constructor(deps: CertificateRenewerDeps) {
    this.#deps = deps
    this.#jitter = deps.random.next()
    this.#loop = new Loop({ ...deps, name: 'certificate', pass: () => this.#pass() })
    const { counter, gauge } = instruments(deps.registry)
    this.#renewals = counter(
      'skein_certificate_renewals_total',
      "Number of attempts to renew this node's certificate, by result",
      ['result'],
    )
    for (const result of ['ok', 'failed']) this.#renewals.inc({ result }, 0)
    gauge(
      'skein_certificate_expiry_timestamp_seconds',
      "Expiry time of this node's certificate, in seconds since the Unix epoch",
      [],
      self => self.set(deps.identity().expiresAtMs / 1_000),
    )
  }

  start(): void {
    this.#loop.trigger()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Sets the role that the node should have. */
  setDesiredRole(role: Identity['role']): void {
    if (role === this.#desiredRole) return
    this.#desiredRole = role
    this.#loop.trigger()
  }

  /**
   * Forces a renewal, either now or after a random delay. The delay spreads the load when many
   * nodes are told to renew at the same time.
   * @param reason the reason to log; a repeated call with the same reason has no effect
   * @param withinMs the maximum delay
   */
  renew(reason: string, withinMs = 0): void {
    const { clock, random } = this.#deps
    if (this.#due?.reason !== reason)
      this.#due = { reason, atMs: clock.monotonic() + Math.floor(random.next() * withinMs) }
    this.#loop.trigger()
  }

  /** Checks immediately whether the certificate needs to be renewed. */
  check(): void {
    this.#loop.trigger()
  }

  async #pass(): Promise<void> {
    const { clock, log, managers, renew, renewed } = this.#deps
    const identity = this.#deps.identity()
    const due = this.#due
    const planned = planRenewal(identity, clock.now(), this.#jitter, this.#desiredRole)
    const plan = due && planned.kind === 'wait' ? this.#planDue(due) : planned
    switch (plan.kind) {
      case 'wait':
        return this.#loop.triggerIn(Math.min(plan.dueInMs, CHECK_MS))
      case 'early':
        log.error(plan.message)
        return this.#loop.triggerIn(WRONG_CLOCK_MS)
      case 'renew':
        log.info('renewing node certificate', { reason: plan.reason })
        try {
          const issued = await renew(identity, managers())
          await renewed(issued)
          if (this.#due === due) this.#due = undefined
          this.#renewals.inc({ result: 'ok' })
          return this.#loop.triggerIn(this.#minDelayMs(issued))
        } catch (error) {
          this.#renewals.inc({ result: 'failed' })
          log.warn('failed to renew node certificate', { error: messageOf(error) })
          throw error
        }
    }
  }

  /**
   * Returns the minimum delay before a newly issued certificate is checked for renewal. The delay
   * applies even if the certificate is already due.
   */
  #minDelayMs(issued: Identity): number {
    const { clock, log } = this.#deps
    if ((this.#desiredRole ?? issued.role) !== issued.role) return ROLE_RETRY_MS
    const nowMs = clock.now()
    if (planRenewal(issued, nowMs, this.#jitter).kind === 'wait') return 0
    log.error(
      "this host's clock differs from the managers' clocks by more than half the certificate validity period; synchronize the clocks",
      { here: new Date(nowMs).toISOString(), issued: new Date(issued.notBeforeMs).toISOString() },
    )
    return CHECK_MS
  }

  #planDue(due: { readonly reason: string; readonly atMs: number }): RenewalPlan {
    const dueInMs = due.atMs - this.#deps.clock.monotonic()
    return dueInMs > 0 ? { kind: 'wait', dueInMs } : { kind: 'renew', reason: due.reason }
  }
}
