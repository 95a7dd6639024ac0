// Goal: a user who may deploy one stack cannot access a host, or a secret or container of another
// stack, through any sequence of calls.
// Method: try known container escapes over HTTP. Then run random call sequences (fast-check) and
// check that no stored object refers to a forbidden resource.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { aSpec, aTask } from '../../../manager/api/fixture.ts'
import { startHttpsApi, ROOT } from './fixture.ts'

const STACK = 'com.docker.stack.namespace'
const OTHERS = 'bad'.padEnd(64, '0')
const of = (stack: string) => ({ [STACK]: stack })
/** Generates the harmless value most of the time, so that call sequences are not rejected early. */
const seldom = (harmful: fc.Arbitrary<unknown>, harmless: unknown): fc.Arbitrary<unknown> =>
  fc.oneof({ weight: 1, arbitrary: harmful }, { weight: 9, arbitrary: fc.constant(harmless) })

async function shopAndBank(t: Parameters<typeof startHttpsApi>[0]) {
  const at = await startHttpsApi(t, line => (line.includes(OTHERS) ? { Id: OTHERS } : undefined))
  const { store, control, roleOf, tokenOf } = at
  await roleOf('shop', ['view', 'logs', 'deploy', 'exec'], ['shop'])
  const token = await tokenOf('dev', 'shop')
  const named = (name: string, stack: string) => ({ annotations: { name, labels: of(stack) } })
  const data = new Uint8Array([1])
  const secret = make(v1.SecretSpec, { ...named('bank_key', 'bank'), data })
  await control.createSecret({ spec: secret }, ROOT)
  const own = make(v1.SecretSpec, { ...named('shop_key', 'shop'), data })
  await control.createSecret({ spec: own }, ROOT)
  const config = make(v1.ConfigSpec, { ...named('bank_conf', 'bank'), data })
  await control.createConfig({ spec: config }, ROOT)
  const disk = make(v1.VolumeSpec, {
    ...named('shop_host', 'shop'),
    options: { type: 'none', o: 'bind', device: '/' },
  })
  await control.createVolume({ spec: disk }, ROOT)
  await control.createVolume({ spec: make(v1.VolumeSpec, named('bank_data', 'bank')) }, ROOT)
  for (const stack of ['shop', 'bank'])
    await control.createService({ spec: aSpec(`${stack}_web`, named(`${stack}_web`, stack)) }, ROOT)
  await store.update(tx => {
    const service = tx.byName('service', 'bank_web')[0]!
    const container = make(v1.ContainerStatus, { containerId: OTHERS })
    const status = { ...make(v1.TaskStatus, { state: TaskState.RUNNING }), container }
    const task = { serviceId: service.id, serviceName: 'bank_web', slot: 1, nodeId: 'm1', status }
    tx.create('task', aTask('t1', task))
  })
  return { ...at, token }
}

t.test('a role can seed only the volumes of its own stack', async t => {
  const { call, token } = await shopAndBank(t)
  const prepare = (name: string, stack: string): Promise<unknown> => {
    const spec = { annotations: { name, labels: of(stack) } }
    return call(token, 'Control', 'prepareSeed', { spec, nodeId: 'm1' })
  }
  const write = (id: string): Promise<unknown> =>
    call(token, 'Control', 'writeSeed', { id, stepId: '1', apply: {} })
  await t.resolves(prepare('shop_path-data', 'shop'))
  await t.rejects(prepare('bank_path-data', 'bank'), { code: 'PermissionDenied' })
  const hidden = { code: 'NotFound', message: 'volume bank_data not found' }
  await t.rejects(prepare('bank_data', 'shop'), hidden)
  await t.rejects(write('bank_data'), hidden)
  await t.rejects(
    call(token, 'Control', 'readSeed', { id: 'bank_data', stepId: '1', list: {} }),
    hidden,
  )
  await t.rejects(write('shop_host'), { message: /only plain local volumes/ })
})

