// Goal: admission control records each object's owner, and evaluates the fully resolved object that
// would be stored.
// Method: make calls with a role that is limited to the stack `shop`, against an in-memory store.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, type Service, type ServiceSpec, v1 } from '../../../../proto/index.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { startHttpsApi, ROOT } from './fixture.ts'

type Response = ReturnType<typeof JSON.parse>

const of = (stack: string) => ({ 'com.docker.stack.namespace': stack })
const DENIED = { code: 'PermissionDenied' }
const BIND = { type: 'none', o: 'bind', device: '/' }
const data = new Uint8Array([1])

const service = (name: string, container: object = {}, more: object = {}) =>
  aSpec(name, { task: { container: { image: 'web:1', ...container } }, ...more })
const mounting = (source: string, more: object = {}) => ({
  mounts: [{ type: MountType.VOLUME, source, target: '/data', ...more }],
})

async function shop(t: Test) {
  const at = await startHttpsApi(t)
  await at.roleOf('shop', ['view', 'logs', 'deploy', 'exec'], ['shop'])
  const token = await at.tokenOf('dev', 'shop')
  const dev = (method: string, request: object) =>
    at.call(token, 'Control', method, request) as Promise<Response>
  const deploy = (name: string, ...services: object[]) =>
    at.control.deployStack(make(v1.DeployStackRequest, { name, services }), ROOT)
  const stored = (kind: 'container' | 'secret' | 'service' | 'volume', name: string) =>
    at.store.view(tx => tx.byName(kind, name)[0]) as Service
  return { ...at, dev, deploy, stored }
}

t.test('the managers record the owner', async t => {
  const { control, dev, stored } = await shop(t)
  await dev('createSecret', { spec: { annotations: { name: 'shop_key' }, data } })
  t.equal(stored('secret', 'shop_key').owner, 'shop', 'the owner is derived from the name prefix')
  const spec = make(v1.SecretSpec, { annotations: { name: 'shop_root' }, data })
  await control.createSecret({ spec }, ROOT)
  t.equal(
    stored('secret', 'shop_root').owner,
    'shop_root',
    "an administrator's object is not assigned to a stack by its prefix",
  )
  await t.rejects(dev('getSecret', { id: 'shop_root' }), { code: 'NotFound' })

  const task = { container: { image: 'web:1' } }
  await dev('createContainer', { spec: { annotations: { name: 'brave_bell' }, task } })
  t.equal(stored('container', 'brave_bell').owner, 'shop')
  await dev('updateContainer', { id: 'brave_bell', name: 'bank' })
  t.equal(stored('container', 'bank').owner, 'shop', 'renaming does not change the owner')
  await dev('removeContainer', { id: 'bank' })
  t.equal(
    (await dev('listTasks', {})).tasks.length,
    1,
    "the container's task stays visible until it is deleted",
  )

  const relabel = {
    id: 'shop_key',
    spec: { annotations: { name: 'shop_key', labels: of('bank') } },
  }
  await t.rejects(dev('updateSecret', relabel), DENIED)
})

t.test('a stack label cannot be used to claim a name of another stack', async t => {
  const { dev } = await shop(t)
  const claim = (name: string) => ({ spec: { annotations: { name, labels: of('shop') }, data } })
  const message = /volume crm_data requires the "deploy" permission on crm_data.*named shop_\*/
  await t.rejects(dev('createVolume', claim('crm_data')), { ...DENIED, message })
  await t.rejects(dev('createVolume', claim('pgdata')), DENIED)
  await t.rejects(dev('createNetwork', claim('crm_default')), DENIED)
  await t.rejects(dev('createSecret', claim('crm_key')), DENIED)
  await t.resolves(dev('createNetwork', claim('backend')))
  const volumeLabels = of('shop')
  for (const source of ['crm_data', '{{.Task.Slot}}', 'crm_{{.Task.Slot}}', 'shop{{"x"}}_data'])
    await t.rejects(
      dev('createService', { spec: service('shop_a', mounting(source, { volumeLabels })) }),
      source,
    )
  await t.resolves(
    dev('createService', { spec: service('shop_b', mounting('{{.Service.Name}}-x')) }),
  )
  const labels = { 'com.docker.compose.project': 'crm' }
  await t.rejects(dev('createService', { spec: service('shop_c', { labels }) }), DENIED)
})

t.test('a deploy rejects the volume of another stack, unless it is external', async t => {
  const { dev, deploy } = await shop(t)
  await dev('createVolume', { spec: { annotations: { name: 'shop_eu_data' } } })
  const own = mounting('shop_eu_data', { volumeLabels: of('shop_eu') })
  await t.rejects(deploy('shop_eu', service('shop_eu_db', own)), {
    message: /volume shop_eu_data belongs to stack shop; declare it as external/,
  })
  await t.resolves(deploy('shop_eu', service('shop_eu_db', mounting('shop_eu_data'))))
})

