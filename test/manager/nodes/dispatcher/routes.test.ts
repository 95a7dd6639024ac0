// Goal: each node has the route table that the store calls for, and is sent only what it lacks.
// Method: run a dispatcher with agents that encode and decode its messages, and apply them with the
// real agent's code.
import t, { type Test } from 'tap'
import { RoutePieces } from '../../../../agent/proxy/pieces.ts'
import { applyRoutes } from '../../../../agent/proxy/table.ts'
import { clusterProbe } from '../../../../manager/routes/cluster-probe.ts'
import type { Dispatcher } from '../../../../manager/nodes/dispatcher/dispatcher.ts'
import { type InitOf, codec, make } from '../../../../proto/codec.ts'
import {
  type AgentMessage,
  type ManagerMessage,
  NodeAvailability,
  type ProxyUpdate,
  RouteTls,
  type SiteCertificate,
  v1,
} from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { encodedParts } from '../../../../proto/parts.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { NO_ROUTES } from '../../../../services/routes/table.ts'
import { aDescription } from '../../fake-agent.ts'
import { aNode, aService, World } from '../../world.ts'

const MESSAGES = codec(v1.ManagerMessage)
const encode = (message: object): Buffer => Buffer.from(MESSAGES.encode(message as ManagerMessage))

class RouteAgent {
  table = NO_ROUTES
  readonly updates: ProxyUpdate[] = []
  /** The encoded size of each message in the current session. */
  sizes: number[] = []

  connect(dispatcher: Dispatcher, nodeId: string, takesRoutes = true): this {
    const [ours, theirs] = duplexPair<ManagerMessage, AgentMessage>()
    const pieces = new RoutePieces()
    this.sizes = []
    ours.onMessage(sent => {
      const bytes = encodedParts(sent, encode) ?? encode(sent)
      this.sizes.push(bytes.length)
      const received = MESSAGES.decode(bytes)
      if (received.message === 'routePiece') pieces.add(received.routePiece)
      if (received.message !== 'assignments') return
      const assignments = pieces.completing(received.assignments)
      if (assignments.proxy) this.updates.push(assignments.proxy)
      this.table = applyRoutes(this.table, assignments)
    })
    dispatcher.session({ nodeId, address: '10.1.1.1:99' }, theirs)
    const knownRoutes = this.updates.at(-1)?.digest ?? ''
    const hello = {
      description: aDescription(nodeId),
      protocol: 1,
      takesPatches: true,
      takesRoutes,
      knownRoutes,
    }
    ours.send(make(v1.AgentMessage, { hello }))
    return this
  }
}

/** Runs only the dispatcher, so that no other loop changes what the test stores. */
async function cluster(t: Test) {
  const w = new World()
  await w.store.update(tx => {
    tx.create('cluster', make(v1.Cluster, { id: 'c', spec: {}, logFormat: LOG_FORMAT }))
    for (const id of ['n1', 'n2']) tx.create('node', aNode(id))
  })
  const dispatcher = w.dispatcher
  dispatcher.start()
  t.teardown(() => dispatcher.stop())
  const n1 = new RouteAgent().connect(dispatcher, 'n1')
  const n2 = new RouteAgent().connect(dispatcher, 'n2')
  const change = async (write: Parameters<typeof w.store.update<void>>[0]): Promise<void> => {
    await w.store.update(write)
    await w.run(50)
  }
  const configure = (proxy: InitOf<typeof v1.ProxySettings>, rest = {}): Promise<void> =>
    change(tx =>
      tx.update('cluster', { ...tx.cluster(), spec: make(v1.ClusterSpec, { proxy }), ...rest }),
    )
  await w.run(50)
  return { w, dispatcher, n1, n2, change, configure }
}

const site = (name: string, route: InitOf<typeof v1.WebRoute> = {}) =>
  aService(name, { routes: [{ host: `${name}.test`, path: '/', ...route }] })

const aCertificate = (id: string, init: Partial<SiteCertificate> = {}): SiteCertificate => ({
  ...make(v1.SiteCertificate, { id, chainPem: 'CHAIN\n', keyPem: 'KEY\n', fingerprint: id }),
  ...init,
})

t.test('nodes serve from the first route to the last, and get only the changes', async t => {
  const { n1, change } = await cluster(t)
  await change(tx => tx.create('service', aService('plain')))
  t.same(n1.updates, [])
  await change(tx => tx.create('service', site('shop')))
  t.match(n1.table.frame, { serves: true, httpPort: 80, httpsPort: 443, idleTimeoutMs: 600_000 })
  await change(tx => tx.create('service', site('blog')))
  t.match(n1.updates.at(-1), { frame: null, routes: { length: 1, 0: { ownerName: 'blog' } } })
  await change(tx => tx.delete('service', 'service-plain'))
  t.equal(n1.updates.length, 2)
  await change(tx => tx.delete('service', 'service-shop'))
  t.same([...n1.table.routes.keys()], ['blog.test'])
  await change(tx => tx.delete('service', 'service-blog'))
  t.same(n1.table, NO_ROUTES)
})

