// Goal: if a Docker API client reads a service and sends it back, the spec is unchanged, so no task
// is replaced.
// Method: convert random specs to Docker JSON and back, both as a Skein client would send them and
// as the Go client would (dropping unknown fields).
import assert from 'node:assert/strict'
import t from 'tap'
import * as fc from 'fast-check'
import { make } from '../../../proto/codec.ts'
import { MountType, type ServiceSpec, type ServiceSpecInit, v1 } from '../../../proto/index.ts'
import { readServiceSpec } from '../../../services/docker/swarm/read-service.ts'
import { serviceSpecObject } from '../../../services/docker/swarm/write-service.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { withTrueMounts } from '../../../services/data/bound-volume.ts'

const word = fc.stringMatching(/^[a-z][a-z0-9]{0,7}$/)
const words = fc.array(word, { maxLength: 3 })
const labels = fc.dictionary(word, word, { maxKeys: 3 })
const ms = fc.integer({ min: 0, max: 600_000 })
const small = fc.integer({ min: 0, max: 9 })
const some = fc.integer({ min: 1, max: 9 })
const maybe = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined })
const mount = fc.oneof(
  fc.record({
    type: fc.constant(MountType.VOLUME),
    source: word,
    target: word.map(name => `/v/${name}`),
    readOnly: fc.boolean(),
    volumeNoCopy: fc.boolean(),
    volumeLabels: labels,
    volumeDriver: fc.constantFrom('', 'local'),
    volumeLocality: fc.constantFrom(0, 1),
    volumeExclusive: fc.boolean(),
    volumeShared: maybe(fc.boolean()),
  }),
  fc.record({
    type: fc.constant(MountType.BIND),
    source: word.map(name => `/b/${name}`),
    target: word.map(name => `/w/${name}`),
    bindPropagation: fc.constantFrom('', 'rshared'),
    bindCreateSource: fc.boolean(),
  }),
  fc.record({
    type: fc.constant(MountType.TMPFS),
    target: word.map(name => `/t/${name}`),
    tmpfsSizeBytes: fc.integer({ min: 0, max: 1 << 30 }),
    tmpfsMode: fc.constantFrom(0, 0o700),
    entries: fc.constantFrom([], [{ path: '.', mode: 0o750 }]),
  }),
)
const port = fc.record({
  name: fc.constantFrom('', 'http'),
  protocol: fc.constantFrom(0, 1, 2),
  target: fc.integer({ min: 1, max: 65_535 }),
  published: fc.integer({ min: 0, max: 65_535 }),
  mode: fc.constantFrom(0, 1, 2),
  hostIp: fc.constantFrom('', '10.0.0.1'),
  clientIp: fc.constantFrom(0, 1, 2),
})
const update = fc.record({
  parallelism: small,
  delayMs: ms,
  failureAction: fc.constantFrom(0, 1),
  monitorMs: ms.map(given => given + 1),
  maxFailureRatio: fc.constantFrom(0, 0.5),
  order: fc.constantFrom(0, 1),
})
const container = fc.record({
  image: word,
  labels,
  command: words,
  args: words,
  hostname: fc.constantFrom('', 'h'),
  env: words,
  init: maybe(fc.boolean()),
  tty: fc.boolean(),
  readOnly: fc.boolean(),
  stopSignal: fc.constantFrom('', 'SIGINT'),
  stopGraceMs: ms,
  mounts: fc.uniqueArray(mount, { selector: each => each.target, maxLength: 3 }),
  secrets: fc.array(
    fc.record({ secretId: word, secretName: word, file: fc.record({ name: word, mode: small }) }),
    { maxLength: 2 },
  ),
  hosts: fc.array(
    word.map(name => `${name}:10.0.0.9`),
    { maxLength: 2 },
  ),
  capAdd: fc.subarray(['CAP_CHOWN', 'CAP_NET_ADMIN']),
  sysctls: labels,
  securityOptions: fc.subarray([
    'no-new-privileges',
    'apparmor=unconfined',
    'seccomp=unconfined',
    'systempaths=unconfined',
  ]),
  healthcheck: maybe(
    fc.record({ test: fc.constant(['CMD', 'true']), intervalMs: ms, retries: small }),
  ),
  pidsLimit: maybe(fc.integer({ min: 1, max: 99 })),
  networkMode: fc.constantFrom('', 'host', 'none', 'service:vpn'),
  // These fields have no equivalent in Docker's JSON.
  privileged: fc.boolean(),
  pidMode: fc.constantFrom('', 'host', 'service:vpn'),
  shmSizeBytes: maybe(fc.integer({ min: 1, max: 1 << 30 })),
  devices: fc.array(fc.record({ pathOnHost: fc.constant('/dev/fuse') }), { maxLength: 1 }),
  deviceRequests: fc.array(
    fc.record({ driver: word, count: small, capabilities: fc.constant(['gpu']) }),
    { maxLength: 1 },
  ),
})
const task = fc.record({
  container,
  resources: maybe(
    fc.record({
      limits: fc.record({ nanoCpus: fc.integer({ min: 1, max: 1e9 }), memoryBytes: small }),
      reservations: maybe(
        fc.record({
          memoryBytes: fc.integer({ min: 1, max: 1 << 30 }),
          generic: fc.uniqueArray(fc.record({ kind: word, count: small.map(n => n + 1) }), {
            selector: each => each.kind,
            maxLength: 2,
          }),
        }),
      ),
    }),
  ),
  restart: maybe(
    fc.record({
      condition: fc.constantFrom(0, 1, 2),
      delayMs: ms.map(given => given + 1),
      maxAttempts: small,
      windowMs: ms,
    }),
  ),
  placement: maybe(
    fc.record({
      constraints: words,
      preferences: fc.array(fc.record({ spread: word }), { maxLength: 2 }),
      maxReplicasPerNode: small,
      strategy: fc.constantFrom(0, 1),
    }),
  ),
  networks: fc.uniqueArray(
    fc.record({ target: word, aliases: words, addresses: fc.constantFrom([], ['10.0.0.7']) }),
    { selector: each => each.target, maxLength: 2 },
  ),
  logDriver: maybe(fc.record({ name: word, options: labels })),
  forceUpdate: small,
})
const mode: fc.Arbitrary<object> = fc.oneof(
  fc.record({ replicated: fc.record({ replicas: small }), update, rollback: update }),
  fc.constant({ global: {} }),
  fc.record({ replicatedJob: fc.record({ maxConcurrent: some, totalCompletions: some }) }),
  fc.constant({ globalJob: {} }),
)
const hook = maybe(
  fc.record({
    command: fc.array(word, { minLength: 1, maxLength: 2 }),
    timeoutMs: ms,
    limits: maybe(fc.record({ nanoCpus: small, memoryBytes: small })),
  }),
)
const rollout = fc.record({
  dependsOn: fc.array(
    fc.record({
      service: word,
      condition: fc.constantFrom(0, 1, 2),
      optional: fc.boolean(),
      restart: fc.boolean(),
    }),
    { maxLength: 2 },
  ),
  waitLimitMs: ms,
  before: hook,
  after: hook,
  canary: maybe(fc.record({ tasks: some, bakeMs: ms, manual: fc.boolean() })),
})
const route = fc.record({
  host: word,
  match: fc.constantFrom(0, 1, 2),
  tls: fc.constantFrom(0, 1, 2, 3),
  port: small,
  h2c: fc.boolean(),
  stripPath: fc.boolean(),
  redirectHost: word,
  certificate: fc.array(fc.record({ secretId: word, secretName: word }), { maxLength: 2 }),
  allowHttp: fc.boolean(),
  requestHeaders: labels,
  responseHeaders: labels,
  allow: fc.constantFrom([], ['10.0.0.0/8']),
  basicAuth: maybe(fc.record({ users: fc.array(word), realm: word })),
  forwardAuth: maybe(
    fc.record({
      service: word,
      port: small,
      responseHeaders: fc.array(word),
      cookies: fc.array(word),
    }),
  ),
  backendTls: fc.boolean(),
  cors: maybe(
    fc.record({
      origins: fc.array(word),
      methods: fc.array(word),
      headers: fc.array(word),
      expose: fc.array(word),
      credentials: fc.boolean(),
      maxAgeSeconds: small,
    }),
  ),
  rewrites: fc.array(
    fc.record({
      prefix: word,
      exact: fc.boolean(),
      target: word,
      keepsRest: fc.boolean(),
      status: small,
    }),
  ),
  stickyCookie: word,
  fromLabels: fc.boolean(),
  middlewares: fc.array(word),
  closed: word,
})
const spec: fc.Arbitrary<ServiceSpec> = fc
  .record({
    annotations: fc.record({ name: word, labels }),
    task: task.map(given =>
      given.container.networkMode === '' ? given : { ...given, networks: [] },
    ),
    mode,
    drainWaitMs: maybe(ms),
    priority: maybe(fc.constantFrom(-7, 1, 1_000)),
    rebalance: maybe(fc.record({ auto: fc.boolean(), maxMoves: small })),
    autoscale: maybe(
      fc.record({ min: small, max: small, cpus: small, requests: small, suspended: fc.boolean() }),
    ),
    rollout: maybe(rollout),
    routes: fc.array(route, { maxLength: 2 }),
    endpoint: fc.record({
      mode: fc.constantFrom(0, 1),
      ports: fc.uniqueArray(port, { selector: each => each.target, maxLength: 3 }),
    }),
  })
  .map(({ mode: arm, ...rest }) => {
    const whole = make(v1.ServiceSpec, { ...rest, ...arm } as ServiceSpecInit)
    return withDefaults(whole)
  })

