// Makes one attempt to deliver a message, and decides when to make the next.
import type { AlertChannel, AlertMessage } from '../../proto/index.ts'
import { joinAddress, splitAddress } from '../../runtime/address.ts'
import type { Clock } from '../../runtime/clock.ts'
import { abortAfter } from '../../runtime/deadline.ts'
import {
  DeliveryError,
  type NotificationItem,
  type SendNotification,
} from '../../services/alerts/notification.ts'
import type { ReadTx, Store } from '../state/store/types.ts'
import { itemsOf } from './queue.ts'

/** Shorter than a client's call timeout, so that a test reports a receiver that hangs. */
const SEND_TIMEOUT_MS = 10_000
const RETRY_FIRST_MS = 2_000
const RETRY_MAX_MS = 30_000
const RETRY_REFUSED_MS = 60_000
const RETRY_AFTER_MAX_MS = 15 * 60_000

/** How a manager reaches the receivers of alerts. */
export interface AlertTransport {
  readonly send: SendNotification
  /** The host:port of this manager's console, or '' if it has none. */
  readonly consoleAddress: string
}

export interface SendDeps {
  readonly store: Pick<Store, 'view'>
  readonly clock: Clock
  readonly alerts: AlertTransport
}

/**
 * @returns the receiver's response
 * @throws DeliveryError
 */
export async function sendMessage(
  { store, clock, alerts }: SendDeps,
  channel: AlertChannel,
  message: AlertMessage,
  signal?: AbortSignal,
): Promise<string> {
  const { spec } = channel
  if (!spec) throw new DeliveryError('the channel has no destination', { permanent: true })
  const notification = {
    ...store.view(tx => originOf(tx, alerts.consoleAddress, clock.now())),
    id: message.id,
    timeMs: message.timeMs,
    items: itemsOf(channel, message) as readonly NotificationItem[],
  }
  return abortAfter(clock, SEND_TIMEOUT_MS, limit =>
    alerts.send(spec, notification, signal ? AbortSignal.any([signal, limit]) : limit),
  )
}

function originOf(
  tx: ReadTx,
  ownAddress: string,
  nowMs: number,
): { readonly cluster: string; readonly consoleUrl: string } {
  const { id, spec } = tx.cluster()
  const host = spec?.proxy?.consoleHost ?? ''
  const cluster = host || id.slice(0, 12)
  if (ownAddress === '') return { cluster, consoleUrl: '' }
  const hasCertificate = (tx.get('certificate', host)?.notAfterMs ?? 0) > nowMs
  const address = hasCertificate ? joinAddress(host, splitAddress(ownAddress).port) : ownAddress
  return { cluster, consoleUrl: `https://${address}` }
}

export function isRefusal(error: unknown): boolean {
  return error instanceof DeliveryError && error.permanent
}

/** @param failures the number of attempts that failed before this one */
export function retryDelayMs(error: unknown, failures: number): number {
  if (isRefusal(error)) return RETRY_REFUSED_MS
  const askedMs = error instanceof DeliveryError ? (error.retryAfterMs ?? 0) : 0
  const backoffMs = Math.min(RETRY_MAX_MS, RETRY_FIRST_MS * 2 ** failures)
  return Math.max(backoffMs, Math.min(askedMs, RETRY_AFTER_MAX_MS))
}
