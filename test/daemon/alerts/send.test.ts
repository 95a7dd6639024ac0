// Goal: each type of channel receives a request that it accepts, in which users' text is only text,
// and no result contains a secret.
// Method: send to servers on loopback: smtp-server, and mocks of the chat services.
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { hostname } from 'node:os'
import type { SMTPServerOptions } from 'smtp-server'
import t, { type Test } from 'tap'
import { greetingName } from '../../../daemon/alerts/mail.ts'
import { notificationSender } from '../../../daemon/alerts/send.ts'
import { internetClient } from '../../../daemon/member/internet.ts'
import { systemClock } from '../../../runtime/clock.ts'
import type { Destination } from '../../../services/alerts/destination.ts'
import {
  listenHttp,
  listenSmtp,
  type ReceivedMail,
  type ReceivedRequest,
} from '../../lab/alerts/servers.ts'
import { aNotification, anItem, NOW_MS } from '../../services/alerts/notifications.ts'
import { serverCertificate } from '../../support/server-certificate.ts'

const MARKUP = '<!channel> @everyone ``` *b* [a](b) 😀\r\nBcc: c@x.test'
const NOISY = aNotification(
  Array.from({ length: 50 }, () => anItem({ name: MARKUP, message: '<&>'.repeat(400) })),
)
const { rootPem, certificatePem: cert, keyPem: key } = await serverCertificate('127.0.0.1')

function send(
  spec: Pick<Destination, 'type' | 'url'> & Partial<Destination>,
  { notification = NOISY, roots = rootPem, signal = new AbortController().signal } = {},
): Promise<string> {
  const clock = { ...systemClock, now: () => NOW_MS }
  const sender = notificationSender({ clock, internet: internetClient, rootPem: roots })
  return sender({ signingSecret: '', allowHttp: true, ...spec }, notification, signal)
}

async function received(t: Test, type: string, path: string, change: Partial<Destination> = {}) {
  const requests: ReceivedRequest[] = []
  const { port, close } = await listenHttp('127.0.0.1', request => requests.push(request))
  t.teardown(close)
  t.match(await send({ type, url: `http://:tk_1@127.0.0.1:${port}${path}`, ...change }), 'HTTP 200')
  t.equal(requests.length, 1)
  return requests[0] as ReceivedRequest
}