t.test('docker stack deploy can set the startup order with a label', async t => {
  const read = (order: string | undefined, before: ServiceSpec | null = null): ServiceSpec => {
    const Labels = {
      'com.docker.stack.namespace': 'shop',
      ...(order !== undefined && { 'io.skein.depends_on': order }),
    }
    const TaskTemplate = { ContainerSpec: { Image: 'web:1' } }
    return readServiceSpec({ Name: 'shop_web', Labels, TaskTemplate }, before)
  }
  const ordered = read('db=healthy, cache')
  t.match(ordered.rollout?.dependsOn, [
    { service: 'shop_db', condition: 1 },
    { service: 'shop_cache', condition: 0 },
  ])
  t.same(read(undefined, ordered).rollout?.dependsOn, [])
  t.equal(read(undefined).rollout, null)
  t.throws(() => read('db=well'), /must be one of started, healthy, completed; got "well"/)
})

/** The field names from moby's api/types/swarm that can appear in a spec. */
const GO_FIELDS = new Set(
  `Name Labels TaskTemplate Mode UpdateConfig RollbackConfig EndpointSpec Ports ContainerSpec Image Command Args Hostname Env Dir
  User Groups Privileges NoNewPrivileges AppArmor Seccomp SELinuxContext Init StopSignal TTY OpenStdin ReadOnly Mounts Type
  Source Target Consistency BindOptions Propagation NonRecursive CreateMountpoint VolumeOptions NoCopy DriverConfig Options
  Subpath TmpfsOptions SizeBytes StopGracePeriod Healthcheck Test Interval Timeout StartPeriod StartInterval Retries Hosts
  DNSConfig Nameservers Search Secrets Configs File UID GID SecretID SecretName ConfigID ConfigName Isolation Sysctls
  CapabilityAdd CapabilityDrop Ulimits Soft Hard OomScoreAdj Resources Limits Reservations NanoCPUs MemoryBytes Pids
  GenericResources DiscreteResourceSpec NamedResourceSpec Kind Value RestartPolicy Condition Delay MaxAttempts Window Placement
  Constraints Preferences Spread SpreadDescriptor MaxReplicas Platforms Architecture OS Networks Aliases DriverOpts LogDriver
  ForceUpdate Runtime Replicated Replicas Global ReplicatedJob MaxConcurrent TotalCompletions GlobalJob Parallelism
  FailureAction Monitor MaxFailureRatio Order Protocol TargetPort PublishedPort PublishMode`.split(
    /\s+/,
  ),
)
const MAPS = new Set(['Labels', 'Sysctls', 'Options', 'DriverOpts'])

