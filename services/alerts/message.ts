// Renders a notification as plain text that fits every service's size limit.
import { sanitizeLine } from '../../runtime/text.ts'
import { namesText } from '../format/counted.ts'
import { humanDuration } from '../format/duration.ts'
import type { Notification, NotificationItem } from './notification.ts'

/** Discord accepts 2,000 characters, which is the lowest limit. */
export const MESSAGE_BYTES_MAX = 1_900
/** Reserved for separators, a service's code fences and the count of omitted items. */
const FRAME_BYTES = 80
const LINK_BYTES_MAX = 300
const NAME_BYTES_MAX = 100
const SENTENCE_BYTES_MAX = 500
const DETAIL_BYTES_MAX = 300

export interface Message {
  /** One line that is safe in a header. */
  readonly title: string
  /** Starts with the cluster's name. It contains users' text. */
  readonly body: string
  /** The URL of the console, or an empty string. */
  readonly link: string
}

/** @param escape encodes text for a service. The size limit applies to its result. */
export function renderMessage(
  notification: Notification,
  escape: (text: string) => string = text => text,
): Message {
  const fit: Fit = (text, maxBytes) => shorten(plain(text), maxBytes, escape)
  const items = notification.items.toSorted((a, b) => rank(a) - rank(b))
  const link = linkOf(notification.consoleUrl)
  const parts = [`Skein cluster ${fit(notification.cluster, NAME_BYTES_MAX)}`]
  let freeBytes = MESSAGE_BYTES_MAX - FRAME_BYTES - byteLength(link + parts.join(''))
  for (const [index, item] of items.entries()) {
    const text = itemText(item, notification.timeMs, fit)
    freeBytes -= byteLength(text) + 2
    if (freeBytes < 0) {
      parts.push(`… and ${items.length - index} more; see: skein alert ls`)
      break
    }
    parts.push(text)
  }
  return { title: titleOf(notification.cluster, items), body: parts.join('\n\n'), link }
}

/** Returns the whole message, for services that do not interpret text. */
export function messageText({ body, link }: Message): string {
  return link === '' ? body : `${body}\n\n${link}`
}

/** Escapes `text`, and cuts it between characters so that the result has at most `maxBytes`. */
export function shorten(
  text: string,
  maxBytes: number,
  escape: (text: string) => string = each => each,
): string {
  if (byteLength(escape(text)) <= maxBytes) return escape(text)
  let kept = ''
  let freeBytes = maxBytes - byteLength('…')
  for (const character of text) {
    freeBytes -= byteLength(escape(character))
    if (freeBytes < 0) break
    kept += escape(character)
  }
  return `${kept}…`
}

type Fit = (text: string, maxBytes: number) => string

function itemText(item: NotificationItem, nowMs: number, fit: Fit): string {
  const { state, affected, remedy, sinceMs } = item
  const sentence = fit(`${subjectOf(item)} ${item.message}`, SENTENCE_BYTES_MAX)
  if (state === 'resolved') {
    const duration = sinceMs > 0 ? `, after ${humanDuration(nowMs - sinceMs).toLowerCase()}` : ''
    return `RESOLVED: ${fit(subjectOf(item), NAME_BYTES_MAX)}${duration}\nThe alert was: ${sentence}`
  }
  const lines = [`${labelOf(item)}: ${sentence}`]
  if (affected.length > 0) lines.push(`Affected: ${fit(namesText(affected), DETAIL_BYTES_MAX)}`)
  if (remedy !== '') lines.push(`Next: ${fit(remedy, DETAIL_BYTES_MAX)}`)
  return lines.join('\n')
}

function titleOf(cluster: string, [first, ...others]: readonly NotificationItem[]): string {
  const word = (text: string): string =>
    shorten(text.replace(/[^\p{L}\p{N} ._/*-]/gu, '_'), NAME_BYTES_MAX)
  if (!first) return `[${word(cluster)}]`
  const code = first.state === 'test' ? '' : ` (${word(first.code)})`
  const more = others.length > 0 ? ` and ${others.length} more` : ''
  return `[${word(cluster)}] ${labelOf(first)}: ${word(subjectOf(first))}${code}${more}`
}

function labelOf({ state, severity }: NotificationItem): string {
  if (state !== 'firing') return state.toUpperCase()
  return severity === 'critical' ? 'CRITICAL' : 'WARNING'
}

function subjectOf({ kind, name }: NotificationItem): string {
  return kind === 'cluster' || kind === '' ? name : `${kind} ${name}`
}

/** The most urgent items come first, so that shortening never omits them in favor of others. */
function rank({ state, severity }: NotificationItem): number {
  if (state !== 'firing') return 2
  return severity === 'critical' ? 0 : 1
}

/** Returns one line in which URLs have no credentials, and do not become links in a mail reader. */
function plain(text: string): string {
  return sanitizeLine(text).replace(/:\/\/([^\s/]*@)?/g, '[:]//')
}

function linkOf(url: string): string {
  return /^https?:\/\/[\w.:/#[\]-]+$/.test(url) && url.length <= LINK_BYTES_MAX ? url : ''
}

function byteLength(text: string): number {
  return new TextEncoder().encode(text).length
}