async function serve(t: Test, listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function mailServer(t: Test, options: SMTPServerOptions) {
  const mails: ReceivedMail[] = []
  const { port, close } = await listenSmtp('127.0.0.1', mail => mails.push(mail), options)
  t.teardown(close)
  const spec = (scheme: string, password = 'mail-p%40ss%2Fword') => ({
    type: 'email',
    url: `${scheme}://mailer:${password}@127.0.0.1:${port}?from=s@x.test&to=a+b@x.test,d@x.test`,
    allowHttp: false,
  })
  return { mails, spec }
}

t.test('a webhook is signed over its ID, time and body', async t => {
  for (const signingSecret of ['key', 'whsec_a2V5']) {
    const { headers, body } = await received(t, 'webhook', '/hook', { signingSecret })
    const signature = createHmac('sha256', 'key').update(`m1.1800000000.${body}`).digest('base64')
    t.match(headers, { 'webhook-id': 'm1', 'webhook-timestamp': '1800000000' })
    t.equal(headers['webhook-signature'], `v1,${signature}`)
    t.match(JSON.parse(body), { id: 'm1', cluster: 'prod', alerts: { length: 50 } })
  }
})

t.test('Slack receives escaped plain text', async t => {
  const { body } = await received(t, 'slack', '/services/T/B/x')
  t.notMatch(body, '<!channel>')
  t.match(JSON.parse(body), {
    text: /^[^<@]+$/,
    blocks: [{ text: { type: 'plain_text', text: /&lt;!channel&gt;/ } }],
  })
})

t.test('Discord receives one code block without mentions', async t => {
  const { body, path } = await received(t, 'discord', '/api/webhooks/1/x?thread_id=2')
  t.equal(path, '/api/webhooks/1/x?thread_id=2&wait=true')
  t.match(JSON.parse(body), {
    content: /^```\n[^`]+\n```\nhttps:\/\/10.0.0.1:2443$/,
    allowed_mentions: { parse: { length: 0 } },
  })
})

t.test('Telegram receives everything except the link as preformatted text', async t => {
  const { body } = await received(t, 'telegram', '/bot1:x/sendMessage?chat_id=-5')
  const { text, entities } = JSON.parse(body) as { text: string; entities: [{ length: number }] }
  t.match(entities, [{ type: 'pre', offset: 0 }])
  t.equal(text.slice(entities[0].length), '\n\nhttps://10.0.0.1:2443')
})

t.test('ntfy receives an encoded title and the token, and a heartbeat has no body', async t => {
  t.match((await received(t, 'ntfy', '/ops')).headers, {
    authorization: 'Basic OnRrXzE=',
    'x-title': /^=\?UTF-8\?B\?[\w+/=]+\?=$/,
    'x-priority': 'high',
  })
  t.match(await received(t, 'heartbeat', '/ping'), { method: 'GET', body: /^$/ })
})

t.test('a failure says whether and when to retry, and a redirect is not followed', async t => {
  const paths: string[] = []
  const host = await serve(t, ({ url = '' }, response) => {
    paths.push(url)
    if (url === '/a') response.writeHead(429, { 'retry-after': '7' }).end()
    else if (url === '/b') response.writeHead(429).end('{"parameters":{"retry_after":1.5}}')
    else if (url === '/c') response.writeHead(307, { location: '/other' }).end()
    else response.writeHead(url === '/d' ? 404 : 503).end()
  })
  const to = (path: string) => send({ type: 'webhook', url: `http://${host}${path}` })
  await t.rejects(to('/a'), { message: /^HTTP 429/, permanent: false, retryAfterMs: 7_000 })
  await t.rejects(to('/b'), { message: /^HTTP 429/, permanent: false, retryAfterMs: 1_500 })
  await t.rejects(to('/c'), { permanent: true, message: /redirects are not followed/ })
  await t.rejects(to('/d'), { permanent: true, message: 'HTTP 404' })
  await t.rejects(to('/e'), { permanent: false, message: 'HTTP 503' })
  await t.rejects(send({ type: 'webhook', url: `http://${host}/f`, allowHttp: false }))
  t.strictSame(paths, ['/a', '/b', '/c', '/d', '/e'])
})

t.test('secrets that a receiver echoes are hidden', async t => {
  const host = await serve(t, ({ url = '', headers, method }, response) =>
    response
      .writeHead(method === 'GET' ? 200 : 400)
      .end(`${url}\n${headers.authorization} p@ss \x1b[2J ${'x'.repeat(9_000)}`),
  )
  const url = `http://me:p%40ss@${host}/bot1:long-token/abc?key=k%2F1`
  const echo = /^HTTP \d+ \/\*{3}:\*{3}\/\*{3}\?key=\*{3} Basic \*{3} \*{3} \\x1b\[2J x{1,300}…$/
  t.match(await send({ type: 'heartbeat', url }), echo)
  await t.rejects(send({ type: 'webhook', url }), { message: echo })
})

t.test('mail is encrypted, and text adds no header or recipient', async t => {
  for (const scheme of ['smtp', 'smtps']) {
    const { mails, spec } = await mailServer(t, { cert, key, secure: scheme === 'smtps' })
    t.match(await send(spec(scheme)), /^250 /)
    t.match(mails, [{ secure: true, from: 's@x.test', text: /^Skein cluster prod\n/ }])
    t.strictSame(mails[0]?.to, ['a+b@x.test', 'd@x.test'])
    t.notMatch(mails[0]?.headers, /^Bcc/im)
    await t.rejects(send(spec(scheme), { roots: '' }), /unable to verify/)
    await t.rejects(send(spec(scheme, 'hunter2')), { permanent: true, message: /password \*{3}$/ })
  }
})

t.test('mail greets with a domain name', async t => {
  const names: string[] = []
  const onMailFrom: SMTPServerOptions['onMailFrom'] = (_, session, done) => {
    names.push(session.hostNameAppearsAs)
    done()
  }
  await send((await mailServer(t, { cert, key, onMailFrom })).spec('smtp'))
  t.strictSame(names, [greetingName(hostname(), 's@x.test').toLowerCase()])
  for (const host of ['h1', '10.0.0.1', 'localhost.localdomain'])
    t.equal(greetingName(host, 's@x.test'), 'x.test')
  t.equal(greetingName('h1.example.com', 's@x.test'), 'h1.example.com')
})

t.test('mail is sent without STARTTLS only if the channel allows it', async t => {
  const { mails, spec } = await mailServer(t, { disabledCommands: ['STARTTLS'] })
  await t.rejects(send(spec('smtp')), /STARTTLS.*--allow-http/)
  t.equal(mails.length, 0)
  await send({ ...spec('smtp'), allowHttp: true })
  t.match(mails, [{ secure: false }])
})

t.test('cancelling closes the connection to a mail server that never greets', async t => {
  const cancel = new AbortController()
  let onClose = (): void => undefined
  const closed = new Promise<void>(resolve => (onClose = resolve))
  const { spec } = await mailServer(t, { cert, key, onConnect: () => cancel.abort(), onClose })
  await t.rejects(send(spec('smtp'), { signal: cancel.signal }), /did not respond in time/)
  await closed
})

t.test('names the cause if an https URL leads to a plain HTTP port', async t => {
  const address = await serve(t, (_, response) => response.end())
  await t.rejects(send({ type: 'ntfy', url: `https://${address}/ops` }), /does not use TLS/)
})
