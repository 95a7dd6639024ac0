// Servers that record alerts: an SMTP server, and an HTTP server that accepts any webhook and
// imitates the request checks and size limits of Slack, Discord and Telegram.
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo, Server } from 'node:net'
import { text } from 'node:stream/consumers'
import { SMTPServer, type SMTPServerOptions } from 'smtp-server'

export interface ReceivedRequest {
  readonly atMs: number
  readonly method: string
  readonly path: string
  readonly headers: IncomingHttpHeaders
  readonly body: string
  /** The status that the server responded with. */
  readonly status: number
}

export interface ReceivedMail {
  readonly atMs: number
  readonly from: string
  readonly to: readonly string[]
  readonly secure: boolean
  /** The header section, as it was sent. */
  readonly headers: string
  /** The decoded body. */
  readonly text: string
}

export interface Listener {
  readonly port: number
  readonly close: () => void
}

interface ChatPayload {
  readonly blocks?: readonly { readonly text: { readonly text: string } }[]
  readonly content?: string
  readonly chat_id?: string
  readonly text?: string
}

export const MAIL_LOGIN = { user: 'mailer', password: 'mail-p@ss/word' }

/** Paths that start with /services/, /api/webhooks/ or /bot imitate the chat services. */
export async function listenHttp(
  address: string,
  record: (request: ReceivedRequest) => void,
): Promise<Listener> {
  const server = createServer((request, response) => {
    const { method = '', url: path = '', headers } = request
    const respond = (body: string): void => {
      const [status, reply] = replyTo(path, body)
      record({ atMs: Date.now(), method, path, headers, body, status })
      response.writeHead(status).end(reply)
    }
    text(request)
      .then(respond)
      .catch(() => response.writeHead(400).end())
  })
  return { port: await listen(server, address), close: () => void server.close() }
}

/** Requires MAIL_LOGIN, and echoes a wrong password as a careless server might. */
export async function listenSmtp(
  address: string,
  record: (mail: ReceivedMail) => void,
  options: SMTPServerOptions,
): Promise<Listener> {
  const smtp = new SMTPServer({
    disableReverseLookup: true,
    allowInsecureAuth: true,
    closeTimeout: 1,
    onAuth({ username, password }, _, done) {
      if (username === MAIL_LOGIN.user && password === MAIL_LOGIN.password) done(null, { user: 1 })
      else done(new Error(`wrong password ${password}`))
    },
    onData(stream, { envelope, secure }, done) {
      const accept = (content: string): void => {
        const from = envelope.mailFrom ? envelope.mailFrom.address : ''
        const to = envelope.rcptTo.map(each => each.address)
        record({ atMs: Date.now(), from, to, secure, ...decodeMail(content) })
        done()
      }
      text(stream).then(accept, done)
    },
    ...options,
  })
  // A client that rejects the certificate causes an error here.
  smtp.on('error', () => undefined)
  return { port: await listen(smtp.server, address), close: () => smtp.close() }
}

async function listen(server: Server, address: string): Promise<number> {
  await once(server.listen(0, address), 'listening')
  return (server.address() as AddressInfo).port
}

function replyTo(path: string, body: string): readonly [number, string] {
  const payload = (): ChatPayload => JSON.parse(body) as ChatPayload
  const fits = (value: string | undefined, limit: number): boolean =>
    value !== undefined && value !== '' && value.length <= limit
  if (path.startsWith('/services/'))
    return payload().blocks?.every(block => fits(block.text.text, 3_000))
      ? [200, 'ok']
      : [400, 'invalid_blocks']
  if (path.startsWith('/api/webhooks/'))
    return fits(payload().content, 2_000) ? [200, '{"id":"1"}'] : [400, '{"code":50035}']
  if (path.startsWith('/bot'))
    return payload().chat_id && fits(payload().text, 4_096)
      ? [200, '{"ok":true}']
      : [400, '{"ok":false}']
  return [200, 'recorded']
}

function decodeMail(content: string): Pick<ReceivedMail, 'headers' | 'text'> {
  const end = content.indexOf('\r\n\r\n')
  const [headers, body] = [content.slice(0, end), content.slice(end + 4)]
  const encoding = /^Content-Transfer-Encoding: (\S+)/im.exec(headers)?.[1]
  const unquoted = (): string =>
    decodeURIComponent(body.replaceAll('=\r\n', '').replaceAll('%', '%25').replaceAll('=', '%'))
  let decoded = body
  if (encoding === 'base64') decoded = Buffer.from(body, 'base64').toString()
  if (encoding === 'quoted-printable') decoded = unquoted()
  return { headers, text: decoded.replaceAll('\r\n', '\n').trimEnd() }
}
