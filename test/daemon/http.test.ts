// Goal: the HTTP port serves Prometheus metrics and health probes, and returns helpful errors for
// other requests.
// Method: send real requests over loopback to the real server with real registries.
import t from 'tap'
import type { AddressInfo } from 'node:net'
import { Counter, Registry } from 'prom-client'
import { parseTrustedClients } from '../../daemon/api/monitoring/access.ts'
import { discoverTargets, type TargetGroup } from '../../daemon/api/monitoring/discovery.ts'
import { httpServer, listen, type HttpBackend } from '../../daemon/api/monitoring/server.ts'
import { make } from '../../proto/codec.ts'
import { NodeAvailability, NodeRole, NodeState, v1 } from '../../proto/index.ts'
import { systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'

const NOT_A_MANAGER = 'this node is not a manager; cluster metrics are available only on managers'

function aBackend(changed: Partial<HttpBackend> = {}): HttpBackend {
  return {
    clock: systemClock,
    trusted: parseTrustedClients('loopback'),
    membership: () => undefined,
    registry: () => new Registry(),
    clusterMetrics: () => undefined,
    targets: () => {
      throw new StatusError('Unavailable', NOT_A_MANAGER)
    },
    notReady: () => undefined,
    ...changed,
  }
}

interface Answer {
  readonly code: number
  readonly type: string
  readonly body: string
}

async function ask(backend: HttpBackend, url: string): Promise<Answer> {
  const server = httpServer(backend)
  await listen(server, { host: '127.0.0.1', port: 0 })
  try {
    const { port } = server.address() as AddressInfo
    const answer = await fetch(`http://127.0.0.1:${port}${url}`)
    return {
      code: answer.status,
      type: String(answer.headers.get('content-type')),
      body: await answer.text(),
    }
  } finally {
    server.closeAllConnections()
    server.close()
  }
}

t.test('/metrics serves the current registry in the Prometheus text format', async t => {
  const registry = new Registry()
  const hits = new Counter({
    name: 'skein_test_total',
    help: 'Hits',
    labelNames: ['kind'],
    registers: [registry],
  })
  const backend = aBackend({ registry: () => registry })
  hits.inc({ kind: 'a "quoted" one' })
  const first = await ask(backend, '/metrics')
  t.equal(first.code, 200)
  t.match(first.type, /^text\/plain; version=0\.0\.4/)
  t.match(first.body, '# HELP skein_test_total Hits\n# TYPE skein_test_total counter\n')
  t.match(first.body, 'skein_test_total{kind="a \\"quoted\\" one"} 1\n')
  hits.inc({ kind: 'a "quoted" one' })
  t.match((await ask(backend, '/metrics')).body, '} 2\n')
})

t.test('only managers serve cluster metrics', async t => {
  for (const url of ['/metrics/cluster', '/sd/prometheus']) {
    const refused = await ask(aBackend(), url)
    t.equal(refused.code, 503)
    t.same(JSON.parse(refused.body), { message: NOT_A_MANAGER })
  }
  const targets: readonly TargetGroup[] = [{ targets: ['10.0.0.1:9477'], labels: { node: 'h1' } }]
  const text = 'skein_cluster_state_index 7\nskein_é 8\n'
  const parts = [text.slice(0, 20), text.slice(20)].map(part => Buffer.from(part))
  const manager = aBackend({ clusterMetrics: async () => parts, targets: () => targets })
  const cluster = await ask(manager, '/metrics/cluster')
  t.equal(cluster.code, 200)
  t.match(cluster.type, /^text\/plain; version=0\.0\.4/)
  t.equal(cluster.body, text)
  const discovery = await ask(manager, '/sd/prometheus')
  t.equal(discovery.code, 200)
  t.match(discovery.type, /^application\/json/)
  t.same(JSON.parse(discovery.body), targets)
})

t.test('/healthz always succeeds, and /readyz reports why the node is not ready', async t => {
  const reason = 'no session with a manager'
  const cut = aBackend({ notReady: () => reason })
  t.match(await ask(cut, '/healthz'), { code: 200, body: '{"status":"ok"}' })
  const refused = await ask(cut, '/readyz')
  t.equal(refused.code, 503)
  t.same(JSON.parse(refused.body), { status: 'not ready', reason })
  t.match(await ask(aBackend(), '/readyz'), { code: 200, body: '{"status":"ok"}' })
})

t.test(
  'an unknown path lists the available paths, and an unexpected error returns 500',
  async t => {
    const missing = await ask(aBackend(), '/metrcs?x=1')
    t.equal(missing.code, 404)
    t.same(JSON.parse(missing.body), {
      message:
        '/metrcs not found; available paths: /metrics, /metrics/cluster, /sd/prometheus, /healthz, /readyz',
    })
    const broken = aBackend({
      registry: () => {
        throw new Error('two metrics of one name')
      },
    })
    const fault = await ask(broken, '/metrics')
    t.equal(fault.code, 500)
    t.match(fault.body, 'two metrics of one name')
  },
)

t.test('every node that has reported its address is a target, even when it is down', async t => {
  const node = (id: string, rest: object): ReturnType<typeof make<typeof v1.Node>> =>
    make(v1.Node, { id, spec: {}, description: {}, ...rest })
  const groups = discoverTargets(
    [
      node('n1', {
        role: NodeRole.MANAGER,
        status: { state: NodeState.NODE_READY },
        spec: {
          availability: NodeAvailability.DRAIN,
          annotations: { labels: { 'disk.type': 'ssd', zone: 'a' } },
        },
        description: { hostname: 'h1', metricsAddress: '10.0.0.1:9477' },
      }),
      node('n2', {
        role: NodeRole.WORKER,
        status: { state: NodeState.DOWN },
        description: { metricsAddress: '10.0.0.2:9477' },
      }),
      node('n3', { role: NodeRole.WORKER, description: { hostname: 'never connected' } }),
    ],
    'prod',
  )
  t.same(groups, [
    {
      targets: ['10.0.0.1:9477'],
      labels: {
        cluster: 'prod',
        node: 'h1',
        node_id: 'n1',
        role: 'manager',
        __meta_skein_status: 'ready',
        __meta_skein_availability: 'drain',
        __meta_skein_node_label_disk_type: 'ssd',
        __meta_skein_node_label_zone: 'a',
      },
    },
    {
      targets: ['10.0.0.2:9477'],
      labels: {
        cluster: 'prod',
        node: 'n2',
        node_id: 'n2',
        role: 'agent',
        __meta_skein_status: 'down',
        __meta_skein_availability: 'active',
      },
    },
  ])
  t.same(discoverTargets([], 'prod'), [])
})

t.test('compresses metrics only for clients that accept gzip', async t => {
  const part = 'skein_test 1\n'.repeat(1_000)
  const clusterMetrics = async (): Promise<Buffer[]> => [Buffer.from(part), Buffer.from(part)]
  const server = httpServer(aBackend({ clusterMetrics }))
  await listen(server, { host: '127.0.0.1', port: 0 })
  t.teardown(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics/cluster`
  const accepting = ['gzip', 'br, GZIP ; q=0.5', '*']
  for (const header of [...accepting, '', 'identity', 'br', 'gzip;q=0', '*, gzip;q=0.0']) {
    const response = await fetch(url, { headers: { 'Accept-Encoding': header } })
    t.equal(
      Number(response.headers.get('content-length')) < 500,
      accepting.includes(header),
      header,
    )
    t.equal(response.headers.get('vary'), 'Accept-Encoding')
    t.equal(await response.text(), part + part)
  }
})
