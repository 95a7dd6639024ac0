// Goal: an engine receives exactly the request that was authorized, and responses hide the Docker
// fields that are declared as sensitive.
// Method: send raw requests as a user who is limited to one stack, to an engine that records them.
import { readFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { contentOf, exactContentOf } from '../../../../services/docker/images/content.ts'
import { requestOf } from '../../../../daemon/api/docker/parse.ts'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import { ROUTES } from '../../../../daemon/api/rpc/rules.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { CONTAINER_CREATE } from '../../../../services/permissions/docker-container.ts'
import { ENGINE_CONFIG } from '../../../../services/permissions/docker-create.ts'
import { fieldsOf } from '../../../../services/permissions/docker-field.ts'
import { SWARM_PATH } from '../../../../services/permissions/docker-requests.ts'
import { aSpec, aTask } from '../../../manager/api/fixture.ts'
import { startHttpsApi, ROOT } from './fixture.ts'

const [OWN, OTHER, FOREIGN, SESSION] = ['a', 'b', 'c', 'e'].map(each => each.repeat(64)) as [
  string,
  string,
  string,
  string,
]
const FORM = 'application/x-www-form-urlencoded'
const SECRET = 'made-up-value'
const options = { type: 'cifs', device: '//nas/share', o: `password=${SECRET}` }
const labelsOf = (stack: string) => ({ 'com.docker.stack.namespace': stack })
const encoded = (body: unknown): Uint8Array =>
  Buffer.from(typeof body === 'string' ? body : JSON.stringify(body))

/**
 * @param responses response bodies by request line (without the query). Other GET requests return
 * 404.
 */
async function shopAndBank(t: Test, responses: Readonly<Record<string, unknown>> = {}) {
  const received: string[] = []
  const engines: EngineCalls = {
    async call(_nodeId, { method, path, headers, body }, _signal, stream) {
      const line = `${method} ${path.replace(/^\/v[\d.]+/, '')}`
      const text = Buffer.concat(stream ? await stream.toArray() : body ? [body] : []).toString()
      const sent = text === '' ? '' : ` ${headers['content-type']} ${text}`
      received.push(`${line}${sent}`)
      const json =
        responses[line.split('?')[0] ?? ''] ?? (method === 'GET' ? undefined : { Id: '1' })
      const status = json === undefined ? 404 : line.endsWith('/exec') ? 201 : 200
      return { status, headers: {}, output: Readable.from([encoded(json ?? {})]) }
    },
  }
  const at = await startHttpsApi(t, undefined, undefined, {}, { engines })
  for (const [stack, containerId] of [
    ['shop', OWN],
    ['bank', OTHER],
  ] as const) {
    const annotations = { name: `${stack}_web`, labels: labelsOf(stack) }
    const spec = aSpec(annotations.name, { annotations })
    const { service } = await at.control.createService({ spec }, ROOT)
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING, container: { containerId } })
    const task = { serviceId: service?.id ?? '', serviceName: annotations.name, nodeId: 'm1' }
    await at.store.update(tx => tx.create('task', aTask(stack, { ...task, slot: 1, status })))
    const volume = { annotations: { ...annotations, name: `${stack}_data` }, options }
    await at.control.createVolume({ spec: make(v1.VolumeSpec, volume) }, ROOT)
  }
  await at.roleOf('shop', ['view', 'logs', 'deploy', 'exec'], ['shop'])
  const as = async (role: string) => {
    const token = await at.tokenOf(role, role)
    const send = async (line: string, body?: unknown, type = 'application/json') => {
      const [method = '', path = ''] = line.split(' ')
      const response = await fetch(`http://127.0.0.1:${at.port}${path}`, {
        method,
        headers: { authorization: `Bearer ${token}`, 'content-type': type },
        body: body === undefined ? null : Buffer.from(encoded(body)),
      })
      return `${response.status} ${await response.text()}`
    }
    return Object.assign(send, { token })
  }
  const changes = (): readonly string[] => received.splice(0).filter(l => !l.startsWith('GET '))
  return { ...at, received, changes, as, dev: await as('shop'), admin: await as('admin') }
}

t.test('every route that can reach an engine has a declaration', async t => {
  const missing = Object.entries(ROUTES).filter(([line, rule]) => {
    const [method = '', path = ''] = line.split(' ')
    return rule !== 'nobody' && !SWARM_PATH.test(path) && !requestOf({ method, path })
  })
  t.strictSame(missing, [])
})

