// Goal: versions, errors, filters and flags work as Docker clients expect.
// Method: send requests to the real socket, backed by a control API with an in-memory store.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { NodeRole, v1 } from '../../../../proto/index.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { dockerApi, manager } from './fixture.ts'

t.test('versions are negotiated', async t => {
  const { ask } = await dockerApi(t)
  const ping = await ask('HEAD', '/_ping')
  t.equal(ping.status, 200)
  t.match(ping.headers, {
    'api-version': '1.51',
    ostype: 'linux',
    'docker-experimental': 'false',
    swarm: 'active/manager',
  })
  t.equal((await ask('GET', '/_ping')).text, 'OK')
  t.equal(
    (await ask('GET', '/nodes')).status,
    200,
    'a path without a version uses the latest version',
  )
  t.equal((await ask('GET', '/v1.24/nodes')).status, 200)
  const tooNew = await ask('GET', '/v1.99/nodes')
  t.equal(tooNew.status, 400)
  t.match(tooNew.json, {
    message: 'client version 1.99 is too new. Maximum supported API version is 1.51',
  })
  t.match((await ask('GET', '/v1.23/nodes')).json, { message: /^client version 1.23 is too old/ })
})

t.test('an error is JSON with a message, and an exact content type', async t => {
  const { ask, registry } = await dockerApi(t)
  const missing = await ask('GET', '/v1.47/services/nope')
  t.equal(missing.status, 404)
  t.equal(missing.headers['content-type'], 'application/json')
  t.same(missing.json, { message: 'service nope not found' })
  for (const [method, path] of [
    ['GET', '/nothing'],
    ['PATCH', '/nodes'],
    ['POST', '/nodes'],
  ] as const) {
    const { status, json } = await ask(method, path)
    t.equal(status, 404, `${method} ${path}`)
    t.same(json, { message: 'page not found' })
  }
  const text = await registry.metrics()
  t.match(text, '{method="GET",route="/services/{id}",code="404"} 1')
  t.match(text, '{method="GET",route="other",code="404"} 1')
  t.match(text, '{method="other",route="other",code="404"} 1')
})

t.test('a node that is not a manager returns Docker’s error messages', async t => {
  const { ask, self } = await dockerApi(t)
  const said = async (path: string): Promise<unknown> => {
    const { status, json } = await ask('GET', path)
    t.equal(status, 503, path)
    return json
  }
  self.info = { ...manager, role: NodeRole.WORKER }
  t.match(await said('/services'), { message: /^This node is not a swarm manager. Worker nodes/ })
  t.equal((await ask('GET', '/_ping')).headers['swarm'], 'active/worker')
  self.info = make(v1.LocalInfoResponse, { state: 'inactive' })
  t.match(await said('/swarm'), { message: /Use "docker swarm init" or "docker swarm join"/ })
  self.info = make(v1.LocalInfoResponse, { state: 'locked' })
  t.match(await said('/nodes'), { message: /^Swarm is encrypted and needs to be unlocked/ })
  t.match((await ask('GET', '/info')).json, { Swarm: { LocalNodeState: 'locked' } })
})

t.test('accepts both filter formats and rejects unknown keys', async t => {
  const { ask, control } = await dockerApi(t)
  for (const name of ['web', 'web2', 'db']) {
    const spec = aSpec(name, { annotations: { name, labels: { tier: name } } })
    await control.createService({ spec }, { nodeId: 'm1', role: 'local', address: '' })
  }
  const names = async (filters: object | string): Promise<unknown> => {
    const text = typeof filters === 'string' ? filters : JSON.stringify(filters)
    const { json } = await ask('GET', `/services?filters=${encodeURIComponent(text)}`)
    return Array.isArray(json)
      ? (json as { Spec: { Name: string } }[]).map(({ Spec }) => Spec.Name).toSorted()
      : json
  }
  t.same(
    await names({ name: { web: true } }),
    ['web', 'web2'],
    'the map format that Go clients send; names match by prefix',
  )
  t.same(
    await names({ name: ['web2', 'db'] }),
    ['db', 'web2'],
    'values of one key are combined with OR',
  )
  t.same(
    await names({ name: ['web'], label: ['tier=web'] }),
    ['web'],
    'different keys are combined with AND',
  )
  t.same(await names({ label: ['tier'] }), ['db', 'web', 'web2'])
  t.same(
    await names({ label: ['tier='] }),
    ['db', 'web', 'web2'],
    'an empty label value matches any value',
  )
  t.same(await names({ mode: ['global'] }), [])
  t.match(await names({ bogus: ['x'] }), { message: "Invalid filter 'bogus'" })
  t.match(await names('{'), { message: 'invalid filters: not JSON' })
  for (const [list, key] of [
    ['nodes', 'role'],
    ['nodes', 'membership'],
    ['networks', 'type'],
  ] as const) {
    const filters = encodeURIComponent(JSON.stringify({ [key]: ['nonsense'] }))
    t.equal((await ask('GET', `/${list}?filters=${filters}`)).status, 400, key)
  }
})

