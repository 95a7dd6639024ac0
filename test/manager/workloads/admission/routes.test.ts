// Goal: a host and path has one owner, and routes that cannot work together are rejected, whichever
// way they reach the cluster.
// Method: run the CLI against the control API with an in-memory store and no control loops.
import t from 'tap'
import { buildRouteTable } from '../../../../manager/routes/table.ts'
import { caller } from '../../api/fixture.ts'
import { routed, routedCluster } from './routed-cluster.ts'

t.test('a host and path has one owner, including after a rollback', async t => {
  const { create, update, errorOf, routesOf } = await routedCluster(t)
  t.equal(await create('a', '--route x.example'), '')
  t.match(await create('b', '--route X.example/'), /route x.example is already in use by service a/)
  t.equal(await create('b', '--route x.example/api'), '')
  t.match(await update('b', '--route-add x.example'), /in use by service a/)
  t.equal(await update('a', '--route-rm x.example'), '')
  t.equal(await update('b', '--route-add x.example'), '')
  t.match(await errorOf('service rollback -d a'), /in use by service b/)
  t.match(await errorOf('service rollback -d --to 1 a'), /in use by service b/)
  t.equal(await errorOf('service rollback -d b'), '')
  t.equal(await errorOf('service rollback -d a'), '')
  t.same([routesOf('a'), routesOf('b')], [['x.example'], ['x.example/api']])
  const results = await Promise.all(['c', 'd'].map(name => create(name, '--route y.example')))
  t.equal(results.filter(error => error === '').length, 1, 'one of two concurrent requests wins')
})

t.test('a route stays in use while a rollout holds back its removal', async t => {
  const { create, update } = await routedCluster(t)
  await create('a', '--route x.example')
  t.equal(await update('a', '--route-rm x.example --canary 1'), '')
  t.match(await create('b', '--route x.example'), /service a until the rollout/)
})

t.test('one deploy can swap routes, and a stack rollback swaps them back', async t => {
  const { deploy, errorOf, routesOf, skein } = await routedCluster(t)
  t.equal(await deploy({ a: routed('x.example'), b: routed('y.example') }), '')
  t.equal(await deploy({ a: routed('y.example'), b: routed('x.example') }), '')
  t.match(
    (await skein('stack', 'diff', 'shop')).stdout,
    /shop_a: routes\[x.example\]: - \{"host":"x.example","path":"\/","match":"segments","tls":"auto"\}/,
  )
  t.match(await deploy({ a: routed('y.example'), b: routed('y.example') }), /already in use/)
  t.equal(await errorOf('stack rollback -d --to 1 shop'), '')
  t.same([routesOf('shop_a'), routesOf('shop_b')], [['x.example'], ['y.example']])
})

t.test('a deploy accepts a thousand routes on many services', async t => {
  const { deploy, create } = await routedCluster(t)
  const paths = ['/a', '/b', '/c', '/d', '/e']
  const services = Array.from({ length: 200 }, (_, i) => [
    `s${i}`,
    routed(...paths.map(path => `s${i}.example${path}`)),
  ])
  t.equal(await deploy(Object.fromEntries(services)), '')
  t.match(await create('late', '--route s199.example/e'), /in use by service shop_s199/)
})

t.test('routes follow the labels of a service', async t => {
  const { create, update, routesOf, skein } = await routedCluster(t)
  t.equal(await create('a', '--route own.example --label skein.route=x.example'), '')
  t.equal(await update('a', '--label-add skein.route=y.example'), '')
  t.same(routesOf('a'), ['own.example', 'y.example'])
  t.match(
    (await skein('service', 'inspect', '--pretty', 'a')).stdout,
    /y.example:\s+the exposed port, from labels/,
  )
  t.match(await update('a', '--route-rm y.example'), /--label-rm skein.route/)
  t.match(await create('b', '--container-label skein.route=y.example'), /in use by service a/)
  t.equal(await update('a', '--label-rm skein.route'), '')
  t.same(routesOf('a'), ['own.example'])
})

