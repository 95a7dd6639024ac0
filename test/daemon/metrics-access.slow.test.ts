// Goal: only local programs, trusted networks and clients that send the metrics token over TLS can
// read metrics and discovery, also while the managers are down. Health checks stay open.
// Method: send real requests to the metrics ports of real nodes on loopback addresses.
import t, { type Test } from 'tap'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type IncomingMessage, get as httpGet } from 'node:http'
import { type RequestOptions, get as httpsGet } from 'node:https'
import { type AddressInfo, connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { controlOf } from '../../daemon/api/local/local.ts'
import { accessProblem, parseTrustedClients } from '../../daemon/api/monitoring/access.ts'
import { nodeBackend } from '../../daemon/api/monitoring/node-backend.ts'
import { type HttpBackend, httpServer, listen } from '../../daemon/api/monitoring/server.ts'
import { resolveConfig } from '../../daemon/config.ts'
import type { SkeinNode } from '../../daemon/node/node.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { hashOfSecret } from '../../proto/user-token.ts'
import { equal } from '../../runtime/equal.ts'
import {
  aConfig,
  aDaemon,
  clock,
  filesOf,
  startFirstManager,
  startJoinedNode,
  until,
} from './node-fixture.ts'

const LOCAL: Caller = { nodeId: '', role: 'local', address: 'local' }
const PRIVATE_PATHS = ['/metrics', '/metrics/cluster', '/sd/prometheus']

interface Reply {
  readonly status: number | undefined
  readonly headers: IncomingMessage['headers']
  readonly body: string
}
/** Uses TLS if the options have a `ca`. */
type Get = (path: string, options?: RequestOptions) => Promise<Reply>

/** By default, loopback is not trusted, so that this process stands for a remote client. */
async function serve(
  t: Test,
  node: SkeinNode,
  metricsOpenTo = 'none',
  changed: Partial<HttpBackend> = {},
): Promise<{ get: Get; port: number }> {
  const config = resolveConfig({ metricsOpenTo }, {}, undefined)
  const server = httpServer({ ...nodeBackend(node, { clock, config }), ...changed })
  await listen(server, { host: '127.0.0.1', port: 0 })
  t.teardown(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  const get: Get = async (path, options = {}) => {
    const send = options.ca ? httpsGet : httpGet
    const request = send({ host: '127.0.0.1', port, path, agent: false, ...options })
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    return { status: response.statusCode, headers: response.headers, body: await text(response) }
  }
  return { get, port }
}

const bearer = (token: string): RequestOptions => ({
  headers: { authorization: `Bearer ${token}` },
})

/** Returns the token, and the TLS options for each role, once the nodes have received the token. */
async function issue(manager: SkeinNode, nodes: readonly SkeinNode[], rotate = false) {
  const response = await controlOf(manager).issueMetricsToken({ rotate }, LOCAL)
  const { token, rootPems } = make(v1.IssueMetricsTokenResponse, response)
  const hasToken = (node: SkeinNode): boolean =>
    equal(node.membership?.metricsTokenHash, hashOfSecret(token))
  await until(() => nodes.every(hasToken), 'the token to reach the nodes')
  const to = (servername: string): RequestOptions => ({
    ca: [...rootPems],
    servername,
    ...bearer(token),
  })
  return { token, toManager: to('skein-manager'), toWorker: to('skein-worker') }
}

async function twoNodes(t: Test) {
  const { manager, address } = await startFirstManager(t)
  const { worker: joinToken = '' } = await controlOf(manager).getJoinTokens({}, LOCAL)
  const { node: worker, config } = await startJoinedNode(t, address, joinToken ?? '')
  return { manager, worker, config }
}

async function idleNode(t: Test): Promise<SkeinNode> {
  const { node } = aDaemon(t, await aConfig(t))
  await node.start()
  return node
}

t.test('metrics and discovery need the token over TLS, and health checks do not', async t => {
  const { manager } = await startFirstManager(t)
  const { get, port } = await serve(t, manager)
  const tls = {
    ca: [...(manager.membership?.identity.rootPems ?? [])],
    servername: 'skein-manager',
  }
  for (const token of ['', 'undefined'])
    t.match(await get('/metrics', { ...tls, ...bearer(token) }), { status: 401 }, 'no token exists')
  const { token, toManager } = await issue(manager, [manager])
  t.notMatch(JSON.stringify(await controlOf(manager).getCluster({}, LOCAL)), token)
  for (const path of PRIVATE_PATHS) {
    t.match(await get(path, toManager), { status: 200, body: /skein_|"node":"h1"/ }, path)
    for (const options of [{}, tls])
      t.match(await get(path, options), {
        status: 401,
        headers: { 'www-authenticate': 'Bearer' },
        body: /require https and the metrics token.*skein swarm metrics-token/,
      })
    t.match(await get(path, { method: 'HEAD' }), { status: 401 })
    t.match(await get(path, { ...tls, ...bearer(`${token}x`) }), {
      status: 401,
      body: "not the cluster's current metrics token",
    })
    t.match(await get(path, bearer(token)), { status: 401, body: /without TLS.*--rotate/ })
  }
  for (const path of ['/metrics/', '//metrics', '/healthz/../metrics', '/metrics?/healthz'])
    t.not((await get(path)).status, 200, path)
  const broken = connect(port, '127.0.0.1')
    .end(Buffer.of(22, 3, 1, 0, 50, 1))
    .resume()
  await once(broken, 'close')
  for (const path of ['/healthz', '/readyz'])
    for (const options of [{}, tls])
      t.match(await get(path, options), {
        status: 200,
        headers: { date: /GMT$/ },
        body: /^{"status":"ok"}$/,
      })
})

t.test('a worker follows rotations, and verifies the token without managers', async t => {
  const { manager, worker, config } = await twoNodes(t)
  const { get } = await serve(t, worker)
  const first = await issue(manager, [worker])
  t.match(await get('/metrics', first.toWorker), { status: 200 })
  await t.rejects(get('/metrics', first.toManager), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' })
  const { token, toWorker } = await issue(manager, [worker], true)
  t.match(await get('/metrics', first.toWorker), { status: 401 }, 'the old token is revoked')
  const stored = (): Buffer[] =>
    filesOf(join(config.dataDir, 'identity'))
      .filter(file => !file.endsWith('.tmp'))
      .map(file => readFileSync(join(config.dataDir, 'identity', file)))
  await until(() => stored().some(data => data.equals(hashOfSecret(token))), 'the saved hash')
  await manager.stop()
  await worker.stop()
  t.notOk(Buffer.concat(stored()).includes(token), 'the worker does not store the token')
  const { node: restarted } = aDaemon(t, config)
  await restarted.start()
  const alone = await serve(t, restarted)
  t.match(await alone.get('/metrics', toWorker), { status: 200, body: /^skein_agent_connected 0/m })
  t.match(await alone.get('/metrics', first.toWorker), { status: 401 })
  await restarted.leave(true)
  t.strictSame(stored(), [])
  await t.rejects(alone.get('/metrics', toWorker), { code: 'ECONNRESET' })
})

t.test('after a root CA rotation, both the old and the new credentials work', async t => {
  const { manager, worker } = await twoNodes(t)
  const { get } = await serve(t, worker)
  const before = await issue(manager, [worker])
  t.match(await get('/metrics', before.toWorker), { status: 200 })
  const [oldRoot] = worker.membership?.identity.rootPems ?? []
  await controlOf(manager).updateCluster(make(v1.UpdateClusterRequest, { rotateRoot: true }), LOCAL)
  await until(() => worker.membership?.identity.rootPems[0] !== oldRoot, 'the end of the rotation')
  const after = await issue(manager, [worker])
  t.equal(after.token, before.token)
  t.notSame(after.toWorker.ca, before.toWorker.ca)
  for (const { toWorker } of [before, after])
    t.match(await get('/metrics', toWorker), { status: 200 })
})

t.test('a host that is not in a cluster serves only its own programs', async t => {
  const { get } = await serve(t, await idleNode(t), 'loopback')
  for (const host of ['127.0.0.1:9477', 'localhost', '[::1]:9477'])
    t.match(await get('/metrics', { headers: { host } }), { status: 200 }, host)
  const relayed = [
    { host: 'rebound.example' },
    { host: '127.0.0.1.example:9477' },
    { forwarded: 'for=192.0.2.1' },
    { via: '1.1 proxy' },
    { 'x-forwarded-for': '127.0.0.1' },
    { 'x-real-ip': '192.0.2.1' },
  ]
  for (const headers of relayed)
    t.match(await get('/metrics', { headers }), { status: 401, body: 'not in a cluster' })
})

t.test('a connection is local only if both of its addresses are loopback', async t => {
  const isAllowed = (remoteAddress: string, localAddress: string): boolean => {
    const request = { socket: { remoteAddress, localAddress }, headers: {} } as IncomingMessage
    return accessProblem(request, parseTrustedClients('loopback'), undefined) === undefined
  }
  t.ok(isAllowed('::1', '::1'))
  t.ok(isAllowed('::ffff:127.0.0.1', '::ffff:127.0.0.1'))
  t.notOk(isAllowed('172.17.0.2', '127.0.0.1'), 'DNAT to loopback')
  t.notOk(isAllowed('127.0.0.1', '10.0.0.1'), 'SNAT to loopback')
  t.notOk(isAllowed('10.0.0.1', '10.0.0.1'), "the host's own address")
})

t.test('--metrics-open-to opens metrics to the listed networks only', async t => {
  const { get } = await serve(t, await idleNode(t), '127.0.5.0/24, fd00::/8')
  t.match(await get('/metrics', { localAddress: '127.0.5.9' }), { status: 200 })
  t.match(await get('/metrics', { localAddress: '127.0.6.9' }), { status: 401 })
  t.equal(resolveConfig({}, {}, undefined).metricsOpenTo, 'loopback')
  for (const metricsOpenTo of ['', 'all', '10.0.0.0/33', 'none,loopback'])
    t.throws(() => resolveConfig({ metricsOpenTo }, {}, undefined), /--metrics-open-to: expected/)
})

t.test('/readyz gives the cause of a failure only to authorized clients', async t => {
  const notReady = (): string => 'node shop-db-1 is a clone'
  const { get } = await serve(t, await idleNode(t), '127.0.5.0/24', { notReady })
  t.match(await get('/readyz', { localAddress: '127.0.5.9' }), { status: 503, body: 'shop-db-1' })
  t.match(await get('/readyz'), {
    status: 503,
    body: /^{"status":"not ready","reason":"no session with a manager"}$/,
  })
})
