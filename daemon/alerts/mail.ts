// Sends a notification over SMTP. This module is loaded on first use, because nodemailer is large.
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { hostname } from 'node:os'
import { promisify } from 'node:util'
import MailComposer from 'nodemailer/lib/mail-composer'
import SMTPConnection from 'nodemailer/lib/smtp-connection'
import { abortable } from '../../runtime/abort.ts'
import { messageOf, StatusError } from '../../runtime/errors.ts'
import { mailAddresses, type ParsedDestination } from '../../services/alerts/destination.ts'
import { messageText, renderMessage } from '../../services/alerts/message.ts'
import { DeliveryError, type Notification } from '../../services/alerts/notification.ts'

const RESPONSE_BYTES_MAX = 64 * 1024
const SUBMISSION_PORT = 587
const SUBMISSION_TLS_PORT = 465

export interface MailOptions {
  /** Whether smtp:// skips STARTTLS. Otherwise it is required. */
  readonly allowPlain: boolean
  readonly rootPem: string
  readonly signal: AbortSignal
}

/**
 * @returns the server's response
 * @throws DeliveryError whose message may contain secrets
 */
export async function sendMail(
  destination: ParsedDestination,
  notification: Notification,
  { allowPlain, rootPem, signal }: MailOptions,
): Promise<string> {
  const { url } = destination
  const secure = url.protocol === 'smtps:'
  const host = url.hostname.replace(/^\[|\]$/g, '')
  const port = Number(url.port) || (secure ? SUBMISSION_TLS_PORT : SUBMISSION_PORT)
  // nodemailer's own connection would ignore /etc/hosts for a name in DNS, and cannot be aborted.
  const socket = connect({ host, port })
  const connection = new SMTPConnection({
    connection: socket,
    name: greetingName(hostname(), mailAddresses(url, 'from')[0] ?? ''),
    host,
    port,
    secure,
    requireTLS: !allowPlain,
    ignoreTLS: allowPlain,
    maxResponseSize: RESPONSE_BYTES_MAX,
    tls: rootPem === '' ? {} : { ca: rootPem },
  })
  const failed = new Promise<never>((_, reject) => {
    socket.on('error', reject)
    connection.on('error', reject)
  })
  const sent = once(socket, 'connect').then(() => converse(connection, destination, notification))
  try {
    const aborted = (): StatusError => new StatusError('Cancelled', 'the delivery was cancelled')
    return await abortable(Promise.race([sent, failed]), signal, aborted)
  } catch (error) {
    throw deliveryError(error)
  } finally {
    connection.close()
    socket.destroy()
  }
}

/**
 * Returns the name for EHLO: the host's if it is fully qualified, or else the sender's domain.
 * Google's relay rejects generic names, such as nodemailer's fallback `[127.0.0.1]`.
 */
export function greetingName(host: string, from: string): string {
  const isQualified = /^(?:[a-z\d-]+\.)+[a-z][a-z\d-]*$/i.test(host)
  const isLocal = /\.(?:local|localdomain|localhost|internal|lan)$/i.test(host)
  return isQualified && !isLocal ? host : from.slice(from.indexOf('@') + 1)
}

async function converse(
  connection: SMTPConnection,
  { url, user, password }: ParsedDestination,
  notification: Notification,
): Promise<string> {
  const [from = ''] = mailAddresses(url, 'from')
  const to = [...mailAddresses(url, 'to')]
  const message = renderMessage(notification)
  // Mail systems discard a retry that has the same ID as a message that they delivered.
  const id = hash('sha256', notification.id).slice(0, 32)
  const mail = new MailComposer({
    from: { name: 'Skein', address: from },
    to,
    subject: message.title,
    text: messageText(message),
    messageId: `<${id}${from.slice(from.indexOf('@'))}>`,
    headers: { 'Auto-Submitted': 'auto-generated' },
  })
  const content = await mail.compile().build()
  await promisify(connection.connect.bind(connection))()
  if (user !== '') await promisify(connection.login.bind(connection))({ user, pass: password })
  const { response, rejected } = await promisify(connection.send.bind(connection))(
    { from, to },
    content,
  )
  // A retry would repeat the message for the other recipients.
  return rejected.length > 0 ? `${response} (refused: ${rejected.join(', ')})` : response
}

function deliveryError(thrown: unknown): DeliveryError {
  // If all addresses of a name fail, Node.js reports an AggregateError without a message.
  const error: unknown = thrown instanceof AggregateError ? thrown.errors[0] : thrown
  const { responseCode = 0, command } = error as { responseCode?: number; command?: string }
  const hint = command === 'STARTTLS' ? '; use smtps://, or send unencrypted with --allow-http' : ''
  return new DeliveryError(messageOf(error) + hint, { permanent: responseCode >= 500 })
}
