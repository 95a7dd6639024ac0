// The leader's loop that delivers each channel's oldest message, and calls heartbeat channels.
import type { AlertChannel, AlertMessage } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { nameOf } from '../../services/model/object-names.ts'
import type { LeaderLoop, LoopDeps } from '../loops/loop.ts'
import { type LeaderOperation, OperationRunner } from '../loops/operations.ts'
import type { Tx } from '../state/store/types.ts'
import { DeliveryPauses } from './pauses.ts'
import { afterRefusal } from './queue.ts'
import { isRefusal, retryDelayMs, type SendDeps, sendMessage } from './send.ts'

const HEARTBEAT_MS = 60_000
const ERROR_CHARACTERS_MAX = 500

type Attempt = { readonly isDelivered: true } | { readonly failure: unknown }

export function alertDelivery(deps: LoopDeps & SendDeps): LeaderLoop {
  const { store, clock, random, log } = deps
  const pauses = new DeliveryPauses(clock)

  const operationOf = (channel: AlertChannel, message: AlertMessage): LeaderOperation<Attempt> => {
    const { id, meta, spec } = channel
    const specVersion = meta?.specVersion ?? 0
    const isHeartbeat = spec?.type === 'heartbeat'
    return {
      key: `${id}/${specVersion}/${isHeartbeat ? '' : message.id}`,
      subject: { kind: 'channel', id },
      async run({ signal }) {
        // A leader that has lost its quorum must not tell a monitor that all is well.
        if (isHeartbeat) await deps.confirmLeadership?.()
        try {
          await sendMessage(deps, channel, message, signal)
          pauses.succeeded(channel, isHeartbeat ? HEARTBEAT_MS : 0)
          return { isDelivered: true }
        } catch (failure) {
          const failures = pauses.failed(channel, failure)
          const fields = { channel: nameOf(channel), error: messageOf(failure) }
          if (failures === 1 && !signal.aborted) log.warn('failed to deliver an alert', fields)
          return { failure }
        }
      },
      retryInMs: () => retryDelayMs(undefined, 0),
      store: (tx, outcome) =>
        'result' in outcome && recordAttempt(tx, id, message.id, outcome.result, clock.now()),
    }
  }

  return new OperationRunner<Attempt>(deps, {
    name: 'alert-delivery',
    notice: ({ kind }) => kind === 'channel',
    stopped: () => pauses.retain([]),
    async plan() {
      const channels = store.view(tx => tx.list('channel'))
      pauses.retain(channels)
      const operations: LeaderOperation<Attempt>[] = []
      let dueMs = Infinity
      for (const channel of channels) {
        const message =
          channel.spec?.type === 'heartbeat'
            ? { id: newId(random), timeMs: clock.now(), items: [], dropped: 0 }
            : channel.queue[0]
        if (!message) continue
        const waitMs = pauses.remainingMs(channel)
        if (waitMs > 0) dueMs = Math.min(dueMs, clock.now() + waitMs)
        else operations.push(operationOf(channel, message))
      }
      return { operations, dueMs }
    },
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
