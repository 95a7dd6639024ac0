// Goal: a task is marked as outdated only if its spec has really changed, and spec diffs are
// readable.
// Method: start from one valid spec and apply one mutation per case.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { MountType, type ServiceSpecInit, TaskState, v1 } from '../../../proto/index.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import { describeChange, diffSpecs, replacesTasks } from '../../../services/spec/diff.ts'
import { summarizeSpecs } from '../../../services/spec/summary.ts'

type Container = NonNullable<NonNullable<ServiceSpecInit['task']>['container']>
type TaskInit = NonNullable<ServiceSpecInit['task']>
const web = (container: Container = {}, task: TaskInit = {}, rest: ServiceSpecInit = {}) =>
  withDefaults({
    annotations: { name: 'web' },
    ...rest,
    task: { ...task, container: { image: 'nginx:1', ...container } },
  })

t.test('a task is dirty only if a change affects what it runs', async t => {
  const spec = web({ env: ['A=1'] }, { placement: { constraints: ['node.role==worker'] } })
  const service = make(v1.Service, { id: 's', meta: { specVersion: 5 }, spec } as never)
  const task = make(v1.Task, {
    slot: 1,
    spec: spec.task,
    specVersion: 4,
    endpoint: { spec: spec.endpoint },
    nodeId: 'n',
    status: { state: TaskState.RUNNING },
    desiredState: TaskState.RUNNING,
  } as never)
  const node = make(v1.Node, { id: 'n' })
  const changed = (next: ReturnType<typeof web>) => ({ ...service, spec: next })
  t.notOk(isDirty(task, service), 'same spec, other version')
  t.ok(
    isDirty(
      task,
      changed(web({ env: ['A=2'] }, { placement: { constraints: ['node.role==worker'] } })),
    ),
  )
  t.notOk(
    isDirty({ ...task, specVersion: 5 }, changed(web({ env: ['A=2'] }))),
    'the spec version is compared first',
  )
  const relabelled = web(
    { env: ['A=1'] },
    { placement: { constraints: ['node.role==worker'] } },
    { annotations: { name: 'web', labels: { a: 'b' } }, replicated: { replicas: 9 } },
  )
  t.notOk(isDirty(task, changed(relabelled)), 'labels and replicas')
  const onManagers = changed(
    web({ env: ['A=1'] }, { placement: { constraints: ['node.role==manager'] } }),
  )
  const elsewhere = changed(web({ env: ['A=1'] }, { placement: { constraints: ['node.id==n'] } }))
  t.ok(isDirty(task, onManagers, node), 'the node no longer satisfies the constraints')
  t.notOk(isDirty(task, elsewhere, node), 'the node still satisfies the constraints')
  t.ok(isDirty(task, elsewhere), 'node unknown')
  const pull = changed(
    web(
      { env: ['A=1'], pull: { registryAuth: 'new' } },
      { placement: { constraints: ['node.role==worker'] } },
    ),
  )
  const listed = web(
    { env: ['A=1'], imagePlatforms: ['linux/amd64'] },
    { placement: { constraints: ['node.role==worker'] } },
  )
  t.notOk(isDirty(task, changed(listed)), 'the platforms of the same image became known')
  t.notOk(isDirty(task, pull), 'a running task has already pulled its image')
  t.ok(
    isDirty({ ...task, status: { ...task.status, state: TaskState.PREPARING } } as never, pull),
    'still pulling',
  )
  t.ok(
    isDirty(
      task,
      changed(
        web(
          { env: ['A=1'] },
          { placement: { constraints: ['node.role==worker'] } },
          { endpoint: { ports: [{ target: 80 }] } },
        ),
      ),
    ),
    'endpoint',
  )
})

t.test('a default log driver does not make a task dirty', async t => {
  const service = (container: Container, task: TaskInit = {}) =>
    make(v1.Service, { id: 's', meta: { specVersion: 2 }, spec: web(container, task) })
  const spec = { ...web().task, logDriver: { name: 'local', options: {} } }
  const endpoint = { spec: web().endpoint }
  const task = make(v1.Task, { id: 't', slot: 1, spec, endpoint, specVersion: 1 } as never)
  t.equal(isDirty(task, service({})), false, 'the log driver came from the cluster default')
  t.equal(isDirty(task, service({ image: 'nginx:2' })), true)
  t.equal(isDirty(task, service({}, { logDriver: { name: 'syslog' } })), true)
})

t.test('a diff is readable and hides credentials', async t => {
  const before = web({ env: ['A=1'], pull: { registryAuth: 's3cret' } })
  const after = web(
    { image: 'nginx:2', env: ['A=1', 'B=2'], pull: { registryAuth: 'other' } },
    {},
    { replicated: { replicas: 3 } },
  )
  const lines = diffSpecs(before, after).map(describeChange)
  t.same(lines.toSorted(), [
    'replicated.replicas: 1 → 3',
    'task.container.env[1]: + B=(hidden)',
    'task.container.image: nginx:1 → nginx:2',
    'task.container.pull.registryAuth: (hidden) → (changed)',
  ])
  t.notMatch(JSON.stringify(diffSpecs(web(), after)), /s3cret|other/)
  t.same(diffSpecs(before, before), [])
  t.ok(replacesTasks(before, after))
  t.notOk(replacesTasks(before, { ...before, annotations: null }))
  t.notOk(replacesTasks(before, web({ env: ['A=1'], pull: { registryAuth: 'other' } })))
})

t.test('a summary shows a mount of project files as one change', async t => {
  const at = { target: '/site', readOnly: true }
  const files = (digit: string) =>
    web({ mounts: [{ ...at, type: MountType.TMPFS, bundle: digit.repeat(64) }] })
  const volume = web({ mounts: [{ ...at, type: MountType.VOLUME, source: 'site' }] })
  for (const [before, text] of [
    [volume, 'site at /site →'],
    [files('a'), 'project files (aaaaaaaaaaaa) at /site →'],
    [web(), '+'],
  ] as const)
    t.same(summarizeSpecs(before, files('b')).map(describeChange), [
      `task.container.mounts[0]: ${text} project files (bbbbbbbbbbbb) at /site`,
    ])
})
