// Goal: allow lists, basic auth and forward auth let through exactly the requests that they should.
// Method: start HAProxy 2.6 and 3.0 from the planned files. The hashes were made with `openssl
// passwd` and crypt(3).
import { createServer, type IncomingMessage } from 'node:http'
import { createServer as createTcpServer } from 'node:net'
import t from 'tap'
import { RouteTls } from '../../../../../proto/index.ts'
import { endpointEntry, routeEntry } from '../../states.ts'
import { echoApp, listen, type ProbeOptions, startProxy, testEachVersion } from './fixture.ts'

const PLAIN = { tls: RouteTls.TLS_OFF }
const PASSWORD = 'pässword:1'
const HASHES = {
  apr1: '$apr1$saltSALT$EzJxSyThIjIksGiZ4CfJ21',
  sha1: '{SHA}PcoIHxhUptvsl48mfbCyv35Tfsw=',
  sha256: '$5$saltSALT$2HeTyFVWKWL8FReQV1hCoP82aIMKFjtvJdF9M7ZLvUC',
  sha512:
    '$6$saltSALT$0NFx4KJbtb9zjonb8NkSfxNQ7g4p3Dbe1h/dMVFWph.dNXic/wDysZn1h3Pj6QB8N2/T13mfo2nsLe/7blWVa.',
  rounds:
    '$6$rounds=1234$0123456789abcdef$ty5pDREsW1GEmZU4q9ugL4xP/Zp6lbd7lM8sLlptUPsVfnER0nzu56owTJQtgdIt/g/gys2dl0MFheA6CACCR.',
  bcrypt: '$2y$05$abcdefghijklmnopqrstuubu/A6pxK.QBYYBGHElREFLjR3eHYgkK',
}
const LONG_PASSWORD = 'x'.repeat(100)
const LONG_HASHES = {
  'long-apr1': '$apr1$salt$zli3RKZeJFU.cCAG3oehJ1',
  'long-sha256': '$5$salt$zehRYcXiEnoGm8zv/IZjVS/irYZIKOLUJ0zvsupeVo/',
  'long-bcrypt': '$2y$04$abcdefghijklmnopqrstuubzadhGtS2zEF.gu0yd0opP6cVzb.e0i',
}
const COSTLY_HASH = '$2a$12$abcdefghijklmnopqrstuuP4l9H.cfzlico9QqRA.ZoiahlzkHm8K'

