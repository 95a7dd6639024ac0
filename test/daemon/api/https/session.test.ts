// Goal: a browser can log in with a one-time code or a password, and all other attempts are
// rejected.
// Method: send requests with browser headers to the listener's server.
import t, { type Test } from 'tap'
import { convertState } from '../../../../manager/upgrade/convert.ts'
import { make } from '../../../../proto/codec.ts'
import { CredentialKind, v1 } from '../../../../proto/index.ts'
import { type Reply, startHttpsApi, ROOT } from './fixture.ts'

const cookieOf = (headers: Readonly<Record<string, unknown>>): string =>
  String((headers['set-cookie'] as readonly string[])[0]).split(';')[0] ?? ''

const sessionOf = ({ text }: Reply) => ({ 'skein-session': String(JSON.parse(text).session) })

t.test('a login code opens one session, which ends at logout', async t => {
  const { ask, access, port } = await startHttpsApi(t)
  const origin = `https://localhost:${port}`
  const spec = make(v1.CredentialSpec, {
    annotations: { name: 'root' },
    kind: CredentialKind.LOGIN_CODE,
    roles: ['admin'],
  })
  const { secret: code } = await access.createCredential({ spec, csrPem: '' }, ROOT)
  const headers = { host: `localhost:${port}`, origin }
  const foreign = await ask('POST /api/session', {
    body: { code },
    headers: { ...headers, origin: 'https://elsewhere.example' },
  })
  t.equal(foreign.status, 403, 'a cross-origin login is denied')
  const login = await ask('POST /api/session', { body: { code }, headers })
  t.equal(login.status, 200, login.text)
  t.equal(login.headers['set-cookie'], undefined)
  const session = sessionOf(login)
  const me = await ask('GET /api/session', { headers: session })
  t.match(JSON.parse(me.text), { name: 'root', roles: ['admin'] })
  t.equal(
    (await ask('POST /api/session', { body: { code }, headers })).status,
    401,
    'the code can be used only once',
  )
  t.equal(
    (await ask('GET /containers/json', { headers: session })).status,
    401,
    'the session is not valid for the Docker API',
  )
  const { pass } = JSON.parse(me.text) as { readonly pass: string }
  const elsewhere = await ask('POST /api/session', { body: { code: pass }, headers })
  t.equal(elsewhere.status, 200, 'the session pass can be used to log in at another manager')
  t.equal(elsewhere.headers['set-cookie'], undefined)
  t.equal((await ask('GET /api/session', { headers: sessionOf(elsewhere) })).status, 200)
  const forged = pass.replace(/.$/, last => (last === '0' ? '1' : '0'))
  t.equal((await ask('POST /api/session', { body: { code: forged }, headers })).status, 401)
  t.equal((await ask('DELETE /api/session', { headers: { ...headers, ...session } })).status, 200)
  t.equal((await ask('GET /api/session', { headers: session })).status, 401)
})

t.test('a login whose body is too large or not an object is rejected', async t => {
  const { ask } = await startHttpsApi(t)
  for (const body of [{ code: 'x'.repeat(16 * 1024) }, 'text', undefined])
    t.match(await ask('POST /api/session', { body }), { status: 400, text: /JSON object/ })
})

t.test('accepts the correct password and rate-limits failed attempts', async t => {
  const { ask, access } = await startHttpsApi(t)
  const spec = make(v1.UserSpec, { annotations: { name: 'ann' }, roles: ['viewer'] })
  await access.createUser({ spec, password: 'correct horse' }, ROOT)
  const login = (name: string, password: string) =>
    ask('POST /api/session', { body: { name, password } })
  const right = await login('ann', 'correct horse')
  t.equal(right.status, 200, right.text)
  const me = await ask('GET /api/session', { headers: sessionOf(right) })
  t.match(JSON.parse(me.text), { name: 'ann', grants: [{ rights: ['view', 'logs'] }] })
  const wrong = await login('ann', 'wrong')
  t.equal(wrong.status, 401)
  t.equal(
    (await login('nobody', 'wrong')).text,
    wrong.text,
    'the response does not reveal whether the user exists',
  )
  for (let i = 0; i < 8; i++) await login('ann', 'wrong')
  t.equal((await login('ann', 'correct horse')).status, 429)
})

const BROWSER = { host: 'manager:2443', origin: 'https://manager:2443' }
const WHO_AM_I = 'POST /api/call/Access/whoAmI'

/** Starts a listener whose console accepts every request that has been authenticated. */
async function withUser(t: Test) {
  const at = await startHttpsApi(t, undefined, () => ({
    request: (_request, response) => void response.end(),
    upgrade: (_request, socket) => void socket.end('HTTP/1.1 200 OK\r\n\r\n'),
  }))
  const body = { name: 'ann', password: 'correct horse' }
  const spec = make(v1.UserSpec, { annotations: { name: 'ann' }, roles: ['admin'] })
  await at.access.createUser({ spec, password: body.password }, ROOT)
  const status = async (line: string, headers: Record<string, string>) =>
    (await at.ask(line, { headers })).status
  return { ...at, status, logIn: (headers = {}) => at.ask('POST /api/session', { body, headers }) }
}

t.test("a browser's session is never in a cookie", async t => {
  const { logIn, status } = await withUser(t)
  const login = await logIn(BROWSER)
  t.equal(login.headers['set-cookie'], undefined)
  const token = sessionOf(login)['skein-session']
  const cookie = `__Host-skein=${token}`
  for (const line of ['GET /api/session', 'GET /api/stream', 'GET /api/logs', WHO_AM_I]) {
    t.equal(await status(line, { cookie }), 401, line)
    t.equal(await status(line, { ...sessionOf(login), cookie: '__Host-skein=planted' }), 200, line)
  }
  const upgrade = { ...BROWSER, connection: 'upgrade', upgrade: 'websocket' }
  t.equal(await status('GET /api/shell', { ...upgrade, cookie }), 401)
  const offer = { 'sec-websocket-protocol': `skein-session, ${token}` }
  t.equal(await status('GET /api/shell', { ...upgrade, ...offer }), 200)
})

t.test('the cookie of skein login is useless in a browser and for other requests', async t => {
  const { logIn, status } = await withUser(t)
  const cookie = cookieOf((await logIn()).headers)
  t.equal(await status(WHO_AM_I, { cookie }), 200)
  t.equal(await status(WHO_AM_I, { cookie, ...BROWSER }), 401)
  for (const line of ['GET /api/session', 'GET /api/stream', 'POST /api/call/Control/listNodes'])
    t.equal(await status(line, { cookie }), 401, line)
  t.equal(await status(WHO_AM_I, { 'skein-session': cookie.split('=')[1] ?? '' }), 401)
  t.equal(await status('DELETE /api/session', { cookie }), 200)
  t.equal(await status(WHO_AM_I, { cookie }), 401)
})

t.test('converting the state of 0.3 closes the sessions once, and keeps tokens', async t => {
  const { logIn, status, store, tokenOf } = await withUser(t)
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: 5 }))
  const authorization = `Bearer ${await tokenOf('ci', 'viewer')}`
  for (const expected of [401, 200]) {
    const session = sessionOf(await logIn(BROWSER))
    await convertState(store, 'm1', 0)
    t.equal(await status(WHO_AM_I, session), expected)
  }
  t.equal(await status(WHO_AM_I, { authorization }), 200)
})
