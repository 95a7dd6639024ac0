// Goal: old tasks keep their traffic until new ones are ready, and get it again after a fallback.
// Method: run the leader's loops with in-memory agents, and resolve routes and ports as nodes do.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { EndpointMode, PublishMode, UpdateOrder, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { aSite, spec } from './site.ts'
import { serversOf } from '../../../../agent/proxy/haproxy/plan/servers.ts'

const BESIDE = { update: { order: UpdateOrder.START_FIRST, parallelism: 1 } }
const route = (host: string, port: number, more = {}) => ({ host, port, ...more })
const port = (published: number, target: number, mode = PublishMode.INGRESS) => ({
  endpoint: { ports: [{ published, target, mode }] },
})

t.test('routes and ports switch when the new task is ready', async t => {
  const { deploy, served } = await aSite(t)
  const routes = [route('a.test', 80), route('b.test', 81), route('old.test', 80)]
  await deploy(spec('web', 'v1', { routes, ...port(0, 80) }))
  const old = { 'a.test': 'v1:80', 'b.test': 'v1:81', 'old.test': 'v1:80', 30000: 'v1:80' }
  const next = { routes: [route('a.test', 90), route('b.test', 91)], ...port(9090, 90) }
  await deploy(spec('web', 'slow', { ...next, ...BESIDE }))
  t.has(served(), old, 'while the new task starts')
  await deploy(spec('web', 'bad', { ...next, update: { order: UpdateOrder.STOP_FIRST } }))
  t.has(served(), old, 'after the fallback')
  await deploy(spec('web', 'v2', next))
  t.same(served(), { 'a.test': 'v2:90', 'b.test': 'v2:91', 9090: 'v2:90' })
})

t.test('a fallback keeps new access rules, and route-only changes apply', async t => {
  const { deploy, entries } = await aSite(t)
  const rules = () => Object.fromEntries(entries().map(it => [it.id, it.route?.allow.join()]))
  const [admin, other] = [route('a.test', 80, { path: '/admin' }), route('b.test', 80)]
  await deploy(spec('web', 'v1', { routes: [route('a.test', 80), admin, other] }))
  const closed = route('a.test', 80, { allow: ['10.0.0.0/8'] })
  const restricted = { 'a.test': '10.0.0.0/8', 'a.test/admin': '10.0.0.0/8' }
  await deploy(spec('web', 'bad', { routes: [closed, other] }))
  t.same(rules(), { ...restricted, 'b.test': '' })
  await deploy(spec('web', 'bad', { routes: [closed, route('c.test', 80)] }))
  t.same(rules(), { ...restricted, 'c.test': '' })
})

t.test('a fallback yields its route and port to another service', async t => {
  const { deploy, served, service, images } = await aSite(t)
  const site = { routes: [route('a.test', 80)], ...port(8080, 80) }
  await deploy(spec('api', 'api1'))
  await deploy(spec('api', 'api1'), spec('web', 'v1', site))
  await deploy(spec('api', 'api1'), spec('web', 'bad'))
  t.same(served(), { 'a.test': 'v1:80', 8080: 'v1:80' })
  await deploy(spec('api', 'api1', site), spec('web', 'bad'))
  t.same(served(), { 'a.test': 'api1:80', 8080: 'api1:80' })
  t.same(
    [service('web').blockedBy, images('web'), service('web').watch?.workingPorts],
    ['', ['v1'], []],
  )
})

t.test('an update that only removes a port closes it immediately', async t => {
  const { deploy, served, agent } = await aSite(t)
  await deploy(spec('web', 'v1', port(8080, 80)))
  agent.hangs = true
  await deploy(spec('web', 'v1'))
  t.same(served(), {})
})

t.test('a fallback publishes its port in host mode again', async t => {
  const { deploy, served, service, w } = await aSite(t)
  const routes = [route('a.test', 80)]
  await deploy(spec('web', 'v1', { routes, ...port(8080, 80, PublishMode.HOST) }))
  await deploy(spec('web', 'bad', { routes, ...port(8080, 80) }))
  t.has(w.running(service('web').id), [port(8080, 80, PublishMode.HOST)])
  t.same(served(), { 'a.test': 'v1:80' })
})

t.test('the virtual IP stays until the update has completed', async t => {
  const { deploy, service, control } = await aSite(t)
  const network = { spec: { annotations: { name: 'net' }, driver: 'overlay' } }
  await control.createNetwork(make(v1.CreateNetworkRequest, network), caller)
  const task = { networks: [{ target: 'net' }] }
  const addresses = () => service('web').endpoint?.virtualIps
  await deploy(spec('web', 'v1', { task }))
  const [address] = addresses() ?? []
  await deploy(spec('web', 'slow', BESIDE))
  t.same(addresses(), [address])
  await deploy(spec('web', 'v2', { task, endpoint: { mode: EndpointMode.DNSRR } }))
  t.same(addresses(), [])
})

t.test('each task is reached with the protocol of its own revision', async t => {
  const { deploy, run, entries, members, agent, control } = await aSite(t)
  const web = (image: string, h2c: boolean) =>
    spec('web', image, {
      replicated: { replicas: 3 },
      update: { parallelism: 1, delayMs: 20_000 },
      rollback: { parallelism: 1, delayMs: 20_000 },
      routes: [{ host: 'a.test', port: 80, h2c }],
    })
  const protocols = () =>
    entries()
      .flatMap(({ route, otherProtocol }) =>
        route ? [...serversOf(route, members().endpoints, otherProtocol).values()] : [],
      )
      .filter(({ isReady }) => isReady)
      .map(
        ({ taskId, options }) =>
          `${agent.tasks.get(taskId)?.spec?.container?.image} ${options.includes('proto h2') ? 'h2' : 'h1'}`,
      )
      .sort()
  await deploy(web('v1', false))
  await deploy(web('v2', true))
  t.same(protocols(), ['v1 h1', 'v1 h1', 'v2 h2'])
  await run(20_000)
  t.same(protocols(), ['v1 h1', 'v2 h2', 'v2 h2'])
  const id = entries()[0]?.ownerId ?? ''
  await control.updateService(make(v1.UpdateServiceRequest, { id, rollback: true }), caller)
  await run(10_000)
  t.same(protocols(), ['v1 h1', 'v1 h1', 'v2 h2'], 'also in a rollback')
})

t.test('replicas keep their host port until the mesh can serve it', async t => {
  const { deploy, service, w } = await aSite(t)
  const replicas = { global: {}, update: { order: UpdateOrder.STOP_FIRST } }
  const old = () =>
    w.running(service('web').id).filter(it => it.endpoint?.ports[0]?.mode === PublishMode.HOST)
  await deploy(spec('web', 'v1', { ...replicas, ...port(8080, 80, PublishMode.HOST) }))
  const { length } = old()
  await deploy(spec('web', 'slow', { ...replicas, ...port(8080, 80) }))
  t.same([length, old().length], [1, 1])
  await deploy(spec('web', 'v2', { ...replicas, ...port(8080, 80) }))
  t.equal(old().length, 0)
})