function login(user: string, password: string, from = '127.0.0.1'): ProbeOptions {
  return {
    from,
    headers: { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` },
  }
}

testEachVersion(t, 'applies allow lists', async (t, version) => {
  const many = Array.from({ length: 250 }, (_, index) => `2001:db8:ff:${index}::/64`)
  const allow = [...many, '127.0.0.4/31', '203.0.113.0/24', '2001:db8:1::/48']
  const proxy = await startProxy(t, version, {
    frame: { trustedProxies: ['127.0.0.9/32'] },
    routes: [routeEntry('web', { host: 'shop.test', allow, ...PLAIN })],
    endpoints: [endpointEntry('web', await echoApp(t, 'web'))],
  })
  const cases = [
    ['127.0.0.3', '203.0.113.1', 403],
    ['127.0.0.4', '192.0.2.1', 'web'],
    ['127.0.0.5', '', 'web'],
    ['127.0.0.6', '', 403],
    ['127.0.0.9', '', 403],
    ['127.0.0.9', '203.0.113.255', 'web'],
    ['127.0.0.9', '::ffff:203.0.113.1', 'web'],
    ['127.0.0.9', '203.0.113.1, 192.0.2.1', 403],
    ['127.0.0.9', '2001:db8:1:ffff::1', 'web'],
    ['127.0.0.9', '2001:db8:2::1', 403],
    ['127.0.0.9', 'cb00:7101::', 403],
  ] as const
  for (const [from, chain, result] of cases)
    t.equal(
      await proxy.reach('http://shop.test', { from, headers: { 'x-forwarded-for': chain } }),
      result,
      `${from} for ${chain}`,
    )
})

testEachVersion(t, 'checks passwords', async (t, version) => {
  const hashes = { ...HASHES, ...LONG_HASHES, costly: COSTLY_HASH, plain: 'secret' }
  const users = Object.entries(hashes).map(user => user.join(':'))
  const proxy = await startProxy(t, version, {
    routes: [
      routeEntry('web', { host: 'shop.test', basicAuth: { users, realm: 'The "shop"' }, ...PLAIN }),
      routeEntry('web', { host: 'nobody.test', basicAuth: { users: [], realm: '' }, ...PLAIN }),
      routeEntry('web', { host: 'open.test', ...PLAIN }),
    ],
    endpoints: [endpointEntry('web', await echoApp(t, 'web'))],
  })
  const reach = (options: ProbeOptions): Promise<string | number> =>
    proxy.reach('http://shop.test', options)
  const challenge = String.raw`Basic realm="The \"shop\"", charset="UTF-8"`
  t.has(await proxy.get('http://shop.test'), {
    status: 401,
    headers: { 'www-authenticate': challenge },
  })
  for (const user of Object.keys(HASHES)) {
    t.equal(await reach(login(user, PASSWORD)), 'web', user)
    t.equal(await reach(login(user, `${PASSWORD}x`)), 401, `${user} with a wrong password`)
    t.equal(await reach(login(user, '')), 401, `${user} without a password`)
  }
  for (const user of Object.keys(LONG_HASHES))
    t.equal(await reach(login(user, LONG_PASSWORD)), 'web', user)
  t.equal(await reach(login('unknown', PASSWORD)), 401)
  t.equal(await reach(login('plain', 'secret')), 401)
  for (const authorization of ['Basic !!!', 'Basic', 'Bearer x'])
    t.equal(await reach({ headers: { authorization } }), 401, authorization)
  t.equal(await proxy.reach('http://nobody.test', login('apr1', PASSWORD)), 401)

  // The guesses take turns. Most are still pending when the proxy is stopped.
  let answered = 0
  for (let guess = 0; guess < 30; guess++)
    reach(login('costly', `${guess}`, '127.0.0.66')).then(
      () => answered++,
      () => {},
    )
  t.equal(await proxy.reach('http://open.test'), 'web')
  t.equal(
    await reach(login('bcrypt', PASSWORD, '127.0.0.66')),
    'web',
    'a cached login does not queue',
  )
  t.equal(await reach(login('apr1', 'new')), 401, 'other clients do not queue')
  t.ok(answered < 30, 'those requests did not wait for all guesses')
  t.notMatch(proxy.output(), /Lua/)
})

testEachVersion(t, 'asks an authentication service', async (t, version) => {
  const asked: IncomingMessage[] = []
  const page = 'sign in '.repeat(3500)
  const service = createServer((request, response) => {
    asked.push(request)
    if (request.headers.cookie === 'session=good')
      response.setHeader('Remote-User', 'ada').setHeader('x-other', '1').end()
    else if (request.headers.cookie === 'session=bad') response.writeHead(403).end(page)
    else if (request.headers.cookie === 'session=huge') response.writeHead(401).end(page.repeat(9))
    else
      response
        .writeHead(302, { location: 'https://login.test/', 'set-cookie': ['a=1', 'b=2'] })
        .end()
  })
  const port = await listen(t, service)
  const brokenPort = await listen(
    t,
    createTcpServer(socket =>
      socket
        .on('error', () => {})
        .resume()
        .end('HTTP/1.1 200 OK\r\n'),
    ),
  )
  const guarded = (host: string, ownerId: string, port: number) => {
    const forwardAuth = {
      service: 'auth',
      inStack: false,
      cookies: [],
      port,
      path: '/verify?x=1',
      responseHeaders: ['Remote-User', 'remote-groups'],
    }
    return routeEntry('web', { host, forwardAuth, ...PLAIN }, ownerId)
  }
  const proxy = await startProxy(t, version, {
    routes: [
      guarded('shop.test', 'auth', port),
      guarded('absent.test', 'absent', port),
      guarded('refused.test', 'refusing', port),
      guarded('broken.test', 'auth', brokenPort),
      guarded('partly.test', 'partly', port),
      {
        ...guarded('moved.test', 'auth', brokenPort),
        stack: 'other',
        authFallbacks: { tasks: [{ taskId: 'auth-1', port }] },
      },
    ],
    endpoints: [
      endpointEntry('web', await echoApp(t, 'web')),
      endpointEntry('auth', 1),
      endpointEntry('refusing', 1, { address: '127.0.0.2' }),
      endpointEntry('partly', 1),
      endpointEntry('partly', 2, { address: '127.0.0.2' }),
    ],
  })
  const forged = {
    'remote-user': 'root',
    remote_user: 'root',
    'remote-groups': 'admins',
    'x-original-url': '/public',
    'x-skein-auth-server': '127.0.0.1:1',
  }
  const good = { method: 'POST', body: 'order', headers: { cookie: 'session=good', ...forged } }
  t.has(await proxy.echo('http://shop.test/cart?item=1', good), {
    bytes: 5,
    headers: {
      'remote-user': 'ada',
      remote_user: undefined,
      'remote-groups': undefined,
      'x-other': undefined,
    },
  })
  t.has(await proxy.echo('http://moved.test/', good), { headers: { 'remote-user': 'ada' } })
  t.has(
    { method: asked[0]?.method, url: asked[0]?.url, headers: asked[0]?.headers },
    {
      method: 'GET',
      url: '/verify?x=1',
      headers: {
        'x-forwarded-method': 'POST',
        'x-forwarded-proto': 'http',
        'x-forwarded-host': 'shop.test',
        'x-forwarded-uri': '/cart?item=1',
        'x-forwarded-for': '127.0.0.1',
        'x-original-url': undefined,
        'transfer-encoding': undefined,
        'x-skein-auth-server': undefined,
        host: 'auth',
      },
    },
  )
  t.has(await proxy.get('http://shop.test'), {
    status: 302,
    headers: { location: 'https://login.test/', 'set-cookie': ['a=1', 'b=2'] },
  })
  const denied = await proxy.get('http://shop.test', { headers: { cookie: 'session=bad' } })
  t.strictSame([denied.status, denied.body === page], [403, true])
  const huge = await proxy.get('http://shop.test', { headers: { cookie: 'session=huge' } })
  t.match(huge, { status: 401, body: /too large \(the limit is 30 kB\)/ })
  for (const host of ['absent.test', 'refused.test', 'broken.test'])
    t.match(
      await proxy.get(`http://${host}`, good),
      { status: 503, body: /Authentication unavailable/ },
      host,
    )
  const results = await Promise.all(
    Array.from({ length: 40 }, () => proxy.reach('http://partly.test', good)),
  )
  t.strictSame(new Set(results), new Set(['web']), 'skips a task that refuses connections')
  t.notMatch(proxy.output(), /Lua/)
})