t.test('known container escapes are denied', async t => {
  const { ask, asked, token } = await shopAndBank(t)
  const hosts: readonly object[] = [
    { Binds: ['/:/host'] },
    { binds: ['/:/host'] },
    { BINDS: [], Binds: ['/:/host'] },
    { Mounts: [{ Type: 'bind', Source: '/', Target: '/host' }] },
    { Mounts: [{ type: 'volume', Type: 'bind', Source: '/', Target: '/host' }] },
    {
      Mounts: [
        {
          Type: 'volume',
          Source: 'x',
          Target: '/host',
          VolumeOptions: { DriverConfig: { Name: 'local', Options: { o: 'bind', device: '/' } } },
        },
      ],
    },
    { Privileged: true },
    { PidMode: 'host' },
    { PidMode: `container:${OTHERS}` },
    { IpcMode: 'host' },
    { NetworkMode: 'host' },
    { NetworkMode: 'container:bank_web' },
    { UsernsMode: 'host' },
    { VolumesFrom: ['bank_web'] },
    { CapAdd: ['SYS_ADMIN'] },
    { Devices: [{ PathOnHost: '/dev/sda', PathInContainer: '/dev/sda' }] },
    { SecurityOpt: ['seccomp=unconfined'] },
    { MaskedPaths: [] },
    { CgroupParent: '/' },
    { LogConfig: { Type: 'syslog', Config: { 'syslog-address': 'unix:///run/x' } } },
    { Runtime: 'other' },
    { 'Bind\u017f': ['/:/host'] },
  ]
  const create = 'POST /containers/create?name=shop'
  for (const HostConfig of hosts) {
    const { status } = await ask(create, { token, body: { Image: 'busybox', HostConfig } })
    t.equal(status, 403, JSON.stringify(HostConfig))
  }
  const others: readonly (readonly [string, unknown?])[] = [
    [create, { Image: 'busybox', HostConfig: { NetworkMode: `container:${OTHERS}` } }],
    [`POST /containers/${OTHERS}/exec`, { Cmd: ['sh'] }],
    [`GET /containers/${OTHERS}/archive?path=/etc`],
    [`GET /containers/${OTHERS}/json`],
    [`GET /containers/${OTHERS}/logs?stdout=1`],
    [`POST /containers/${OTHERS}/attach?stdout=1`],
    [`GET /containers/${OTHERS}/attach/ws?stdout=1`],
    [`DELETE /containers/${OTHERS}?force=1`],
    [`DELETE /containers/${OTHERS}/web?link=1`],
    [`POST /commit?container=${OTHERS}`],
    ['POST /build?t=bank-web'],
    ['GET /images/x/get'],
    ['GET /services/bank_web'],
    ['GET /services/bank_web/logs?stdout=1'],
    ['DELETE /services/bank_web'],
    ['GET /configs/bank_conf'],
    ['DELETE /volumes/bank_data'],
    ['GET /swarm'],
    [
      'POST /volumes/create',
      { Name: 'shop', DriverOpts: { type: 'none', o: 'bind', device: '/' } },
    ],
    [
      'POST /networks/create',
      { Name: 'shop', Driver: 'macvlan', Scope: 'swarm', ConfigFrom: { Network: 'lan' } },
    ],
  ]
  for (const [line, body] of others) {
    const { status } = await ask(line, { token, body })
    t.ok(status === 403 || status === 404, `${line}: ${status}`)
  }
  t.same(
    asked.filter(line => !line.startsWith('GET ')),
    [],
    'no request reached an engine',
  )
})

