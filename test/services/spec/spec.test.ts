// Goal: defaults match Swarm's, and validation errors give the object, field and remedy.
// Method: start from one valid spec, apply one mutation per case, compare exact error messages, and
// check idempotence.
import t from 'tap'
import {
  EndpointMode,
  MountType,
  type ServiceSpecInit,
  UpdateFailureAction,
  UpdateOrder,
  VolumeLocality,
} from '../../../proto/index.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { validateService } from '../../../services/spec/validate.ts'

type Container = NonNullable<NonNullable<ServiceSpecInit['task']>['container']>
type TaskInit = NonNullable<ServiceSpecInit['task']>
const web = (container: Container = {}, task: TaskInit = {}, rest: ServiceSpecInit = {}) =>
  withDefaults({
    annotations: { name: 'web' },
    ...rest,
    task: { ...task, container: { image: 'nginx:1', ...container } },
  })

t.test('applies Swarm’s defaults', async t => {
  const spec = withDefaults({ annotations: { name: 'web' } })
  t.match(spec, {
    mode: 'replicated',
    replicated: { replicas: 1 },
    task: {
      container: { stopGraceMs: 10_000 },
      restart: { condition: 0, delayMs: 5000, maxAttempts: 0 },
    },
    update: {
      parallelism: 1,
      delayMs: 0,
      monitorMs: 5000,
      failureAction: 0,
      maxFailureRatio: 0,
      order: 0,
    },
    rollback: { parallelism: 1, monitorMs: 5000 },
    endpoint: { mode: 0, ports: { length: 0 } },
  })
  t.same(withDefaults(spec), spec, 'idempotent')
  t.match(withDefaults({ replicated: { replicas: 0 } }), { replicated: { replicas: 0 } })
  t.match(withDefaults({ replicated: {} }), { replicated: { replicas: 1 } })
  t.match(withDefaults({ update: { parallelism: 0 } }).update, { parallelism: 0, monitorMs: 5000 })
  t.match(withDefaults({ update: { monitorMs: 0 } }).update, { monitorMs: 0 })
  t.match(withDefaults({ task: { restart: { maxAttempts: 2 } } }).task?.restart, {
    delayMs: 5000,
    maxAttempts: 2,
  })
  const job = withDefaults({ replicatedJob: { maxConcurrent: 3 } })
  t.match(job, {
    mode: 'replicatedJob',
    replicatedJob: { maxConcurrent: 3, totalCompletions: 3 },
    update: null,
    rollback: null,
  })
  t.equal(withDefaults({ global: {} }).mode, 'global')
  t.same(
    web({
      secrets: [{ secretName: 'pw' }, { secretName: 'x', file: { name: 'y', mode: 0 } }],
    }).task?.container?.secrets.map(s => s.file),
    [
      { name: 'pw', uid: '0', gid: '0', mode: 0o444, onChange: '', writable: false },
      { name: 'y', uid: '0', gid: '0', mode: 0, onChange: '', writable: false },
    ],
  )
})

t.test('accepts valid services', async t => {
  const good = [
    web(),
    web({ image: 'localhost:5000/a/b_c:v1@sha256:' + 'a'.repeat(64) }),
    web({ env: ['A', 'B=', 'C={{.Task.Slot}}', 'D=multi\nline'], hostname: '{{.Service.Name}}' }),
    web({
      mounts: [
        {
          type: MountType.VOLUME,
          source: 'd-{{.Task.Slot}}',
          target: '/d',
          volumeLocality: VolumeLocality.PREFERRED,
        },
        { type: MountType.BIND, source: '/a', target: '/b' },
        { type: MountType.TMPFS, target: '/t', tmpfsSizeBytes: 1 },
      ],
    }),
    web({
      healthcheck: { test: ['CMD', 'x'] },
      hosts: ['db:10.0.0.1', 'v6:::1'],
      ulimits: [{ name: 'nofile', soft: 1, hard: 2 }],
      capAdd: ['NET_ADMIN'],
    }),
    web({
      secrets: [{ secretName: 'a' }, { secretName: 'a', file: { name: 'b' } }],
      configs: [{ configName: 'a' }],
    }),
    web(
      {},
      { networks: [{ target: 'n', addresses: ['172.38.0.1{{.Task.Slot}}'] }] },
      { replicated: { replicas: 6 } },
    ),
    web(
      {},
      {},
      {
        endpoint: {
          ports: [
            { target: 80 },
            { target: 80 },
            { target: 80, published: 8080 },
            { target: 53, published: 8080, protocol: 1 },
          ],
        },
      },
    ),
  ]
  for (const spec of good) t.doesNotThrow(() => validateService(spec))
})