t.test('containers', async t => {
  const { run, create, store, markRunning } = await routedCluster(t)
  const Labels = { 'skein.route': 'x.example', 'com.docker.compose.project': 'shop' }
  const first = await run('web-1', { Labels, HostConfig: { PortBindings: { '3000/tcp': [{}] } } })
  t.has(first?.spec?.routes, [{ host: 'x.example', port: 3000, fromLabels: true }])
  t.same(
    store.view(tx => tx.get('task', first?.taskId ?? '')?.routePorts),
    [3000],
  )
  await t.rejects(
    run('other', { Labels: { 'skein.route': 'x.example' } }),
    /container web-1; remove that container/,
  )
  t.match(await create('a', '--route x.example'), /in use by container web-1/)
  await markRunning('web-1')
  await t.resolves(run('0123_web-1', { Labels }), 'Compose can create the replacement first')
  const oneOff = await run('web-run', {
    Labels: { ...Labels, 'com.docker.compose.oneoff': 'True' },
  })
  t.same(oneOff?.spec?.routes, [])
  await t.rejects(run('host', { Labels, HostConfig: { NetworkMode: 'host' } }), /network mode host/)
})

t.test('redirect loops', async t => {
  const { create } = await routedCluster(t)
  t.equal(await create('a', '--route b.example/x,redirect=a.example'), '')
  t.match(
    await create('b', '--route a.example,redirect=b.example'),
    /redirect loop: b.example\/x → a.example → b.example\/x/,
  )
  t.equal(await create('b', '--route a.example,redirect=b.example --route a.example/x'), '')
  t.match(await create('c', '--route *.c.example,redirect=www.c.example'), /redirect loop/)
  t.equal(await create('c', '--route *.c.example,redirect=www.c.example --route www.c.example'), '')
})

t.test("the proxy's ports are either routed or published", async t => {
  const { create, deploy, run, control, errorOf, markRunning } = await routedCluster(t)
  const publishing = { HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '443' }] } } }
  await run('stopped', publishing)
  t.equal(await deploy({ web: { ports: ['80:80'] } }), '')
  t.match(
    await create('a', '--route x.example'),
    /port 80, which service shop_web publishes; replace/,
  )
  t.equal(await deploy({ web: routed('shop.example') }), '', 'one deploy replaces the port')
  t.match(await create('a', '-p 443:443'), /port 443 cannot be published.*service shop_web has one/)
  t.equal(await create('quic', '-p 443:443/udp'), '')
  await t.rejects(run('new', publishing), /port 443 cannot be published/)
  const start = () => control.takePorts({ id: 'stopped', release: false }, caller)
  await t.rejects(start(), { code: 'AlreadyExists', message: /port 443 cannot be published/ })
  t.equal(await errorOf('service rm -d shop_web'), '')
  await start()
  await markRunning('stopped')
  t.match(await create('a', '--route x.example'), /port 443, which container stopped publishes/)
})

t.test('a forward auth service needs a route', async t => {
  const { deploy, create } = await routedCluster(t)
  const web = routed({ host: 'x.example', forward_auth: 'auth' })
  t.match(await create('a', '--route x.example,forward_auth=auth'), /service auth does not exist/)
  t.match(await deploy({ web, auth: {} }), /cannot reach forward auth service shop_auth/)
  t.equal(await deploy({ web, auth: routed('auth.example') }), '')
})

t.test('stores backend TLS from labels, and PROXY protocol sources', async t => {
  const { create, errorOf, store } = await routedCluster(t)
  const stored = () => store.view(tx => tx.resolve('service', 'a').spec?.routes[0])
  const addSource = 'proxy update --proxy-protocol-add 192.0.2.1'
  t.equal(await errorOf('proxy update --read-labels'), '')
  t.equal(await create('a', '-e VIRTUAL_HOST=x.example -e VIRTUAL_PROTO=https'), '')
  t.has(stored(), { backendTls: true, closed: '' })
  t.equal(await errorOf(addSource), '')
  t.strictSame(
    store.view(tx => buildRouteTable(tx).frame.proxyProtocolSources),
    ['192.0.2.1/32'],
  )
})

t.test('a plan shows the route that a misspelled key removes', async t => {
  const { deploy, files, skein } = await routedCluster(t)
  await deploy({ a: routed('x.example') })
  files.set('/f.yml', String(files.get('/f.yml')).replace('x-skein', 'x-skien'))
  const { stdout, stderr } = await skein('deploy', '--dry-run', '/f.yml')
  t.match(stdout, 'stops serving x.example (route removed)')
  t.match(stderr, 'did you mean "x-skein"?')
})
