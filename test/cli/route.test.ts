// Goal: `route ls`, `route why` and `why` tell where requests go and why they fail, and reveal
// nothing that the caller may not see.
// Method: run the CLI against the real control API, with a fake resolver and no agents.
import t, { type Test } from 'tap'
import type { InternetClient } from '../../manager/certificates/internet.ts'
import { taskOf } from '../../manager/workloads/containers/reconcile.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import { CertificateIssuer, NodeState, type Task, TaskState, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { routePortsOf } from '../../services/routes/servers.ts'
import { aNode, aSpec, caller } from '../manager/api/fixture.ts'
import { realControl } from './real-control.ts'

const DAY_MS = 86_400_000
const RECORDS: Record<string, readonly string[]> = {
  'shop.example.com': ['192.0.2.1'],
  'nat.example.com': ['198.51.100.7'],
}
const unreachable = (): Promise<never> => Promise.reject(new Error('no route to host'))
const internet: InternetClient = {
  resolveHost: async name => RECORDS[name] ?? [],
  resolveText: unreachable,
  request: unreachable,
  probe: unreachable,
}
const RUNNING = { running: true, addresses: ['192.0.2.1'] }
const MISSING = { problem: 'HAProxy is not installed', next: 'install the haproxy package' }

async function cluster(t: Test) {
  const c = await realControl(t, {}, { internet })
  await c.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const node = (id: string, proxy: InitOf<typeof v1.ProxyCondition>, state?: NodeState) =>
    c.store.update(tx => {
      const known = tx.get('node', id)
      const description = make(v1.NodeDescription, { hostname: id, proxy })
      if (known) tx.update('node', { ...known, description })
      else tx.create('node', { ...aNode(id, state === undefined ? {} : { state }), description })
    })
  /** Stores a service and, unless `exposedPorts` is omitted, a running task. */
  const site = (name: string, route: InitOf<typeof v1.WebRoute>, exposedPorts?: number[]) =>
    c.store.update(tx => {
      const spec = aSpec(name, { routes: [{ path: '/', ...route }] })
      tx.create('service', make(v1.Service, { id: `id-${name}`, spec, owner: name }))
      if (!exposedPorts) return
      const task = make(v1.Task, {
        id: `task-${name}`,
        serviceId: `id-${name}`,
        serviceName: name,
        slot: 1,
        nodeId: 'm1',
        desiredState: TaskState.RUNNING,
        routePorts: routePortsOf(spec.routes),
        status: { state: TaskState.RUNNING, container: { exposedPorts } },
      })
      tx.create('task', task)
    })
  await node('m1', RUNNING)
  return { ...c, node, site }
}

t.test('route ls shows the state of each route', async t => {
  const { skein, site, node, store } = await cluster(t)
  await node('w1', MISSING)
  await site('shop', { host: 'shop.example.com' }, [8080])
  await site('many', { host: 'nat.example.com' }, [80, 9090])
  await site('idle', { host: 'idle.test', port: 81 })
  await site('shut', { host: 'shut.test', port: 82, closed: 'a reason' }, [])
  await site('www', { host: 'www.test', redirectHost: 'shop.example.com' })
  await store.update(tx => {
    const issued = { issuer: CertificateIssuer.ISSUER_CLUSTER, chainPem: 'PEM' }
    const notAfterMs = Date.UTC(2100, 0)
    tx.create(
      'certificate',
      make(v1.SiteCertificate, { id: 'shop.example.com', ...issued, notAfterMs }),
    )
  })
  const { stdout, stderr } = await skein('route', 'ls')
  const rows = stdout
    .trimEnd()
    .split('\n')
    .map(line => line.split(/ {2,}/).join('|'))
  t.match(rows, [
    'ROUTE|TARGET|STATE|READY|NODES|DNS|CERTIFICATE',
    'idle.test|idle:81|no task|0/0|1/2|missing|cluster, pending',
    'nat.example.com|many|no port|0/1|1/2|unknown|cluster, pending',
    'shop.example.com|shop:8080|serving|1/1|1/2|here|cluster, expires in',
    'shut.test|shut:82|closed|1/1|1/2|missing|cluster, pending',
    'www.test|redirect to shop.example.com|serving|1/2|missing|cluster, pending',
  ])
  t.match(stderr, 'skein route why idle.test')
  const json = await skein('route', 'ls', '--no-dns', '-f', 'state=closed', '--format', 'json')
  t.match(JSON.parse(json.stdout), { Route: 'shut.test', DNS: 'not checked', Error: /a reason/ })
  t.match(await skein('route', 'ls', '-f', 'state=fine'), { code: 125 })
})