/** Simulates a round trip through Go's structs, which drops unknown fields. */
function throughGo(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(throughGo)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value)
      .filter(([key]) => GO_FIELDS.has(key))
      .map(([key, field]) => [key, MAPS.has(key) ? field : throughGo(field)]),
  )
}

const written = (given: ServiceSpec): unknown =>
  JSON.parse(JSON.stringify(serviceSpecObject(given))) as unknown

t.test('a spec comes back unchanged from every client', async t => {
  await fc.assert(
    fc.property(spec, given => {
      assert.deepEqual(readServiceSpec(written(given), given), given)
      assert.deepEqual(readServiceSpec(throughGo(written(given)), given), given)
    }),
    { numRuns: 100 },
  )
  t.pass('100 random services')
})

t.test('a change through Go’s types keeps the fields that Go does not know', async t => {
  await fc.assert(
    fc.property(spec, word, (given, image) => {
      const body = throughGo(written(given)) as { TaskTemplate: { ContainerSpec: object } }
      Object.assign(body.TaskTemplate.ContainerSpec, { Image: `other-${image}` })
      const { task, ...rest } = readServiceSpec(body, given)
      const { task: before, ...restBefore } = given
      assert.deepEqual(rest, restBefore)
      const { container } = task ?? {}
      const { container: containerBefore } = before ?? {}
      assert.equal(container?.image, `other-${image}`)
      for (const field of [
        'privileged',
        'pidMode',
        'shmSizeBytes',
        'devices',
        'deviceRequests',
        'mounts',
      ] as const)
        assert.deepEqual(container?.[field], containerBefore?.[field], field)
      assert.deepEqual(task?.networks, before?.networks)
      assert.equal(task?.placement?.strategy ?? 0, before?.placement?.strategy ?? 0)
    }),
    { numRuns: 60 },
  )
  t.pass('60 random services')
})

t.test('a spec from another cluster is created from its JSON', async t => {
  await fc.assert(
    fc.property(spec, given => {
      assert.deepEqual(written(readServiceSpec(written(given), null)), written(given))
    }),
    { numRuns: 60 },
  )
  t.pass('60 random services')
})

t.test(
  'a moved directory is shown as its volume, and sending that back changes nothing',
  async t => {
    const bind = { type: MountType.BIND, source: '/srv/a/b', target: '/b', bindVolume: 'a/b' }
    const task = { container: { image: 'web', mounts: [bind] } }
    const spec = withDefaults(make(v1.ServiceSpec, { annotations: { name: 'web' }, task }))
    const json = JSON.stringify(serviceSpecObject(withTrueMounts({ spec }, ['a']).spec))
    t.match(json, '"Type":"volume","Source":"a","Target":"/b"')
    // Clients before API 1.45 drop the subpath.
    for (const text of [json, json.replace('"Subpath":"b",', '')])
      t.same(readServiceSpec(JSON.parse(text), spec, []).task, spec.task)
  },
)
