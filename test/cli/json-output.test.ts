// Goal: plans, diffs and `why` print the JSON that docs/reference/json-output.md describes, and
// nothing else.
// Method: run CLI commands against the real control API or a fake daemon, and parse their output.
import { join } from 'node:path'
import protobuf from 'protobufjs'
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { SPEC_ENUM_FIELDS } from '../../services/spec/enum-fields.ts'
import { aTask } from './builders.ts'
import { realControl } from './real-control.ts'
import { started } from './started.ts'

const stackFile = (order: string, extra = ''): string =>
  `name: shop\nservices:\n  web:\n    image: img:1\n    deploy: { update_config: { order: ${order} } }\n${extra}`
const json = ({ stdout }: { readonly stdout: string }): unknown => JSON.parse(stdout)

t.test('plans and diffs list the changed fields, with enum values by name', async t => {
  const { skein, files, store } = await realControl(t)
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  files.set('/f.yml', stackFile('stop-first'))
  await skein('deploy', '-d', '/f.yml')
  files.set('/f.yml', stackFile('start-first', '  db: { image: img:1 }\n'))
  const orders = ['update.order', 'rollback.order']
  const Fields = orders.map(Path => ({ Path, Before: 'stop-first', After: 'start-first' }))
  const plan = await skein('deploy', '--dry-run', '--exit-code', '--format', 'json', '/f.yml')
  const step = {
    VersionName: '',
    Location: '',
    ReplacesTasks: false,
    Fields: [],
    Details: [],
    Effects: null,
    Marks: [],
  }
  const effects = (Order: string, OnFailure: string) => ({
    Effects: {
      Order,
      Interrupts: false,
      HoldsRequests: false,
      OnFailure,
      Data: [],
      UpdatedTag: '',
    },
  })
  const Details = orders.map(path => `${path}: stop-first → start-first`)
  t.equal(plan.code, 2)
  t.strictSame(json(plan), {
    Stack: 'shop',
    HasChanges: true,
    Steps: [
      { ...step, Kind: 'network', Name: 'shop_default', Action: 'keep' },
      {
        ...step,
        Kind: 'service',
        Name: 'shop_web',
        Action: 'update',
        Fields,
        Details,
        ...effects('no-restart', 'not-watched'),
      },
      {
        ...step,
        Kind: 'service',
        Name: 'shop_db',
        Action: 'create',
        ...effects('start', 'new-service'),
      },
    ],
  })
  t.match(await skein('deploy', '--format', 'json', '/f.yml'), { code: 125, stderr: /--dry-run/ })
  t.match(await skein('deploy', '--dry-run', '--format', 'yaml', '/f.yml'), { code: 125 })

  await skein('deploy', '-d', '/f.yml')
  const update = { Kind: 'service', Name: 'shop_web', Action: 'update', Fields }
  t.strictSame(json(await skein('stack', 'diff', '--format', 'json', 'shop')), {
    From: 1,
    To: 2,
    Changes: [{ Kind: 'service', Name: 'shop_db', Action: 'create', Fields: [] }, update],
  })
  const diff = await skein('service', 'diff', '--format', 'json', 'shop_web')
  t.strictSame(json(diff), { From: 1, To: 2, Changes: [update] })
  const back = ['stack', 'rollback', '--to', '1', '--dry-run', 'shop', '--format']
  t.match(await skein(...back, '{{.HasChanges}}'), { stdout: /^true\n$/ })

  await skein('service', 'update', '-d', '--mount-add', 'type=tmpfs,target=/t', 'shop_web')
  t.match((await skein('service', 'diff', 'shop_web')).stdout, /"type":"tmpfs"/)
})

t.test('every enum value in a service spec has a name', async t => {
  const root = protobuf.loadSync(join(import.meta.dirname, '../../proto/specs.proto')).resolveAll()
  const enumsOf = (type: protobuf.Type, prefix: string): [string, number][] =>
    type.fieldsArray.flatMap(({ name, resolvedType: inner }): [string, number][] => {
      if (inner instanceof protobuf.Enum) return [[prefix + name, Object.keys(inner.values).length]]
      return inner ? enumsOf(inner, `${prefix}${name}.`) : []
    })
  t.strictSame(
    Object.fromEntries([...SPEC_ENUM_FIELDS].map(([path, names]) => [path, names.length])),
    Object.fromEntries(enumsOf(root.lookupType('ServiceSpec'), '')),
  )
})

t.test('why reports each slot with its task and explanation', async t => {
  const { daemon, skein } = await started(t)
  const pending = { id: 't1', state: TaskState.PENDING, nodeId: '' }
  daemon.onWrite = service => daemon.putTask(aTask(service, pending))
  await skein('service', 'create', '-d', '--name', 'gpu', '--replicas', '2', 'img:1')
  const slot = {
    Name: 'gpu.1',
    Task: { ID: 't1', Node: '', State: 'pending', DesiredState: 'running', ExitCode: null },
    Explanation: {
      Nodes: [{ Node: 'host-n1', Fits: false, Failures: [{ Reason: 'gpu label missing' }] }],
      Suggestions: [{ Command: 'skein node update --label-add gpu=true host-n1', WouldPlace: 2 }],
    },
  }
  t.has(json(await skein('why', '--format', 'json', 'gpu')), {
    Service: { Name: 'gpu', Running: 0, Desired: 2 },
    Slots: [slot, { Name: 'gpu.2', Task: null, Explanation: null }],
    OmittedSlots: 0,
  })
  t.has(json(await skein('why', '--format', 'json', 'gpu.1')), { Service: null, Slots: [slot] })
})