t.test('a volume that exists only in a service spec is protected like a stored volume', async t => {
  const { dev, deploy } = await shop(t)
  const foreign = mounting('shop_eu_data', { volumeLabels: of('shop_eu') })
  await deploy('shop_eu', service('shop_eu_db', foreign))
  const create = (source: string) =>
    dev('createService', { spec: service('shop_a', mounting(source)) })
  await t.rejects(create('shop_eu_data'), { code: 'NotFound' })
  await t.rejects(create('shop_{{.Task.Slot}}'), { code: 'NotFound' })
  const bind = mounting('shop_root', { volumeLabels: of('shop'), volumeOptions: BIND })
  await deploy('shop', service('shop_agent', bind))
  await t.rejects(create('shop_root'), { ...DENIED, message: /"host" permission/ })
})

t.test('a service with host access can be operated, but not changed', async t => {
  const { dev, deploy } = await shop(t)
  await deploy('shop', service('shop_agent', { privileged: true, env: ['KEY=marker'] }))
  const update = async (change: (spec: ServiceSpec) => object) => {
    const { spec } = (await dev('getService', { id: 'shop_agent' })).service
    return dev('updateService', { id: 'shop_agent', spec: { ...spec, ...change(spec) } })
  }
  await t.resolves(update(() => ({ replicated: { replicas: 3 } })))
  await t.resolves(update(({ task }) => ({ task: { ...task, forceUpdate: 1 } })))
  await t.resolves(update(({ update }) => ({ update: { ...update, parallelism: 2 } })))
  const message =
    /service shop_agent with host access \(privileged mode\) requires the "host" permission on shop/
  await t.rejects(
    update(() => ({ rollout: { after: { command: ['sh'] } } })),
    { message },
  )
  await t.rejects(
    update(() => ({ endpoint: { ports: [{ target: 22 }] } })),
    DENIED,
  )
  const labels = { ...of('shop'), path: '/' }
  await t.rejects(
    update(({ annotations }) => ({ annotations: { ...annotations, labels } })),
    DENIED,
  )
})

t.test('hidden values stay hidden, and are never stored as placeholders', async t => {
  const { dev, deploy, stored } = await shop(t)
  const secrets = (value: string) => ({
    env: [`A=${value}`],
    postStart: [{ command: ['true'], env: [`B=${value}`] }],
  })
  await deploy('shop', service('shop_web', secrets('marker')))
  const plan = (value: string, more = {}) =>
    dev('deployStack', { name: 'shop', services: [service('shop_web', secrets(value))], ...more })
  const changed = await plan('other', { dryRun: true })
  t.same(changed.steps[0].details, [
    'task.container.env[A]: A=(hidden) → (changed)',
    'task.container.postStart[0].env[B]: B=(hidden) → (changed)',
  ])
  t.same((await plan('(hidden)')).steps[0].details, [])
  t.same(stored('service', 'shop_web').spec?.task?.container?.env, ['A=marker'])
  const responses = [changed, await dev('listStackRevisions', { name: 'shop' })]
  t.notMatch(JSON.stringify(responses), /marker/)
  await t.rejects(dev('createService', { spec: service('shop_new', secrets('(hidden)')) }), {
    code: 'InvalidArgument',
    message: /service shop_new: variable A is set to the placeholder \(hidden\)/,
  })
})

t.test('a cluster update preserves the hidden options of the default log driver', async t => {
  const { control, call, roleOf, tokenOf, store } = await shop(t)
  const defaultLogDriver = { name: 'splunk', options: { 'splunk-token': 'marker' } }
  const spec = { ...store.view(tx => tx.cluster().spec), defaultLogDriver }
  await control.updateCluster(make(v1.UpdateClusterRequest, { spec }), ROOT)
  await roleOf('ops', ['view', 'cluster'], ['*'])
  const token = await tokenOf('ops', 'ops')
  const { cluster } = (await call(token, 'Control', 'getCluster', {})) as Response
  t.notMatch(JSON.stringify(cluster), /marker/)
  await call(token, 'Control', 'updateCluster', { spec: { ...cluster.spec, taskHistoryLimit: 9 } })
  t.match(
    store.view(tx => tx.cluster().spec),
    { defaultLogDriver, taskHistoryLimit: 9 },
  )
})

t.test('an ID prefix does not reveal objects of another stack', async t => {
  const { dev, store } = await shop(t)
  await store.update(tx => {
    for (const id of ['zz1', 'zz2'])
      tx.create('secret', make(v1.Secret, { id, spec: { annotations: { name: `bank_${id}` } } }))
  })
  for (const id of ['zz', 'zz1']) {
    const secrets = [{ secretName: id, file: { name: 'key' } }]
    const error = await dev('createService', { spec: service('shop_a', { secrets }) }).catch(e => e)
    t.match(error.code, /NotFound|InvalidArgument/)
    t.notMatch(error.message, /bank/)
  }
})

t.test("a network's ID does not reveal its name", async t => {
  const { control, dev } = await shop(t)
  const spec = make(v1.NetworkSpec, { annotations: { name: 'bank_net' } })
  const id = (await control.createNetwork({ spec } as never, ROOT)).network?.id
  const task = { container: { image: 'web:1' } }
  await dev('createContainer', { spec: { annotations: { name: 'box' }, task } })
  const hidden = { code: 'NotFound', message: `network ${id} not found` }
  await t.rejects(dev('addSubnets', { network: id }), hidden)
  await t.rejects(dev('connectContainer', { id: 'box', network: { target: id } }), hidden)
  await t.rejects(dev('disconnectContainer', { id: 'box', network: id }), hidden)
})