t.test('only the issued certificates of HTTPS routes are sent', async t => {
  const { n1, change } = await cluster(t)
  await change(tx => {
    for (const name of ['shop', 'pending']) tx.create('service', site(name))
    tx.create('service', site('plain', { tls: RouteTls.TLS_OFF }))
  })
  await change(tx => {
    for (const name of ['shop', 'plain', 'console'])
      tx.create('certificate', aCertificate(`${name}.test`))
    tx.create('certificate', aCertificate('pending.test', { chainPem: '' }))
  })
  t.same(
    [...n1.table.certificates.values()],
    [{ name: 'shop.test', pem: 'CHAIN\nKEY\n', fingerprint: 'shop.test' }],
  )
})

t.test("nodes serve without routes to validate the console's name", async t => {
  const { n1, change, configure } = await cluster(t)
  await configure({ consoleHost: 'console.example.com' })
  t.equal(n1.table.frame.serves, false, 'the cluster issues the certificate itself')
  await configure({ consoleHost: 'console.example.com', acme: { directoryUrl: 'https://ca.test' } })
  t.equal(n1.table.frame.serves, true)
  const httpChallenge = { token: 'token', keyAuthorization: 'token.key' }
  const order = make(v1.AcmeOrder, { httpChallenge })
  await change(tx => tx.create('certificate', aCertificate('console.example.com', { order })))
  t.same(n1.table.frame.challenges, [clusterProbe('c'), httpChallenge])
  t.equal(n1.table.certificates.size, 0)
})

t.test("a node's table follows its labels, its availability and the floating address", async t => {
  const { n1, n2, change, configure } = await cluster(t)
  const respec = (id: string, spec: InitOf<typeof v1.NodeSpec>): Promise<void> =>
    change(tx => tx.update('node', { ...tx.resolve('node', id), spec: make(v1.NodeSpec, spec) }))
  await change(tx => {
    tx.create('service', site('shop'))
    tx.create('certificate', aCertificate('shop.test'))
  })
  await configure({}, { floating: { address: '192.0.2.9', nodeId: 'n2', epoch: 1 } })
  await respec('n1', { availability: NodeAvailability.DRAIN })
  const floatingAddress = '192.0.2.9'
  t.match(n1.table.frame, { draining: true, floatingAddress, holdsFloatingAddress: false })
  t.match(n2.table.frame, { draining: false, floatingAddress, holdsFloatingAddress: true })
  await configure({ constraints: ['node.labels.edge==yes'] })
  t.same([n1.table, n2.table], [NO_ROUTES, NO_ROUTES])
  await respec('n2', { annotations: { labels: { edge: 'yes' } } })
  t.same([n1.table.certificates.size, n2.table.certificates.size], [0, 1])
})

t.test('an agent without a proxy is sent no routes or keys', async t => {
  const { w, dispatcher, change } = await cluster(t)
  await change(tx => tx.create('service', site('shop')))
  const old = new RouteAgent().connect(dispatcher, 'n2', false)
  await w.run(50)
  await change(tx => tx.create('service', site('blog')))
  t.same(old.updates, [])
})

t.test('a large table is sent in pieces, and not again by the next leader', async t => {
  const { w, dispatcher, n1, n2, change } = await cluster(t)
  const names = Array.from({ length: 1_000 }, (_, at) => `site${at}`)
  const chainPem = 'x'.repeat(4_000)
  await w.store.batch(names, (tx, name) => {
    tx.create('service', site(name))
    tx.create('certificate', aCertificate(`${name}.test`, { chainPem }))
  })
  await w.run(50)
  const fresh = new RouteAgent().connect(dispatcher, 'n2')
  await w.run(50)
  t.same([fresh.table.routes.size, fresh.table.certificates.size], [1_000, 1_000])
  t.ok(Math.max(...fresh.sizes) < 2 ** 20, 'no message is larger than 1 MiB')

  await dispatcher.stop()
  dispatcher.start()
  const kept = n1.table
  n1.connect(dispatcher, 'n1')
  await w.run(50)
  t.equal(n1.table, kept)
  t.ok(n1.sizes.length > 0 && n1.sizes.reduce((a, b) => a + b) < 2_000, 'only the frame is sent')

  await change(tx => tx.delete('service', 'service-site7'))
  t.ok((n1.sizes.at(-1) ?? Infinity) < 300, 'a change is small')
  n2.connect(dispatcher, 'n2')
  await w.run(50)
  t.same([n2.table.routes.size, n2.table.certificates.size], [999, 999], 'n2 missed a change')
})
