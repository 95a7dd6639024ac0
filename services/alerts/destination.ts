// Parses and checks the URL of an alert channel. The URL is a credential, so no error quotes it.
import { StatusError } from '../../runtime/errors.ts'

/** The form of each channel type's URL. */
export const URL_EXAMPLES = {
  ntfy: 'https://ntfy.example.com/TOPIC',
  email: 'smtp://USER:PASSWORD@mail.example.com?from=skein@example.com&to=ops@example.com',
  slack: 'https://hooks.slack.com/services/…',
  discord: 'https://discord.com/api/webhooks/ID/TOKEN',
  telegram: 'https://api.telegram.org/botTOKEN/sendMessage?chat_id=CHAT',
  webhook: 'https://example.com/hooks/skein',
  heartbeat: 'https://monitor.example.com/ping/TOKEN',
} as const

export type ChannelType = keyof typeof URL_EXAMPLES
export const CHANNEL_TYPES = Object.keys(URL_EXAMPLES) as readonly ChannelType[]

/** The part of a channel's spec that says where its messages go. */
export interface Destination {
  readonly type: string
  readonly url: string
  /** The key of a webhook's signatures. */
  readonly signingSecret: string
  /** Allows http://, and smtp:// without STARTTLS. */
  readonly allowHttp: boolean
}

export interface ParsedDestination {
  readonly type: ChannelType
  readonly url: URL
  readonly user: string
  readonly password: string
}

const URL_CHARACTERS_MAX = 2_048
const RECIPIENTS_MAX = 20
const MAIL_ADDRESS = /^[\w.!$%'*+/=^`{|}~-]+@[a-z\d]([a-z\d.-]*[a-z\d])?$/i
const NTFY_TOPIC = /\/[\w-]{1,64}$/
const TELEGRAM_METHOD = /\/bot[^/]+\/sendMessage$/i

/** @throws StatusError InvalidArgument with the cause */
export function validateDestination(destination: Destination): void {
  parseDestination(destination)
}

/** Returns the server of a valid destination, and the recipients of its mail. It is safe to show. */
export function describeDestination({
  type,
  url: text,
}: Pick<Destination, 'type' | 'url'>): string {
  if (!URL.canParse(text.trim())) return ''
  const url = new URL(text.trim())
  const server = `${url.protocol}//${url.host}`
  return type === 'email' ? `${mailAddresses(url, 'to').join(', ')} via ${server}` : server
}

/** @throws StatusError InvalidArgument with the cause */
export function parseDestination(destination: Destination): ParsedDestination {
  const type = CHANNEL_TYPES.find(each => each === destination.type)
  if (!type)
    throw new StatusError(
      'InvalidArgument',
      `the channel type must be one of ${CHANNEL_TYPES.join(', ')}`,
    )
  const invalid = (problem: string): StatusError =>
    new StatusError('InvalidArgument', `the URL ${problem}; example: ${URL_EXAMPLES[type]}`)
  const text = destination.url.trim()
  const textFault = textProblem(text)
  if (textFault) throw invalid(textFault)
  const url = new URL(text)
  const fault = type === 'email' ? mailProblem(url) : httpProblem(type, url, destination.allowHttp)
  if (fault) throw invalid(fault)
  try {
    const [user, password] = [decodeURIComponent(url.username), decodeURIComponent(url.password)]
    return { type, url, user, password }
  } catch {
    throw invalid('has a % in its user or password, which must be written as %25')
  }
}

/** Returns the addresses of a parameter, which may be repeated or separated by commas. */
export function mailAddresses(url: URL, parameter: 'from' | 'to'): readonly string[] {
  // In an address, + is not an encoded space.
  const parameters = new URLSearchParams(url.search.replaceAll('+', '%2B'))
  return parameters.getAll(parameter).flatMap(value => value.split(','))
}

function textProblem(text: string): string | undefined {
  if (text === '') return 'is empty'
  if (text.length > URL_CHARACTERS_MAX) return `is longer than ${URL_CHARACTERS_MAX} characters`
  if (/[\s\p{Cc}]/u.test(text)) return 'contains a space or a line break'
  if (!/^[a-z]+:\/\/[^/\\?#]/i.test(text)) return 'must start with a scheme and a host'
  // An unescaped delimiter ends the host early, and would expose part of a password as the host.
  if (!URL.canParse(text) || text.includes('#') || /^\w+:\/\/[^/@]*:\d*\/[^?]*@/.test(text))
    return 'is not valid; in a password, write # as %23, / as %2F and ? as %3F'
  return undefined
}

function httpProblem(type: ChannelType, url: URL, allowHttp: boolean): string | undefined {
  if (url.protocol === 'http:' && !allowHttp)
    return 'is not encrypted; use https://, or allow a connection without TLS (--allow-http)'
  if (url.protocol !== 'https:' && url.protocol !== 'http:') return 'must start with https://'
  if (type === 'ntfy' && !NTFY_TOPIC.test(url.pathname))
    return 'must end with a topic of up to 64 letters, digits, - and _'
  if (type === 'telegram' && !TELEGRAM_METHOD.test(url.pathname))
    return 'must have the path /botTOKEN/sendMessage'
  if (type === 'telegram' && !url.searchParams.get('chat_id')) return 'has no chat_id'
  if ((type === 'slack' || type === 'discord') && url.pathname === '/') return 'has no path'
  return undefined
}

function mailProblem(url: URL): string | undefined {
  if (url.protocol !== 'smtp:' && url.protocol !== 'smtps:')
    return 'must start with smtp:// or smtps://'
  const isKnown = (name: string): boolean => name === 'from' || name === 'to'
  if (url.pathname.length > 1 || ![...url.searchParams.keys()].every(isKnown))
    return 'can have only the parameters from and to, and no path'
  if ((url.username === '') !== (url.password === '')) return 'needs both a user and a password'
  const [from, to] = [mailAddresses(url, 'from'), mailAddresses(url, 'to')]
  if (from.length !== 1) return 'needs one sender (from)'
  if (to.length === 0 || to.length > RECIPIENTS_MAX)
    return `needs 1 to ${RECIPIENTS_MAX} recipients (to)`
  if (![...from, ...to].every(address => MAIL_ADDRESS.test(address)))
    return 'has an address that is not of the form name@domain'
  return undefined
}