t.test('no sequence of calls stores a reference to a forbidden resource', async t => {
  const { store, call, token } = await shopAndBank(t)
  const stack = seldom(fc.constant('bank'), 'shop')
  const name = fc.constantFrom('shop', 'shop_web', 'bank_web', 'bank', 'x')
  const container = fc.record({
    image: fc.constant('busybox'),
    privileged: seldom(fc.constant(true), false),
    env: fc.constant(['A=1']),
    pidMode: seldom(fc.constant('host'), ''),
    secrets: seldom(fc.constant([{ secretName: 'bank_key' }]), [{ secretName: 'shop_key' }]),
    configs: seldom(fc.constant([{ configName: 'bank_conf' }]), []),
    mounts: seldom(
      fc.subarray([
        { type: 0, source: '/etc', target: '/a' },
        { type: 1, source: 'bank_data', target: '/b' },
        { type: 1, source: 'shop_host', target: '/c' },
        { type: 1, source: '{{.Service.Name}}', target: '/d' },
      ]),
      [],
    ),
  })
  const spec = fc.record({ name, stack, container }).map(given => ({
    annotations: { name: given.name, labels: of(String(given.stack)) },
    task: { container: given.container },
    replicated: { replicas: 1 },
  }))
  const named = fc.record({ name, stack }).map(given => ({
    annotations: { name: given.name, labels: of(String(given.stack)) },
  }))
  const options = seldom(fc.constant({ type: 'none', o: 'bind', device: '/' }), {})
  const step = fc.oneof(
    fc
      .tuple(named, container)
      .map(
        ([each, own]) =>
          ['createContainer', { spec: { ...each, task: { container: own } } }] as const,
      ),
    fc
      .tuple(named, options)
      .map(([each, own]) => ['createVolume', { spec: { ...each, options: own } }] as const),
    fc
      .tuple(fc.constantFrom('shop_key', 'bank_key'), named)
      .map(([id, each]) => ['updateSecret', { id, spec: each }] as const),
    fc
      .tuple(name, fc.integer({ min: 1, max: 3 }))
      .map(([id, revision]) => ['updateService', { id, revision }] as const),
    spec.map(each => ['createService', { spec: each }] as const),
    fc.tuple(name, spec).map(([id, each]) => ['updateService', { id, spec: each }] as const),
    name.map(id => ['updateService', { id, rollback: true }] as const),
    name.map(id => ['removeService', { id }] as const),
    fc
      .tuple(stack, spec)
      .map(([of, each]) => ['deployStack', { name: of, services: [each] }] as const),
  )
  const before = store.view(tx => tx.byName('service', 'bank_web')[0])
  let accepted = 0
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), async steps => {
      for (const [method, request] of steps)
        await call(token, 'Control', method, request).then(
          () => (accepted += 1),
          () => undefined,
        )
      store.view(tx => {
        assert.equal(tx.byName('service', 'bank_web')[0]?.meta?.version, before?.meta?.version)
        for (const service of tx.list('service')) {
          if (service.id === before?.id) continue
          assert.equal(service.spec?.annotations?.labels[STACK], 'shop')
          const reached = service.spec?.task?.container
          assert.equal(reached?.privileged, false)
          assert.equal(reached?.pidMode, '')
          assert.deepEqual(reached?.mounts, [])
          assert.deepEqual(reached?.configs, [])
          assert.ok(reached?.secrets.every(each => each.secretName === 'shop_key'))
        }
        for (const { spec: own } of tx.list('container')) {
          assert.equal(own?.annotations?.labels[STACK], 'shop')
          assert.equal(own?.task?.container?.privileged, false)
          assert.equal(own?.task?.container?.pidMode, '')
          assert.deepEqual(own?.task?.container?.mounts, [])
        }
        for (const { spec: own } of tx.list('volume'))
          if (own?.annotations?.name !== 'shop_host')
            assert.equal(own?.options['device'], undefined)
        const labels = tx.byName('secret', 'bank_key')[0]?.spec?.annotations?.labels
        assert.equal(labels?.[STACK], 'bank')
      })
    }),
    { numRuns: 100 },
  )
  t.ok(accepted > 20, `${accepted} calls were accepted`)
})