t.test('body keys are case-insensitive, and type errors include the field path', async t => {
  const { ask, store } = await dockerApi(t)
  const task = { ContainerSpec: { Image: 'nginx:1' } }
  const body = { name: 'py', tasktemplate: task, Mode: { replicated: { Replicas: 2 } } }
  t.equal((await ask('POST', '/services/create', body)).status, 201)
  t.match((await ask('GET', '/services/py')).json, {
    Spec: { Mode: { Replicated: { Replicas: 2 } } },
  })
  const whole = (await ask('GET', '/services/py?insertDefaults=True')).json
  t.match(whole, {
    Spec: { TaskTemplate: { Resources: Object, ContainerSpec: { DNSConfig: Object } } },
  })
  const { Version, Spec } = whole as { Version: { Index: number }; Spec: object }
  t.equal((await ask('POST', `/services/py/update?version=${Version.Index}`, Spec)).status, 200)
  const { meta } = store.view(tx => tx.resolve('service', 'py'))
  t.equal(meta?.specVersion, Version.Index, 'the spec is unchanged')
  const refused = async (change: object): Promise<unknown> =>
    (await ask('POST', '/services/create', { ...body, name: 'x', ...change })).json
  t.same(await refused({ TaskTemplate: { ContainerSpec: { Image: 5 } } }), {
    message: 'TaskTemplate.ContainerSpec.Image: must be a string, got a number',
  })
  t.same(await refused({ Mode: { Global: {}, Replicated: {} } }), {
    message: 'Mode: must specify only one service mode',
  })
  t.match(await refused({ TaskTemplate: { ...task, PluginSpec: { Name: 'x' } } }), {
    message: /^TaskTemplate.PluginSpec: plugin services are not supported/,
  })
  t.equal((await ask('POST', '/services/create', { ...body, name: 'x', Colour: '' })).status, 201)
})

t.test('an update must specify the version that it is based on', async t => {
  const { ask } = await dockerApi(t)
  const task = (image: string) => ({ ContainerSpec: { Image: image } })
  await ask('POST', '/services/create', { Name: 'web', TaskTemplate: task('nginx:1') })
  const index = async (): Promise<number> =>
    ((await ask('GET', '/services/web')).json as { Version: { Index: number } }).Version.Index
  const first = await index()
  const body = { Name: 'web', TaskTemplate: task('nginx:2') }
  t.equal((await ask('POST', `/services/web/update?version=${first}`, body)).status, 200)
  for (const version of [first, first + 99, 0]) {
    const { status, json } = await ask('POST', `/services/web/update?version=${version}`, body)
    t.equal(status, 500)
    t.match(json, { message: /update out of sequence/ })
  }
  const bad = await ask('POST', '/services/web/update', body)
  t.equal(bad.status, 400)
  t.match(bad.json, {
    message: `invalid service version '': strconv.ParseUint: parsing "": invalid syntax`,
  })
  const now = await index()
  t.equal(
    (await ask('POST', `/services/web/update?version=${now}&rollback=previous`, body)).status,
    200,
  )
  t.match((await ask('GET', '/services/web')).json, {
    Spec: { TaskTemplate: { ContainerSpec: { Image: 'nginx:1' } } },
    UpdateStatus: { State: 'rollback_started' },
  })
})

t.test('returns the data of configs but not of secrets', async t => {
  const { ask } = await dockerApi(t)
  const Data = Buffer.from('s3cret').toString('base64')
  const { json, status } = await ask('POST', '/secrets/create', { Name: 'pw', Labels: {}, Data })
  t.equal(status, 201)
  t.match(json, { ID: /^[0-9a-z]{25}$/ })
  const secret = await ask('GET', '/secrets/pw')
  t.notMatch(secret.text, Data)
  t.equal((await ask('POST', '/secrets/create', { Name: 'pw', Data })).status, 409)
  await ask('POST', '/configs/create', { Name: 'conf', Data })
  t.match((await ask('GET', '/configs/conf')).json, { Spec: { Name: 'conf', Data } })
  const { Version } = secret.json as { Version: { Index: number } }
  const update = (data: string, labels: object) =>
    ask('POST', `/secrets/pw/update?version=${Version.Index}`, {
      Name: 'pw',
      Labels: labels,
      Data: data,
    })
  t.equal((await update(Buffer.from('other').toString('base64'), {})).status, 400)
  t.equal(
    (await update(Data, { a: 'b' })).status,
    200,
    'labels can be updated if the data is unchanged',
  )
  t.equal((await ask('DELETE', '/secrets/pw')).status, 204)
})

t.test('rejects requests for engine-local objects and suggests an alternative', async t => {
  const { ask } = await dockerApi(t)
  for (const [method, path] of [
    ['POST', '/plugins/pull'],
    ['GET', '/containers/x/checkpoints'],
  ] as const) {
    const { status, json } = await ask(method, path, {})
    t.equal(status, 501, path)
    t.match(json, { message: /is not supported cluster-wide; use / })
  }
})

t.test('`docker inspect` can look up an image name as every kind of object', async t => {
  const { ask } = await dockerApi(t)
  const name = 'ghcr.io/x/redis:5'
  t.same((await ask('GET', `/containers/${name}/json`)).json, {
    message: `No such container: ${name}`,
  })
  const ofSwarm = ['services', 'tasks', 'nodes', 'secrets', 'configs'].map(kind => `/${kind}/`)
  for (const kind of ['/networks/', '/volumes/', ...ofSwarm])
    t.equal((await ask('GET', `${kind}${name}`)).status, 404, kind)
  for (const kind of ['images', 'plugins'])
    t.equal((await ask('GET', `/${kind}/${name}/json`)).status, 404, kind)
})

t.test('a node reports the cluster’s root CA once that CA has issued its certificate', async t => {
  const { ask, store } = await dockerApi(t)
  const trusted = async (): Promise<unknown> => {
    const [node] = (await ask('GET', '/nodes')).json as { Description: { TLSInfo?: object } }[]
    return node?.Description.TLSInfo
  }
  t.equal(await trusted(), undefined)
  const { rootCa } = store.view(tx => tx.cluster())
  await store.update(tx => {
    const node = tx.resolve('node', 'm1')
    const description = make(v1.NodeDescription, { certificateIssuer: rootCa?.digest ?? '' })
    tx.update('node', { ...node, description })
  })
  const { TLSInfo } = (await ask('GET', '/swarm')).json as { TLSInfo: object }
  t.same(await trusted(), TLSInfo)
})
