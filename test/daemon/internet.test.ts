// Goal: a manager's requests to the outside verify the server, stay within their limits and follow
// no redirects, and TXT records count as published only when every name server has them.
// Method: HTTP and HTTPS servers on loopback, and resolvers that respond from tables.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer as createHttpServer, type Server } from 'node:http'
import { createServer } from 'node:https'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import dnsPacket from 'dns-packet'
import t, { type Test } from 'tap'
import { internetClient } from '../../daemon/member/internet.ts'
import { publishedAddresses } from '../../daemon/member/published-addresses.ts'
import { openResolver, publishedText } from '../../daemon/member/published-text.ts'
import { withoutHttpsProxy } from '../support/https-proxy.ts'
import { serverCertificate } from '../support/server-certificate.ts'

async function listen(t: Test, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

t.test('requests need HTTPS and a trusted server, and responses are limited', async t => {
  withoutHttpsProxy(t)
  const { rootPem, certificatePem: cert, keyPem: key } = await serverCertificate('127.0.0.1')
  const server = createServer({ cert, key }, ({ url }, response) =>
    response.setHeader('Replay-Nonce', 'n1').end(url === '/large' ? 'x'.repeat(2 ** 21) : 'ok'),
  )
  const url = `https://127.0.0.1:${await listen(t, server)}/`
  const get = (change: object) => internetClient.request({ method: 'GET', url, rootPem, ...change })
  t.match(await get({}), { status: 200, body: 'ok', headers: { 'replay-nonce': 'n1' } })
  await t.rejects(get({ rootPem: '' }), /unable to verify/)
  await t.rejects(get({ url: url.replace('https', 'http') }), /is not an https:\/\/ URL/)
  await t.rejects(get({ url: `${url}large` }), /exceeds the limit of 1048576 bytes/)
  await t.rejects(get({ signal: AbortSignal.abort() }), /aborted/)
})

t.test('a probe sends the host name to the given address', async t => {
  const server = createHttpServer(({ headers, url }, response) =>
    response.writeHead(301, { location: '/other' }).end(`${headers.host}${url}`),
  )
  const probe = { address: '127.0.0.1', port: await listen(t, server), host: 'a.test', path: '/p' }
  t.match(await internetClient.probe(probe), { status: 301, body: 'a.test/p' })
})

t.test('TXT records are read from the name servers of the alias target', async t => {
  const texts: Record<string, string[][]> = {
    '192.0.2.1': [['old'], ['ne', 'w']],
    '192.0.2.2': [['old']],
    local: [['cached']],
  }
  const found = async <T>(value: T | undefined | false, code = 'ENODATA'): Promise<T> => {
    if (value) return value
    throw Object.assign(new Error(code), { code })
  }
  const open = (server = 'local') => ({
    resolveCname: (name: string) => found(name === '_c.example.com' && ['x.y.example.net']),
    resolveNs: (name: string) => found(name === 'example.net' && ['1', '2']),
    resolve4: (name: string) => found([`192.0.2.${name}`]),
    resolveTxt: (name: string) => found(name === 'x.y.example.net' && texts[server], 'ETIMEOUT'),
  })
  t.strictSame(await publishedText('_c.example.com', open), ['old'])
  delete texts['192.0.2.2']
  t.strictSame(await publishedText('_c.example.com', open), ['old', 'new'], 'one server is down')
  delete texts['192.0.2.1']
  t.strictSame(await publishedText('_c.example.com', open), ['cached'], 'none is reachable')
})

t.test('requests follow HTTPS_PROXY and NO_PROXY', async t => {
  withoutHttpsProxy(t)
  const { rootPem, certificatePem: cert, keyPem: key } = await serverCertificate('127.0.0.1')
  const port = await listen(
    t,
    createServer({ cert, key }, (_, response) => response.end('ok')),
  )
  const tunnels: unknown[] = []
  const server = createHttpServer().on('connect', ({ url, headers }, socket) => {
    socket.on('error', () => {})
    if (headers['proxy-authorization'] !== `Basic ${btoa('ada:secret')}`)
      return void socket.end('HTTP/1.1 407 Denied\r\n\r\n')
    tunnels.push(url)
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => {})
  })
  const proxy = `127.0.0.1:${await listen(t, server)}`
  const get = (setting: string, change = {}) => {
    process.env['HTTPS_PROXY'] = setting
    return internetClient.request({
      method: 'GET',
      url: `https://127.0.0.1:${port}/`,
      rootPem,
      ...change,
    })
  }
  const login = `http://ada:secret@${proxy}`
  t.has(await get(login), { body: 'ok' })
  t.strictSame(tunnels, [`127.0.0.1:${port}`])
  await t.rejects(get(login, { rootPem: '' }), /unable to verify.*the proxy 127/)
  await t.rejects(get(login, { url: `https://127.0.0.2:${port}/` }), /does not match/)
  await t.rejects(get(proxy), /407 Denied .*HTTPS_PROXY/)
  await t.rejects(get(`http://ada:hunter2@${proxy}`), { message: /^(?!.*hunter2).*407/ })
  await t.rejects(get(`socks5://${proxy}`), /proxy is not valid/)
  process.env['NO_PROXY'] = 'other.test 127.0.0.1'
  t.has(await get(proxy), { body: 'ok' })
})

t.test('a request is cancelled while its proxy does not answer', async t => {
  withoutHttpsProxy(t)
  const cancel = new AbortController()
  const server = createHttpServer().on('connect', (_, socket) => {
    t.teardown(() => void socket.destroy())
    cancel.abort()
  })
  process.env['HTTPS_PROXY'] = `127.0.0.1:${await listen(t, server)}`
  const request = { method: 'GET', url: 'https://127.0.0.1:1/', rootPem: '' } as const
  await t.rejects(internetClient.request({ ...request, signal: cancel.signal }), /aborted/)
})

/** Starts a name server that has one A record for every name except missing.test. */
async function nameServer(t: Test, data: string): Promise<string> {
  const socket = createSocket('udp4', (message, from) => {
    const { id, questions = [] } = dnsPacket.decode(message)
    const answers = questions.flatMap(({ type, name }) =>
      type === 'A' && name !== 'missing.test' ? [{ type, name, data }] : [],
    )
    socket.send(
      dnsPacket.encode({ type: 'response', id, questions, answers }),
      from.port,
      from.address,
    )
  })
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  t.teardown(() => void socket.close())
  return `127.0.0.1:${socket.address().port}`
}

t.test('addresses come from DNS, even for names in /etc/hosts', async t => {
  const [local, upstream] = [await nameServer(t, '192.0.2.1'), await nameServer(t, '192.0.2.2')]
  const resolve = (name: string, configured: string) =>
    publishedAddresses(name, {
      open: ([server = local]) =>
        Object.assign(openResolver(server), { getServers: () => [configured] }),
      read: async path =>
        path === '/etc/hosts' ? '127.0.1.1 Shop.test # vpn.test\n' : `nameserver ${upstream}\n`,
    })
  t.strictSame(await resolve('localhost', local), ['192.0.2.1'])
  t.strictSame(await resolve('missing.test', local), [])
  t.strictSame(await resolve('192.0.2.9', local), ['192.0.2.9'])
  t.strictSame(await resolve('shop.test', '127.0.0.53'), ['192.0.2.2'], 'systemd-resolved')
  t.strictSame(await resolve('vpn.test', '127.0.0.53'), ['192.0.2.1'], 'keeps its routing')
})
