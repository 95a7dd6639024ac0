// Defines what the manager passes to a channel, and how a channel reports a failure.
import type { Destination } from './destination.ts'

export interface NotificationItem {
  /** `changed` reports a completed change, such as a rollback, which is never resolved. */
  readonly state: 'firing' | 'resolved' | 'changed' | 'test'
  readonly severity: string
  readonly code: string
  readonly kind: string
  readonly id: string
  readonly name: string
  readonly stack: string
  /** The rest of a sentence that starts with `name`. */
  readonly message: string
  readonly remedy: string
  /** When the problem began, or 0 if that is unknown. */
  readonly sinceMs: number
  /** The names of the objects whose problems are folded into this item. */
  readonly affected: readonly string[]
}

export interface Notification {
  /** Stays the same across retries, so that a receiver can discard duplicates. */
  readonly id: string
  readonly cluster: string
  /** Empty if the cluster has no console. */
  readonly consoleUrl: string
  readonly timeMs: number
  readonly items: readonly NotificationItem[]
}

/**
 * Sends one notification, without retries. A heartbeat channel ignores the items.
 * The caller limits its duration with `signal`.
 * @returns the receiver's response as one line without secrets
 * @throws DeliveryError
 */
export type SendNotification = (
  destination: Destination,
  notification: Notification,
  signal: AbortSignal,
) => Promise<string>

export interface DeliveryAdvice {
  /** How long the receiver asked the sender to wait. */
  readonly retryAfterMs?: number | undefined
  /** Whether the receiver refused the request itself, so that an early retry is pointless. */
  readonly permanent?: boolean | undefined
}

/** A failed delivery. Its message has no secrets, and it has no `cause`, which might have some. */
export class DeliveryError extends Error {
  override readonly name = 'DeliveryError'
  readonly retryAfterMs: number | undefined
  readonly permanent: boolean

  constructor(message: string, { retryAfterMs, permanent = false }: DeliveryAdvice = {}) {
    super(message)
    this.retryAfterMs = retryAfterMs
    this.permanent = permanent
  }
}
