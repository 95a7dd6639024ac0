// The leader's loop that delivers each channel's oldest message, and calls heartbeat channels.
import type { AlertChannel, AlertMessage } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { ObjectController, type ObjectOperation } from '../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import type { Tx } from '../state/store/types.ts'
import { DeliveryPauses } from './pauses.ts'
import { afterRefusal } from './queue.ts'
import { isRefusal, retryDelayMs, type SendDeps, sendMessage } from './send.ts'

const HEARTBEAT_MS = 60_000
const ERROR_CHARACTERS_MAX = 500

type Attempt = { readonly isDelivered: true } | { readonly failure: unknown }

export function alertDelivery(deps: LoopDeps & SendDeps): LeaderLoop {
  const { clock, random, log } = deps
  const pauses = new DeliveryPauses(clock)

  const operationOf = (channel: AlertChannel, message: AlertMessage): ObjectOperation<Attempt> => {
    const { id, meta, spec } = channel
    const specVersion = meta?.specVersion ?? 0
    const isHeartbeat = spec?.type === 'heartbeat'
    return {
      key: `${id}/${specVersion}/${isHeartbeat ? '' : message.id}`,
      async run({ signal }) {
        // A leader that has lost its quorum must not tell a monitor that all is well.
        if (isHeartbeat) await deps.confirmLeadership?.()
        try {
          await sendMessage(deps, channel, message, signal)
          pauses.succeeded(channel, isHeartbeat ? HEARTBEAT_MS : 0)
          return { isDelivered: true }
        } catch (failure) {
          if (signal.aborted) return { failure }
          const failures = pauses.failed(channel, failure)
          const fields = { channel: nameOf(channel), error: messageOf(failure) }
          if (failures === 1) log.warn('failed to deliver an alert', fields)
          return { failure }
        }
      },
      retryInMs: () => retryDelayMs(undefined, 0),
      store: (tx, outcome) =>
        'result' in outcome && recordAttempt(tx, id, message.id, outcome.result, clock.now()),
    }
  }

  return new ObjectController(deps, {
    name: 'alert-delivery',
    kind: 'channel',
    decide(_, channel, nowMs) {
      const message =
        channel.spec?.type === 'heartbeat'
          ? { id: newId(random), timeMs: nowMs, items: [], dropped: 0 }
          : channel.queue[0]
      if (!message) return {}
      const waitMs = pauses.remainingMs(channel)
      return waitMs > 0
        ? { dueMs: nowMs + waitMs }
        : { operations: [operationOf(channel, message)] }
    },
    forget: id => pauses.forget(id),
  })
}

/** Writes only if the queue or the channel's health changes, so heartbeats write nothing. */
function recordAttempt(
  tx: Tx,
  id: string,
  messageId: string,
  attempt: Attempt,
  nowMs: number,
): boolean {
  const channel = tx.get('channel', id)
  if (!channel) return false
  if ('failure' in attempt) {
    const error = messageOf(attempt.failure).slice(0, ERROR_CHARACTERS_MAX)
    const queue = isRefusal(attempt.failure) ? afterRefusal(channel.queue, nowMs) : channel.queue
    const failingSinceMs = channel.failingSinceMs || nowMs
    if (error !== channel.error || queue !== channel.queue)
      tx.update('channel', { ...channel, queue, error, failingSinceMs })
    return true
  }
  const queue = channel.queue.filter(each => each.id !== messageId)
  const isRoutine = queue.length === channel.queue.length && channel.deliveredAtMs > 0
  if (!isRoutine || channel.failingSinceMs > 0)
    tx.update('channel', { ...channel, queue, deliveredAtMs: nowMs, error: '', failingSinceMs: 0 })
  return true
}
