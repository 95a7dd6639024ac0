// A channel's bounded queue of undelivered messages.
import type { AlertChannel, AlertItem, AlertMessage } from '../../proto/index.ts'
import { pluralize } from '../../services/format/counted.ts'
import { nameOf } from '../../services/kinds/object-names.ts'

export const MESSAGES_MAX = 50
const CHARACTERS_MAX = 200_000
/** A message that the receiver has refused for this long no longer blocks the later ones. */
const REFUSED_MS = 3_600_000

/** Appends a message. If that drops the oldest ones, the new message says so. */
export function enqueued(
  queue: readonly AlertMessage[],
  message: AlertMessage,
): readonly AlertMessage[] {
  let result: readonly AlertMessage[] = [...queue, message]
  const isTooLong = (): boolean =>
    result.length > MESSAGES_MAX || JSON.stringify(result).length > CHARACTERS_MAX
  while (result.length > 1 && isTooLong()) result = withoutOldest(result)
  return result
}

/** Returns the queue after the receiver has refused its oldest message. */
export function afterRefusal(
  queue: readonly AlertMessage[],
  nowMs: number,
): readonly AlertMessage[] {
  const [oldest, next] = queue
  return oldest && next && nowMs - oldest.timeMs >= REFUSED_MS ? withoutOldest(queue) : queue
}

function withoutOldest([oldest, ...rest]: readonly AlertMessage[]): readonly AlertMessage[] {
  const newest = rest.at(-1)
  if (!oldest || !newest) return rest
  const dropped = newest.dropped + oldest.dropped + oldest.items.length
  return rest.with(-1, { ...newest, dropped })
}

export function itemsOf(channel: AlertChannel, message: AlertMessage): readonly AlertItem[] {
  if (message.dropped === 0) return message.items
  const notice = channelItem(channel, {
    state: 'changed',
    code: 'alerts-dropped',
    message: `dropped ${pluralize(message.dropped, 'earlier alert')} that could not be delivered`,
    remedy: 'skein alert ls; skein events',
  })
  return [notice, ...message.items]
}

/** Returns an item about the channel itself. */
export function channelItem(
  channel: AlertChannel,
  text: Pick<AlertItem, 'state' | 'code' | 'message' | 'remedy'>,
): AlertItem {
  const subject = { kind: 'channel', id: channel.id, name: nameOf(channel), stack: '' }
  return { ...subject, ...text, severity: 'warning', sinceMs: 0, affected: [] }
}