t.test('the fields of API 1.51 that clients omit when empty have a declaration', async t => {
  const all = (names: string) => Object.fromEntries(names.split(' ').map(name => [name, '1']))
  const mount = {
    ...all('Target Source Type ReadOnly Consistency'),
    BindOptions: all(
      'Propagation NonRecursive CreateMountpoint ReadOnlyNonRecursive ReadOnlyForceRecursive',
    ),
    VolumeOptions: { ...all('NoCopy Labels Subpath'), DriverConfig: all('Name Options') },
    ImageOptions: all('Subpath'),
    TmpfsOptions: all('SizeBytes Mode Options'),
  }
  const body = {
    ...all('ExposedPorts ArgsEscaped NetworkDisabled MacAddress StopSignal StopTimeout Shell'),
    Healthcheck: all('Test Interval Timeout Retries StartPeriod StartInterval'),
    HostConfig: {
      ...all('Annotations Init KernelMemoryTCP Runtime StorageOpt Sysctls Tmpfs Future'),
      Mounts: [mount],
    },
  }
  const undeclared = fieldsOf(CONTAINER_CREATE, body).filter(({ field }) => !field)
  t.strictSame(
    undeclared.map(({ path }) => path),
    ['HostConfig.Future'],
  )
})

t.test('a duplicate key with different spelling cannot change what was authorized', async t => {
  const { dev, admin, changes } = await shopAndBank(t)
  const exec = `POST /containers/${OWN}/exec`
  for (const body of [
    '{"Privileged":true,"privileged":null}',
    '{"Privileged":false,"PRIVILEGED":true}',
    '{"Privileged":false,"Privileged":true}',
  ])
    t.match(await dev(exec, body), /^403 .*privileged mode/, body)
  const binds = '{"Image":"x","Ho\u017ftConfig":{"Bind\u017f":["/:/host"]},"hostconfig":null}'
  t.match(await dev('POST /containers/create?name=shop', binds), /^403 .*host path \//)
  const masks = '{"Image":"x","HostConfig":{"Mas\u212aedPaths":[]}}'
  t.match(await dev('POST /containers/create?name=shop', masks), /^403 .*MaskedPaths/)
  t.match(await dev('POST /images/create?repo=bank/web', 'fromSrc=http://x/', FORM), /^403 /)
  t.strictSame(changes(), [])

  await dev(exec, '{"Privileged":true,"privileged":false,"cmd":["sh"],"Future":{"A":0}}')
  await admin(exec, '{"privileged":true,"Future":1}')
  await dev(`POST /containers/${OWN}/stop?t=1&t=2`, 't=3', FORM)
  await dev(`POST /containers/${OWN}/kill`, '--x\r\nsignal', 'multipart/form-data; boundary=x')
  await dev(`PUT /containers/${OWN}/archive?path=/a&copyUIDGID=%20None`, 'path=/b', FORM)
  await dev(`DELETE /containers/${OWN}?force=no&v=yes&force=1`)
  t.strictSame(changes(), [
    `${exec} application/json {"Privileged":false,"Cmd":["sh"]}`,
    `${exec} application/json {"Privileged":true,"Future":1}`,
    `POST /containers/${OWN}/stop?t=3`,
    `POST /containers/${OWN}/kill`,
    `PUT /containers/${OWN}/archive?path=%2Fa&copyUIDGID=0 application/x-tar path=/b`,
    `DELETE /containers/${OWN}?force=0&v=1`,
  ])
})

t.test('an image name cannot select another route of the engine', async t => {
  const { dev, received } = await shopAndBank(t)
  t.match(await dev('GET /images/bank%2Fget%3F/history'), /^404 /)
  t.match(await dev('GET /images/bank%252Fget/json'), /^404 /)
  t.match(await dev('POST /containers/create?name=shop', { Image: 'bank/get?' }), /^404 /)
  t.strictSame(received, [])
})

t.test('rejects unknown fields and host access, and identifies the field', async t => {
  const { dev, changes } = await shopAndBank(t)
  const create = 'POST /containers/create?name=shop'
  const endpoints = (EndpointsConfig: object) => ({ NetworkingConfig: { EndpointsConfig } })
  const service = { Name: 'shop', TaskTemplate: { ContainerSpec: { Image: 'x' } } }
  const cases: readonly (readonly [string, unknown, string])[] = [
    [create, { HostConfig: { Future: 1 } }, 'unknown field HostConfig.Future'],
    [create, { VolumeDriver: 'other' }, 'unknown field VolumeDriver'],
    [create, endpoints({ host: {} }), 'network mode host'],
    [create, endpoints({ bridge: { NetworkID: 'f00' } }), 'network f00'],
    [create, { Labels: { 'io.skein.subpaths': '[]' } }, 'label io.skein.subpaths'],
    [`POST /containers/${OWN}/start`, { Binds: ['/:/host'] }, 'unknown field Binds'],
    [`POST /containers/${OWN}/start?checkpoint-dir=/`, undefined, 'checkpoint directory'],
    [`POST /containers/${OWN}/update`, { Devices: [{ PathOnHost: '/dev/sda' }] }, 'devices'],
    [`POST /containers/${OWN}/stop?future=1`, undefined, 'unknown parameter future'],
    [`GET /containers/${OWN}/top?ps_args=axe`, undefined, 'ps_args axe'],
    ['POST /volumes/create', { Name: 'shop_v', Future: 1 }, 'unknown field Future'],
    ['POST /networks/create', { Name: 'shop_n', IPAM: { Future: 1 } }, 'field IPAM.Future'],
    ['POST /secrets/create', { Name: 'shop_s', Data: 'eA==', Future: 1 }, 'unknown field Future'],
    [
      'POST /services/create',
      { ...service, EndpointSpec: { Ports: [{ TargetPort: 1, Future: 1 }] } },
      'EndpointSpec.Ports[0].Future',
    ],
  ]
  for (const [line, body, reason] of cases) {
    const response = await dev(line, body)
    t.ok(response.startsWith('403 ') && response.includes(reason), `${reason}: ${response}`)
  }
  t.strictSame(changes(), [])
})

t.test('the zero values of real clients give no host access', async t => {
  const file = new URL('create-bodies.json', import.meta.url)
  const bodies = JSON.parse(readFileSync(file, 'utf8')) as Record<string, object>
  for (const [client, body] of Object.entries(bodies)) {
    t.strictSame(ENGINE_CONFIG.hostAccess?.(encoded(body)), [], client)
    // Give every field a nonzero value, so that only undeclared fields are reported as unknown.
    const filled = JSON.stringify(body).replace(/:(?:0|""|null|false)(?=[,}])/g, ':[1]')
    const reasons = ENGINE_CONFIG.hostAccess?.(encoded(filled)) ?? []
    t.strictSame(
      reasons.filter(reason => reason.startsWith('unknown')),
      [],
      client,
    )
  }
  const { dev, changes } = await shopAndBank(t)
  // dockerode also sends the request body's fields as query parameters.
  t.match(await dev(`POST /containers/${OWN}/exec?Cmd=sh`, { Cmd: ['sh'] }), /^201 /)
  t.equal(changes().length, 1)
})