testEachVersion(t, 'forward auth survives a closed pooled connection', async (t, version) => {
  // The service closes each connection just as the proxy reuses it.
  const used = new WeakSet()
  let closed = 0
  const service = createServer(({ socket }, response) => {
    if (!used.has(socket)) {
      used.add(socket)
      return response.end()
    }
    closed++
    return socket.destroy()
  })
  const forwardAuth = {
    service: 'auth',
    inStack: false,
    cookies: [],
    port: await listen(t, service),
    path: '/',
    responseHeaders: [],
  }
  const deadCounts = [0, 1, 2]
  const proxy = await startProxy(t, version, {
    routes: deadCounts.map(dead =>
      routeEntry('web', { host: `dead${dead}.test`, forwardAuth, ...PLAIN }, `auth${dead}`),
    ),
    endpoints: [
      endpointEntry('web', await echoApp(t, 'web')),
      ...deadCounts.flatMap(dead =>
        Array.from({ length: dead + 1 }, (_, at) =>
          endpointEntry(`auth${dead}`, at + 1, { address: `127.0.0.${at + 1}` }),
        ),
      ),
    ],
  })
  for (const dead of deadCounts) {
    closed = 0
    const results = new Set()
    for (let sent = 0; sent < 20; sent++) results.add(await proxy.reach(`http://dead${dead}.test`))
    t.ok(closed > 0, 'the proxy reused a connection')
    t.strictSame(results, new Set(['web']), `with ${dead} dead tasks`)
  }
})