t.test('route why names each cause and its next step', async t => {
  const { skein, site, node, store } = await cluster(t)
  await node('w1', MISSING)
  await node('w2', MISSING)
  await node('gone', RUNNING, NodeState.DOWN)
  await site('shop', { host: 'shop.example.com' }, [80, 9090])
  const failed = { error: 'the disk is full', nextAttemptMs: Date.now() + 3.5 * DAY_MS }
  await store.update(tx =>
    tx.create('certificate', make(v1.SiteCertificate, { id: 'shop.example.com', ...failed })),
  )
  const { stdout } = await skein('route', 'why', 'https://Shop.example.com/cart')
  t.match(stdout.trimEnd().split('\n'), [
    'https://shop.example.com  no port',
    '  target: service shop, 0 of 1 task ready',
    '  dns: points to this cluster (192.0.2.1)',
    '  certificate: cluster, failing, next attempt in 3 days',
    '  problem: the route has no port, and service shop exposes several ports (80, 9090)',
    "  next: set the route's port",
    '  problem: the last attempt to get a certificate for shop.example.com failed: the disk is full',
    '  problem: browsers do not trust',
    '  next: skein certificate enable',
    'served by m1',
    '  not by gone: it is not connected',
    '    next: skein node inspect --pretty gone',
    '  on m1: its proxy could not be queried',
    '  not by w1, w2: HAProxy is not installed',
    '    next: install the haproxy package',
  ])
  t.match(await skein('route', 'why', 'other.test'), { code: 1, stderr: /no route matches/ })
})

t.test('the state of a target on a node that is down is unknown', async t => {
  const { skein, site, node, store } = await cluster(t)
  await node('gone', RUNNING, NodeState.DOWN)
  await site('shop', { host: 'shop.test' }, [80])
  const change = (id: string, fields: Partial<Task>) =>
    store.update(tx => tx.update('task', { ...tx.resolve('task', id), ...fields }))
  const statusOf = (state: string) =>
    make(v1.TaskStatus, { state: TaskState.RUNNING, container: { state } })
  const why = async (host: string) => (await skein('route', 'why', host)).stdout
  await store.update(tx => {
    const spec = {
      annotations: { name: 'crm' },
      routes: [{ host: 'crm.test', path: '/', port: 80 }],
    }
    const container = make(v1.StandaloneContainer, { id: 'id-crm', taskId: 'task-crm', spec })
    tx.create('container', container)
    tx.create('task', {
      ...taskOf(container, 'task-crm', 1),
      nodeId: 'gone',
      status: statusOf('running'),
    })
  })
  const unknown =
    /test {2}unknown\n.*is unknown because node gone is unreachable.*\n {2}next: skein node inspect --pretty gone/s
  t.match(await why('crm.test'), unknown)
  t.notMatch(await why('crm.test'), /503|docker start/)
  t.match(await skein('route', 'ls', '-q', '-f', 'state=unknown'), { stdout: /^crm.test\n$/ })
  await change('task-crm', { status: statusOf('exited') })
  t.match(await why('crm.test'), /no task\n.*node gone is unreachable.*503/s)
  await change('task-crm', { nodeId: 'm1' })
  t.match(await why('crm.test'), /docker start crm/)

  await change('task-shop', { nodeId: 'gone' })
  t.match(await why('shop.test'), unknown)
  const { leaving } = make(v1.Task, { leaving: { fallback: true } })
  await change('task-shop', { desiredState: TaskState.SHUTDOWN, leaving })
  t.match(await why('shop.test'), unknown, 'an evicted task serves until it is replaced')
  await change('task-shop', { leaving: null })
  t.match(await why('shop.test'), /no task\n.*503/s)
})

t.test('why explains the routes of a service or a host name', async t => {
  const { skein, site } = await cluster(t)
  await site('idle', { host: 'idle.test', port: 81 })
  t.match(
    (await skein('why', 'idle')).stdout,
    /^idle .*running\n[^]*https:\/\/idle.test {2}no task/,
  )
  const { stdout } = await skein('why', 'idle.test', '--format', 'json')
  t.match(JSON.parse(stdout), { Service: null, Routes: [{ Targets: ['idle'], Port: 81 }] })
  t.match(await skein('why', 'other.test'), { code: 1, stderr: /no such service or task/ })
})