t.test("a reference is resolved once, among the user's containers", async t => {
  const { dev, admin, call, received } = await shopAndBank(t, {
    'GET /containers/cc/json': { Id: FOREIGN },
    [`GET /exec/${SESSION}/json`]: { ContainerID: OWN, ProcessConfig: { privileged: true } },
  })
  const create = (name: string, { token } = dev) =>
    call(token, 'Control', 'createContainer', {
      spec: {
        annotations: { name, labels: labelsOf('shop') },
        task: { container: { image: 'x' } },
        engineConfig: encoded({ Image: 'x' }),
      },
    })
  // This container has no node yet, and an engine would interpret its name as an ID prefix.
  await create('cc')
  t.match(await dev('POST /containers/cc/exec', { Cmd: ['sh'] }), /^404 /)
  t.strictSame(received.splice(0), [])
  await create(OTHER, admin)
  await admin(`POST /containers/${OTHER}/kill`)
  t.strictSame(
    received.splice(0),
    [`POST /containers/${OTHER}/kill`],
    'an ID takes precedence over a name',
  )
  t.match(await dev(`POST /exec/${SESSION}/start`, {}), /^403 .*privileged mode/)
})

t.test('the managers store the create body that they have checked', async t => {
  const { dev, call, store } = await shopAndBank(t)
  const create = (body: unknown) =>
    call(dev.token, 'Control', 'createContainer', {
      spec: {
        annotations: { name: 'shop', labels: {} },
        task: { container: { image: 'x' } },
        engineConfig: encoded(body),
      },
    })
  const mount = (fields: object) => ({ hostconfig: { mounts: [{ type: 'volume', ...fields }] } })
  const denied = { code: 'PermissionDenied' }
  await t.rejects(create(mount({ source: 'bank_data' })), { message: /volume bank_data/ })
  await t.rejects(create(mount({ volumeoptions: { labels: labelsOf('bank') } })), denied)
  await t.rejects(create({ labels: { 'com.docker.compose.project': 'bank' } }), denied)
  await t.rejects(create({ HostConfig: { Links: ['bank_web:db'] } }), denied)
  await t.rejects(create({ env: ['A=(hidden)'] }), { message: /Env is set to the placeholder/ })
  await t.rejects(create('{'), { code: 'InvalidArgument' })
  await create('{"HostConfig":{"Privileged":true},"hostconfig":{"privileged":false}}')
  const stored = store.view(tx => tx.byName('container', 'shop')[0]?.spec?.engineConfig)
  t.equal(Buffer.from(stored ?? []).toString(), '{"HostConfig":{"Privileged":false}}')
})

