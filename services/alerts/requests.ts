// Builds the HTTP request of each channel type. Users' text goes only where the service shows it
// literally, so that it cannot become markup, a link or a mention.
import { webhookHmac } from '../format/standard-webhooks.ts'
import type { ChannelType, ParsedDestination } from './destination.ts'
import { messageText, renderMessage } from './message.ts'
import type { Notification } from './notification.ts'

export interface ChannelRequest {
  readonly method: 'GET' | 'POST'
  /** Has no user or password. They are in the Authorization header. */
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
}

export interface RequestInput {
  readonly destination: ParsedDestination
  readonly signingSecret: string
  readonly notification: Notification
  /** The time of this attempt. */
  readonly nowMs: number
}

type HttpChannelType = Exclude<ChannelType, 'email'>

interface Content {
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  readonly query?: Readonly<Record<string, string>>
}

const DISCORD_SUPPRESS_EMBEDS = 4

export function channelRequest(type: HttpChannelType, input: RequestInput): ChannelRequest {
  const { headers, body, query = {} } = CONTENT[type](input)
  const { user, password } = input.destination
  const url = new URL(input.destination.url)
  url.username = ''
  url.password = ''
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value)
  const authorization = `Basic ${base64(`${user}:${password}`)}`
  return {
    url: url.href,
    headers: user === '' && password === '' ? headers : { ...headers, authorization },
    ...(body === undefined ? { method: 'GET' } : { method: 'POST', body }),
  }
}

const CONTENT: Readonly<Record<HttpChannelType, (input: RequestInput) => Content>> = {
  heartbeat: () => ({ headers: {} }),
  webhook,
  ntfy,
  slack,
  discord,
  telegram,
}

/** @see https://www.standardwebhooks.com */
function webhook({ notification, signingSecret, nowMs }: RequestInput): Content {
  const { id, cluster, consoleUrl, timeMs, items } = notification
  const { headers, body } = json({
    id,
    cluster,
    consoleUrl,
    time: new Date(timeMs).toISOString(),
    text: messageText(renderMessage(notification)),
    // The fields are listed, so that a field that is added to an item is not sent by accident.
    alerts: items.map(item => ({
      state: item.state,
      severity: item.severity,
      code: item.code,
      kind: item.kind,
      id: item.id,
      name: item.name,
      stack: item.stack,
      message: item.message,
      remedy: item.remedy,
      since: item.sinceMs > 0 ? new Date(item.sinceMs).toISOString() : null,
      affected: item.affected,
    })),
  })
  const timestamp = String(Math.floor(nowMs / 1_000))
  const signature = webhookHmac(signingSecret, id, timestamp).update(body).digest('base64')
  const signed = {
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': `v1,${signature}`,
  }
  return { headers: { ...headers, ...signed }, body }
}

/** @see https://docs.ntfy.sh/publish/ */
function ntfy({ notification }: RequestInput): Content {
  const message = renderMessage(notification)
  const isUrgent = notification.items.some(
    ({ state, severity }) => state === 'firing' && severity === 'critical',
  )
  const headers = {
    'content-type': 'text/plain; charset=utf-8',
    // Headers are ASCII, so ntfy decodes RFC 2047.
    'x-title': `=?UTF-8?B?${base64(message.title)}?=`,
    'x-priority': isUrgent ? 'high' : 'default',
    ...(message.link !== '' && { 'x-click': message.link }),
  }
  return { headers, body: messageText(message) }
}

/** Slack formats nothing in `plain_text`. The top-level `text` appears only in notifications. */
function slack({ notification }: RequestInput): Content {
  const { title, body, link } = renderMessage(notification, text =>
    text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
  )
  const texts = [
    { type: 'plain_text', text: body, emoji: false },
    ...(link === '' ? [] : [{ type: 'mrkdwn', text: `<${link}|Open the console>` }]),
  ]
  const blocks = texts.map(text => ({ type: 'section', text }))
  return json({ text: title, mrkdwn: false, parse: 'none', unfurl_links: false, blocks })
}

/** Discord formats nothing in a code block, which only backticks can end. */
function discord({ notification }: RequestInput): Content {
  const { body, link } = renderMessage(notification, text => text.replaceAll('`', "'"))
  const content = ['```', body, '```', link].join('\n').trimEnd()
  return {
    ...json({ content, allowed_mentions: { parse: [] }, flags: DISCORD_SUPPRESS_EMBEDS }),
    // Otherwise Discord responds before it has accepted the message.
    query: { wait: 'true' },
  }
}

/** Telegram finds mentions, commands and links even in plain text, but not in a `pre` entity. */
function telegram({ notification, destination }: RequestInput): Content {
  const message = renderMessage(notification)
  return json({
    chat_id: destination.url.searchParams.get('chat_id'),
    text: messageText(message),
    // Like JavaScript, Telegram counts UTF-16 code units.
    entities: [{ type: 'pre', offset: 0, length: message.body.length }],
    link_preview_options: { is_disabled: true },
  })
}

function json(value: object): Content & { readonly body: string } {
  return { headers: { 'content-type': 'application/json' }, body: JSON.stringify(value) }
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}