t.test('rejects invalid services with the field and reason', async t => {
  const port = { target: 80, published: 8080 }
  const table: readonly (readonly [ReturnType<typeof web>, string])[] = [
    [withDefaults({}), 'service: a name is required'],
    [web({}, {}, { annotations: { name: 'a b' } }), 'service: invalid name "a b"'],
    [web({ image: '' }), 'service web: task.container.image: image reference must be provided'],
    [
      web({ image: 'Nginx:1' }),
      'service web: task.container.image: "Nginx:1" is not a valid repository/tag',
    ],
    [
      web({
        mounts: [
          { type: 1, target: '/a' },
          { type: 1, source: 'v', target: 'x' },
        ],
      }),
      'service web: task.container.mounts[1].target: must be an absolute path',
    ],
    [
      web({
        mounts: [
          { type: 1, target: '/a' },
          { type: 1, target: '/a/' },
        ],
      }),
      'task.container.mounts[1].target: duplicate mount point "/a/"',
    ],
    [
      web({ mounts: [{ target: '/a' }] }),
      'task.container.mounts[0].source: is required for a bind mount',
    ],
    [
      web({ mounts: [{ type: 1, source: './x', target: '/a' }] }),
      'invalid volume name "./x"; use a bind mount for a host path',
    ],
    [
      web({ mounts: [{ type: 2, source: 'x', target: '/a' }] }),
      'mounts[0].source: must not be set for a tmpfs mount',
    ],
    [
      web({ mounts: [{ source: '/x', target: '/a', volumeDriver: 'nfs' }] }),
      'mounts[0]: volume options are not allowed for this mount type',
    ],
    [
      web({ mounts: [{ type: 1, source: '{{nope}}', target: '/a' }] }),
      'mounts[0].source: template: expansion:1: function "nope" not defined',
    ],
    [web({ env: ['=x'] }), 'task.container.env[0]: "=x" must have the form KEY or KEY=value'],
    [web({ env: ['A={{.X'] }), 'task.container.env[0]: template: expansion:1: unclosed action'],
    [web({ dir: 'x' }), 'working directory "x" must be an absolute path'],
    [
      web({ healthcheck: { test: ['curl'] } }),
      'healthcheck.test: must start with CMD, CMD-SHELL or NONE',
    ],
    [
      web({ healthcheck: { intervalMs: -1 } }),
      'healthcheck.intervalMs: must not be negative, got -1',
    ],
    [
      web({
        secrets: [
          { secretName: 'a', file: { name: 't' } },
          { secretName: 'b', file: { name: '/run/secrets/t' } },
        ],
      }),
      "secret references 'a' and 'b' have a conflicting target: '/run/secrets/t'",
    ],
    [web({ secrets: [{}] }), 'task.container.secrets[0]: must specify a secret'],
    [
      web({ configs: [{ configName: 'c', file: { name: 'c', uid: 'root' } }] }),
      'configs[0].file.uid: must be a number, got "root"',
    ],
    [web({ hosts: ['db'] }), 'hosts[0]: "db" must have the form HOST:IP'],
    [
      web({ ulimits: [{ name: 'nofile', soft: 3, hard: 2 }] }),
      'soft limit 3 of "nofile" is above the hard limit 2',
    ],
    [
      web({}, { placement: { constraints: ['node.id==a', 'nod.id==a'] } }),
      'task.placement.constraints[1]: invalid constraint "nod.id==a": unknown key',
    ],
    [
      web({}, { resources: { limits: { nanoCpus: 1 } } }),
      'task.resources.limits.nanoCpus: invalid cpu value 1e-9: Must be at least 0.001',
    ],
    [
      web({}, { resources: { reservations: { memoryBytes: 1 } } }),
      'task.resources.reservations.memoryBytes: invalid memory value 1: Must be at least 4MiB',
    ],
    [web({}, { resources: { swapBytes: 1 } }), 'memory swap provided, but no memory-limit was set'],
    [
      web({}, { resources: { reservations: { generic: [{ kind: 'gpu', count: 0 }] } } }),
      '"gpu" must be at least 1',
    ],
    [web({}, { restart: { delayMs: -1 } }), 'task.restart.delayMs: must not be negative'],
    [
      web({}, { networks: [{ target: 'n' }, { target: 'n' }] }),
      'task.networks[1].target: is already attached to network n',
    ],
    [
      web({}, { networks: [{ target: 'n', addresses: ['10.0.0.1', '10.0.0.300'] }] }),
      'task.networks[0].addresses[1]: invalid IPv4 address "10.0.0.300"',
    ],
    [
      web({}, { networks: [{ target: 'n', addresses: ['10.0.0.1', '10.0.0.1'] }] }),
      'slots 1 and 2 have the same address 10.0.0.1',
    ],
    [
      web(
        {},
        { networks: [{ target: 'n', addresses: ['10.0.0.25{{.Task.Slot}}'] }] },
        { replicated: { replicas: 6 } },
      ),
      'addresses[0]: invalid IPv4 address "10.0.0.256"',
    ],
    [
      web({}, { networks: [{ target: 'n', addresses: ['10.0.0.1'] }] }, { global: {} }),
      'static IP addresses are assigned per slot, and a global service has no slots',
    ],
    [
      web(
        {},
        { networks: [{ target: 'n', addresses: ['10.0.0.1'] }] },
        { update: { order: UpdateOrder.START_FIRST } },
      ),
      'update.order: start-first runs the old and new task at the same time',
    ],
    [
      web({}, {}, { update: { maxFailureRatio: 1.5 } }),
      'update.maxFailureRatio: must be between 0 and 1, got 1.5',
    ],
    [
      web({}, {}, { rollback: { failureAction: UpdateFailureAction.FAILURE_ROLLBACK } }),
      'rollback.failureAction: a rollback cannot be rolled back',
    ],
    [web({}, {}, { replicatedJob: {}, update: {} }), 'Jobs may not have an update config'],
    [
      web({}, { placement: { maxReplicasPerNode: 1 } }, { global: {} }),
      'task.placement.maxReplicasPerNode: is only supported for replicated services',
    ],
    [
      web({}, {}, { endpoint: { ports: [port, { ...port, target: 81 }] } }),
      'endpoint.ports[1]: duplicate published port: *:8080->81/tcp conflicts with endpoint.ports[0]',
    ],
    [
      web({}, {}, { endpoint: { ports: [{ target: 70000 }] } }),
      'endpoint.ports[0].target: must be between 1 and 65535, got 70000',
    ],
    [
      web({}, {}, { endpoint: { mode: EndpointMode.DNSRR, ports: [port] } }),
      "port published with ingress mode can't be used with dnsrr mode",
    ],
    [
      web({ networkMode: 'host' }, {}, { endpoint: { ports: [port] } }),
      'ports cannot be published for tasks with network mode host',
    ],
  ]
  for (const [spec, message] of table)
    t.throws(() => validateService(spec), { code: 'InvalidArgument', message }, message)
})

t.test('rejects malicious names and images', async t => {
  // If the regular expression backtracked on these inputs, the test would time out.
  for (const name of [`${'a'.repeat(62)}!`, 'a-'.repeat(31)])
    t.throws(() => validateService(web({}, {}, { annotations: { name } })))
  t.throws(() => validateService(web({ image: `${'a-'.repeat(250)}` })))
})
