// Goal: a manager serves users over TLS with a certificate from the cluster CA, and accepts only
// the client certificates that the cluster issued to users.
// Method: run a real node without an engine, and connect with Node's HTTPS client, which verifies
// host names.
import t from 'tap'
import { once } from 'node:events'
import { request } from 'node:https'
import { connect as connectTls } from 'node:tls'
import { Registry } from 'prom-client'
import { connect } from '../../../../cli/connection.ts'
import { certificateRequest } from '../../../../proto/csr.ts'
import { createKey } from '../../../../agent/identity/identity.ts'
import { accessOf } from '../../../../daemon/api/local/local.ts'
import { serveHttpsApi } from '../../../../daemon/api/https/listen.ts'
import { make } from '../../../../proto/codec.ts'
import { CredentialKind, v1 } from '../../../../proto/index.ts'
import { sleep, systemClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { systemRandom } from '../../../../runtime/random.ts'
import { resourcesInUse } from '../../../support/resources.ts'
import { aConfig, aDaemon, freePort, init, noAudit } from '../../node-fixture.ts'
import { ROOT } from './fixture.ts'

interface Shown {
  readonly ca: string
  readonly cert?: string
  readonly key?: string
}

t.test('users authenticate to the Docker API with a client certificate', async t => {
  const port = await freePort()
  const config = { ...(await aConfig(t)), apiListen: `127.0.0.1:${port}` }
  const { node } = aDaemon(t, config)
  const registry = new Registry()
  const people = serveHttpsApi(node, {
    config,
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    registry,
    audit: noAudit,
  })
  t.teardown(() => people.close())
  await node.start()
  await node.init(init())

  const ask = (path: string, shown: Shown): Promise<{ status: number; text: string }> =>
    new Promise((resolve, reject) => {
      const options = { port, path, host: 'localhost', ...shown, agent: false as const }
      request(options, answer => {
        let text = ''
        answer.on('data', chunk => (text += String(chunk)))
        answer.on('end', () => resolve({ status: answer.statusCode ?? 0, text }))
      })
        .on('error', reject)
        .end()
    })

  const key = await createKey()
  const spec = make(v1.CredentialSpec, {
    annotations: { name: 'ann' },
    kind: CredentialKind.CERTIFICATE,
    roles: ['viewer'],
  })
  const csrPem = certificateRequest(key)
  const made = await accessOf(node).createCredential({ spec, csrPem }, ROOT)
  const [cert, ca] = [made.certificatePem ?? '', made.rootPem ?? '']
  const untilMs = Date.now() + 60_000
  for (;;) {
    const isOpen = await ask('/_ping', { ca }).catch(() => undefined)
    if (isOpen || Date.now() > untilMs) break
    await sleep(systemClock, 100)
  }
  t.equal((await ask('/nodes', { ca })).status, 401, 'a client without a certificate is rejected')

  const role = make(v1.CredentialSpec, { annotations: { name: 'ci' }, roles: ['viewer'] })
  const { secret } = await accessOf(node).createCredential({ spec: role, csrPem: '' }, ROOT)
  const outside = {
    clock: systemClock,
    random: systemRandom,
    interrupt: new AbortController().signal,
  }
  const api = await connect(`https://localhost:${port}`, { ...outside, token: secret ?? '' })
  t.match(await api.control.listNodes({}), { nodes: [{ description: { hostname: 'h1' } }] })
  t.match(await api.access.whoAmI({}), { name: 'ci', roles: ['viewer'] })
  await t.rejects(api.control.getJoinTokens({}), { code: 'PermissionDenied' })
  await t.rejects(api.local.leave({ force: true }), { code: 'PermissionDenied' })
  t.equal((await api.docker('GET', '/_ping')).statusCode, 200)
  api.close()
  const other = String(secret).replace(/^(SKNUSR-1-)./, '$1z')
  await t.rejects(connect(`https://localhost:${port}`, { ...outside, token: other }), {
    message: /cannot connect to a manager of the token's cluster/,
  })
  const nodes = await ask('/nodes', { ca, cert, key })
  t.equal(nodes.status, 200, nodes.text)
  t.match(JSON.parse(nodes.text), [{ Description: { Hostname: 'h1' } }])
  const identity = node.membership!.identity
  const asNode = { ca, cert: identity.certificatePem, key: identity.keyPem }
  t.equal(
    (await ask('/nodes', asNode)).status,
    401,
    'a node certificate does not authenticate a user',
  )
  await accessOf(node).removeCredential({ id: made.credential?.id ?? '' }, ROOT)
  t.equal(
    (await ask('/nodes', { ca, cert, key })).status,
    401,
    'revocation takes effect immediately',
  )
  // A CLI that is killed sends no GOAWAY.
  const killed = connectTls({ port, host: 'localhost', ca, ALPNProtocols: ['h2'] })
  killed.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0')
  await once(killed, 'data')
  killed.on('error', () => undefined).end()
  t.teardown(() => killed.destroy())
  const open = async () => (await resourcesInUse(registry))['https_connections'] ?? 0
  for (let tries = 0; tries < 100 && (await open()) > 0; tries++) await sleep(systemClock, 50)
  t.equal(
    await open(),
    0,
    'a connection that the CLI closes, even during its handshake, is released',
  )
})