t.test('responses hide sensitive fields and the objects of other stacks', async t => {
  const volume = (Name: string) => ({ Name, Options: options })
  const Volumes = [volume('shop_data'), volume('bank_data')]
  const Config = { Env: [`PASSWORD=${SECRET}`] }
  const row = (Id: string, Created: number) => ({ Id, Created, Labels: {} })
  const { dev, admin, as } = await shopAndBank(t, {
    [`GET /containers/${OWN}/json`]: {
      Config,
      HostConfig: {
        Mounts: [{ VolumeOptions: { DriverConfig: { Options: options } } }],
        LogConfig: { Type: 'splunk', Config: { 'splunk-token': SECRET } },
      },
    },
    'GET /containers/json': [row(OWN, 1), row(OTHER, 2)],
    'GET /networks/bridge': { Containers: { [OWN]: {}, [OTHER]: {} } },
    'GET /volumes': { Volumes },
    'GET /volumes/shop_data': volume('shop_data'),
    'GET /system/df': { Volumes, BuildCache: [{ Description: `exec login ${SECRET}` }] },
    'GET /images/x/json': { Id: 'sha256:1', Config },
    'GET /images/x/history': [`ENV A=${SECRET}`, `RUN |1 A=${SECRET} /bin/sh -c make`].map(
      CreatedBy => ({ CreatedBy }),
    ),
  })
  const viewer = await as('viewer')
  const paths = '/volumes /volumes/shop_data /system/df /images/x/json /images/x/history'
  for (const path of [`/containers/${OWN}/json`, ...paths.split(' ')]) {
    t.match(await admin(`GET ${path}`), SECRET, path)
    const response = await viewer(`GET ${path}`)
    t.match(response, /^200 .*\(hidden\)/, path)
    t.notMatch(response, SECRET, path)
  }
  for (const path of ['/containers/json?limit=1', '/networks/bridge', '/volumes']) {
    const response = await dev(`GET ${path}`)
    t.match(response, new RegExp(`${OWN}|shop_data`), path)
    t.notMatch(response, new RegExp(`${OTHER}|bank_data`), path)
  }
})

t.test('images that differ only in hidden values keep their own fingerprints', async t => {
  const image = (Id: string, Config: Record<string, string[]>) => ({
    Id,
    RootFS: { Layers: ['l'] },
    Config,
  })
  const images = {
    a: image('sha256:a', { Cmd: ['serve'], Env: ['MODE=a'] }),
    b: image('sha256:b', { Cmd: ['crash'], Env: ['MODE=a'] }),
    c: image('sha256:c', { Cmd: ['serve'], Env: ['MODE=c'] }),
  }
  const entries = Object.entries(images)
  const responses = entries.map(([name, json]) => [`GET /images/${name}/json`, json])
  const viewer = await (await shopAndBank(t, Object.fromEntries(responses))).as('viewer')
  for (const [name, real] of entries) {
    const shown = JSON.parse((await viewer(`GET /images/${name}/json`)).slice('200 '.length))
    t.strictSame(shown.Config.Cmd, ['(hidden)'])
    t.strictSame([contentOf(shown), exactContentOf(shown)], [contentOf(real), exactContentOf(real)])
  }
})