t.test('service create prints the URL, and warns if no node can serve it', async t => {
  const { skein, node } = await cluster(t)
  const create = (name: string) =>
    skein(
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--name',
      name,
      '--route',
      `${name}.test:81`,
      'web:1',
    )
  await node('m1', {})
  t.match(await create('a'), { stdout: /^\w+\n$/, stderr: /^https:\/\/a.test -> a:81\n$/ })
  await node('m1', MISSING)
  t.match((await create('b')).stderr, /Warning: no node serves routes: on m1, HAProxy is not inst/)
})

t.test('deploy ends with the URLs', async t => {
  const { skein, files } = await cluster(t)
  const web = { image: 'web:1', 'x-skein': { routes: [{ host: 'shop.test', port: 80 }] } }
  files.set('/stack.yml', JSON.stringify({ name: 'shop', services: { web } }))
  const { stdout } = await skein('deploy', '-d', '/stack.yml')
  t.match(stdout, /unchanged.\nhttps:\/\/shop.test -> shop_web:80\n$/)
})

t.test("a user sees only their stacks' routes, and no credentials", async t => {
  const { site, store, control } = await cluster(t)
  const basicAuth = { users: ['ann:$6$HASH'] }
  await site('shop', { host: 'shop.test', basicAuth, requestHeaders: { 'x-key': 'VALUE' } })
  await site('crm', { host: 'crm.test' })
  await store.update(tx => {
    const annotations = { name: 'shop' }
    tx.create(
      'role',
      make(v1.Role, { id: 'r', spec: { annotations, rights: ['view'], stacks: ['shop'] } }),
    )
    tx.create(
      'credential',
      make(v1.Credential, { id: 'k', spec: { annotations, roles: ['shop'] } }),
    )
  })
  const user = {
    ...caller,
    role: 'person',
    person: { credentialId: 'k', name: 'k', via: 'cli' },
  } as const
  const list = (address: string) =>
    control.listRoutes(make(v1.ListRoutesRequest, { address }), user)
  const all = await list('')
  t.match(all.routes, { length: 1, 0: { features: ['request headers', 'basic auth'] } })
  t.notMatch(JSON.stringify(all), /HASH|VALUE/)
  t.same(await list('crm.test'), { routes: [], nodes: [] })
})

t.test('route why reports a closed port and a doubtful port', async t => {
  const { skein, site, store } = await cluster(t)
  await site('shop', { host: 'shop.test', port: 80 }, [])
  await site('git', { host: 'git.test', port: 22 }, [22, 3000])
  await store.update(tx => {
    const status = make(v1.TaskStatus, {
      state: TaskState.RUNNING,
      container: { listeners: { ports: [8080] } },
    })
    tx.update('task', { ...tx.get('task', 'task-shop')!, status })
  })
  const { stdout } = await skein('route', 'why', 'shop.test')
  t.match(stdout, 'not listening')
  t.match(stdout, 'nothing listens on port 80; the container listens on port 8080')
  t.match((await skein('route', 'why', 'git.test')).stdout, /port 22 .* also has port 3000/)
})

t.test('route why reports an auth service that cannot be asked', async t => {
  const { skein, site } = await cluster(t)
  await site('sso', { host: 'sso.test', port: 3000 }, [])
  await site('exposing', { host: 'exposing.test' }, [3000])
  await site('idle', { host: 'idle.test', port: 3000 })
  const why = async (name: string, service: string, port: number): Promise<string> => {
    await site(name, { host: `${name}.test`, port: 80, forwardAuth: { service, port } }, [])
    return (await skein('route', 'why', `${name}.test`)).stdout
  }
  t.match(await why('a', 'sso', 0), /sso exposes none or several.*forward_auth=sso:PORT/s)
  t.match(await why('b', 'idle', 3000), /service idle has no tasks.*skein why idle/s)
  t.notMatch(await why('c', 'sso', 3000), '503')
  t.notMatch(await why('d', 'exposing', 0), '503')
  t.match(
    (await skein('route', 'ls')).stdout,
    /a:80 +no port.*b:80 +no task.*c:80 +serving.*d:80 +serving/s,
  )
})
