// Goal: a new revision passes through its phases and always ends up promoted or reverted.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  NodeAvailability,
  RolloutPhase,
  RolloutVerdict,
  type Service,
  type ServiceSpecInit,
  type Task,
  TaskState,
  UpdateState,
  v1,
} from '../../../../proto/index.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND, type World } from '../../world.ts'
import { aCluster, CANARY, MINUTE, THREE } from './cluster.ts'

const { DEPENDENCY_STARTED, DEPENDENCY_HEALTHY, DEPENDENCY_COMPLETED } = DependencyCondition

/** Makes the tasks that match `isOne` end in the given state. */
function ends(w: World, isOne: (task: Task) => boolean, state: TaskState): void {
  for (const agent of w.agents.values()) {
    const usual = agent.outcome
    agent.outcome = task => (isOne(task) ? state : usual(task))
  }
}

const ofImage =
  (image: string) =>
  (task: Task): boolean =>
    task.spec?.container?.image === image

const needs = (service: string, condition: DependencyCondition) => ({
  dependsOn: [{ service, condition }],
  waitLimitMs: MINUTE,
})

t.test('a first revision waits for its dependencies, but restarts do not', async t => {
  const { w, service, deploy, images } = await aCluster(t)
  await deploy('web', 'web:1', needs('db', DEPENDENCY_HEALTHY))
  t.match(service('web').rollout, {
    phase: RolloutPhase.ROLLOUT_WAITING,
    message:
      'waiting for db: healthy (there is no such service, or another stack has taken its name)',
  })
  t.same(w.tasks(service('web').id), [])
  ends(w, ofImage('db:1'), TaskState.STARTING)
  await deploy('db', 'db:1', null)
  await w.run(2 * MINUTE)
  t.match(service('web').rollout, { message: 'waiting for db: healthy (starting)' })
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await deploy('db', 'db:2', null)
  await w.run(10 * SECOND)
  t.same(images('web'), ['web:1'])
  t.match(service('web').rollout, {
    phase: RolloutPhase.ROLLOUT_ENDED,
    verdict: RolloutVerdict.ROLLOUT_PROMOTED,
    message: /^started; waited \S+ for db$/,
  })
})

t.test(
  'updates a service after its dependency, and reverts if the dependency stays unhealthy',
  async t => {
    const { w, control, service, deploy, images } = await aCluster(t)
    await deploy('db', 'db:1', null)
    await deploy('web', 'web:1', needs('db', DEPENDENCY_HEALTHY))
    await w.run(10 * SECOND)
    ends(w, ofImage('db:2'), TaskState.STARTING)
    await deploy('web', 'web:2', needs('db', DEPENDENCY_HEALTHY))
    await w.run(10 * SECOND)
    t.same(images('web'), ['web:2'], 'db is already healthy')
    await deploy('db', 'db:2', null)
    await deploy('web', 'web:3', needs('db', DEPENDENCY_HEALTHY))
    t.match(service('web'), {
      updateStatus: { state: UpdateState.UPDATING, message: 'waiting for db: healthy (starting)' },
    })
    await control.updateService(
      { id: 'web', specVersion: 0, spec: scaled(service('web'), 3), rollback: false },
      caller,
    )
    await w.run(2 * SECOND)
    t.same(images('web'), ['web:2', 'web:2', 'web:2'], 'scaling is not delayed')
    await w.run(MINUTE)
    t.match(service('web'), {
      spec: { task: { container: { image: 'web:2' } }, replicated: { replicas: 3 } },
      updateStatus: { state: UpdateState.ROLLBACK_COMPLETED },
      rollout: {
        verdict: RolloutVerdict.ROLLOUT_REVERTED,
        message: 'rolled back: waited 1m0s for db: healthy (starting)',
      },
    })
    t.same(images('web'), ['web:2', 'web:2', 'web:2'])
  },
)

function scaled({ spec }: Service, replicas: number): Service['spec'] {
  return spec && ({ ...spec, mode: 'replicated', replicated: { replicas } } as Service['spec'])
}

t.test('supports the started and completed conditions, and rejects dependency cycles', async t => {
  const { w, control, deploy, images } = await aCluster(t)
  await deploy('web', 'web:1', needs('seed', DEPENDENCY_COMPLETED))
  await deploy('side', 'side:1', needs('seed', DEPENDENCY_STARTED))
  ends(w, ofImage('seed:1'), TaskState.RUNNING)
  await deploy('seed', 'seed:1', null, { replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } })
  await w.run(5 * SECOND)
  t.same([images('web'), images('side')], [[], ['side:1']])
  const [task] = w.tasks(w.store.view(tx => tx.byName('service', 'seed')[0]?.id ?? ''))
  if (task) w.agent(task.nodeId).report(task, TaskState.COMPLETE)
  await w.run(5 * SECOND)
  t.same(images('web'), ['web:1'])
  await t.rejects(
    control.createService(
      { spec: aSpec('loop', { rollout: { dependsOn: [{ service: 'loop' }] } }) },
      caller,
    ),
    { code: 'InvalidArgument', message: /cannot depend on itself/ },
  )
  await deploy('a', 'a:1', needs('b', DEPENDENCY_STARTED))
  await t.rejects(deploy('b', 'b:1', needs('a', DEPENDENCY_STARTED)), {
    code: 'InvalidArgument',
    message: 'service b: depends_on has a dependency cycle: b → a → b',
  })
})

t.test('a hook runs once before the update, and its failure changes nothing', async t => {
  const { w, control, service, deploy, images } = await aCluster(t)
  const hook = { before: { command: ['migrate'] } }
  const runs = () => w.tasks(service('web-before').id)
  await deploy('web', 'web:1', hook)
  await w.run(5 * SECOND)
  t.same(images('web'), ['web:1'])
  t.match(runs(), [{ spec: { container: { image: 'web:1', args: ['migrate'] } }, slot: 1 }])
  await control.updateService(
    { id: 'web', specVersion: 0, spec: scaled(service('web'), 2), rollback: false },
    caller,
  )
  await w.run(5 * SECOND)
  t.equal(runs().length, 1, 'only a revision that replaces tasks runs it')

  const before = w.running(service('web').id).map(({ id }) => id)
  ends(w, task => task.serviceName === 'web-before', TaskState.FAILED)
  await deploy('web', 'web:2', hook, { replicated: { replicas: 2 } })
  await w.run(MINUTE)
  t.same(
    w.running(service('web').id).map(({ id }) => id),
    before,
  )
  t.match(service('web'), {
    spec: { task: { container: { image: 'web:1' } } },
    rollout: { failed: true, message: /^rolled back: the "before" hook failed: / },
  })
  t.equal(runs().filter(task => ofImage('web:2')(task)).length, 1, 'it is not restarted')
  const { revisions } = await control.listRevisions({ id: 'web' }, caller)
  t.ok(revisions?.some(({ result }) => result?.startsWith('rolled back: the "before" hook')))

  await control.removeService({ id: 'web' }, caller)
  await w.run(SECOND)
  t.equal(service('web-before'), undefined)
})

t.test('the hooks of two deploys never run concurrently, and a hook has a timeout', async t => {
  const { w, service, deploy, images } = await aCluster(t)
  await deploy('web', 'web:0', null)
  ends(w, task => task.serviceName === 'web-before', TaskState.STARTING)
  const hook = { before: { command: ['migrate'], timeoutMs: MINUTE } }
  await deploy('web', 'web:1', hook)
  await deploy('web', 'web:2', hook)
  const atWork = () =>
    w.tasks(service('web-before').id).filter(task => (task.status?.state ?? 0) <= TaskState.RUNNING)
  t.equal(atWork().length, 1)
  t.match(service('web').rollout, {
    message: 'waiting for the "before" hook of an earlier revision to finish',
  })
  for (const agent of w.agents.values())
    agent.outcome = ({ desiredState: wanted }) =>
      wanted === TaskState.COMPLETE ? TaskState.COMPLETE : TaskState.RUNNING
  await w.run(MINUTE + 5 * SECOND)
  t.equal(w.tasks(service('web-before').id).length, 1, 'tasks of earlier runs are removed')
  await w.run(10 * SECOND)
  t.same(images('web'), ['web:2'])
})

t.test('a hook after the update runs when it is complete', async t => {
  const { w, service, deploy, images } = await aCluster(t)
  const seen: string[] = []
  ends(
    w,
    task => task.serviceName === 'web-after' && seen.push(images('web').join()) > 0,
    TaskState.FAILED,
  )
  await deploy('web', 'web:1', null, { replicated: { replicas: 2 } })
  await deploy('web', 'web:2', { after: { command: ['warm'] } }, { replicated: { replicas: 2 } })
  await w.run(30 * SECOND)
  t.same(seen, ['web:2,web:2'])
  t.match(service('web').rollout, {
    phase: RolloutPhase.ROLLOUT_ENDED,
    verdict: RolloutVerdict.ROLLOUT_PROMOTED,
    failed: true,
    message: /^completed; the "after" hook failed/,
  })
  t.same(images('web'), ['web:2', 'web:2'])
})

t.test('a healthy canary is promoted despite a drain, scaling and a leader change', async t => {
  const { w, control, service, deploy, images } = await aCluster(t)
  await deploy('web', 'web:1', CANARY, THREE)
  await deploy('web', 'web:2', CANARY, THREE)
  await w.run(5 * SECOND)
  t.same(images('web'), ['web:1', 'web:1', 'web:1', 'web:2'])
  const canary = () => w.running(service('web').id).find(ofImage('web:2'))
  const nodeId = canary()?.nodeId ?? ''
  await w.store.update(tx => {
    const node = tx.get('node', nodeId)
    if (node?.spec)
      tx.update('node', { ...node, spec: { ...node.spec, availability: NodeAvailability.DRAIN } })
  })
  await w.run(20 * SECOND)
  t.not(canary()?.nodeId, nodeId)
  t.same(images('web'), ['web:1', 'web:1', 'web:1', 'web:2'])
  await control.updateService(
    { id: 'web', specVersion: 0, spec: scaled(service('web'), 4), rollback: false },
    caller,
  )
  await w.run(5 * SECOND)
  t.same(images('web'), ['web:1', 'web:1', 'web:1', 'web:1', 'web:2'])
  await w.stop()
  for (const loop of w.parts.loops) loop.start()
  for (const id of w.agents.keys()) w.connect(id)
  await w.until(() => images('web').filter(image => image === 'web:2').length === 4, 3 * MINUTE)
  await w.run(30 * SECOND)
  t.same(images('web'), ['web:2', 'web:2', 'web:2', 'web:2'])
  t.match(service('web').rollout, {
    verdict: RolloutVerdict.ROLLOUT_PROMOTED,
    message: 'completed; canary: 1 new task (alongside 4 old) ran for 1m0s, none failed',
  })
})

t.test(
  'a canary that fails or is unschedulable is reverted, and the other tasks keep running',
  async t => {
    const { w, service, deploy, images } = await aCluster(t)
    await deploy('web', 'web:1', null, THREE)
    const before = w.running(service('web').id).map(({ id }) => id)
    await deploy('web', 'web:2', CANARY, THREE)
    await w.run(30 * SECOND)
    const canary = w.running(service('web').id).find(ofImage('web:2'))
    if (canary) w.agent(canary.nodeId).report(canary, TaskState.FAILED)
    await w.run(10 * SECOND)
    const isAsBefore = (): void => {
      t.same(
        w.running(service('web').id).map(({ id }) => id),
        before,
      )
      t.match(service('web'), {
        spec: { task: { container: { image: 'web:1' } } },
        updateStatus: { state: UpdateState.ROLLBACK_COMPLETED },
        rollout: { verdict: RolloutVerdict.ROLLOUT_REVERTED },
      })
    }
    isAsBefore()
    t.match(
      service('web').rollout?.message,
      /^rolled back: canary: 1 of 1 new task \(alongside 3 old\) failed: web\.4 /,
    )

    ends(w, ofImage('web:3'), TaskState.STARTING)
    await deploy('web', 'web:3', CANARY, THREE)
    await w.run(MINUTE + 10 * SECOND)
    isAsBefore()
    t.match(service('web').rollout?.message, /did not start within 1m0s/)
    t.same(images('web'), ['web:1', 'web:1', 'web:1'])
  },
)

t.test(
  'users can promote or revert a canary, and another update or a rollback ends it',
  async t => {
    const { w, control, service, deploy, images } = await aCluster(t)
    const manual = { canary: { tasks: 2, manual: true } }
    const old = ['web:1', 'web:1', 'web:1']
    await deploy('web', 'web:1', null, THREE)
    await t.rejects(control.decideRollout({ id: 'web', promote: true }, caller), {
      code: 'FailedPrecondition',
      message: 'service web: no revision is waiting to be promoted or rolled back',
    })
    const revert = () => ({
      id: 'web',
      promote: false,
      specVersion: service('web').meta?.specVersion ?? 0,
    })
    const outdated = revert()
    await deploy('web', 'web:2', manual, THREE)
    const current = revert()
    await w.run(6 * MINUTE)
    await t.rejects(control.decideRollout(outdated, caller), { code: 'Aborted' })
    t.same(images('web'), [...old, 'web:2', 'web:2'])
    await control.decideRollout(current, caller)
    await w.run(10 * SECOND)
    t.same(images('web'), old)

    await deploy('web', 'web:3', manual, THREE)
    await deploy('web', 'web:4', manual, THREE)
    await w.run(20 * SECOND)
    t.same(images('web'), [...old, 'web:4', 'web:4'])
    await control.updateService({ id: 'web', specVersion: 0, spec: null, rollback: true }, caller)
    await w.run(20 * SECOND)
    t.same(images('web'), old)

    await deploy('web', 'web:5', manual, THREE)
    await control.decideRollout({ id: 'web', promote: true }, caller)
    await w.run(60 * SECOND)
    t.same(images('web'), ['web:5', 'web:5', 'web:5'])
  },
)

t.test('a deploy shows the phases and restarts the dependents of a replaced service', async t => {
  const { w, control, images } = await aCluster(t)
  const stack = async (db: string, dryRun = false) => {
    const spec = (name: string, image: string, rollout: ServiceSpecInit['rollout']) =>
      aSpec(`shop_${name}`, { task: { container: { image } }, rollout })
    const answer = await control.deployStack(
      make(v1.DeployStackRequest, {
        name: 'shop',
        dryRun,
        services: [
          spec('web', 'web:1', {
            dependsOn: [{ service: 'shop_db', condition: DEPENDENCY_HEALTHY, restart: true }],
            before: { command: ['migrate', 'all'] },
          }),
          spec('db', db, null),
        ],
      }),
      caller,
    )
    await w.run(20 * SECOND)
    return Object.fromEntries((answer.steps ?? []).map(step => [step.name, step.details]))
  }
  t.same(await stack('db:1', true), {
    shop_web: ['waits for shop_db healthy', 'before: (hidden)'],
    shop_db: [],
  })
  await stack('db:1')
  t.same([images('shop_db'), images('shop_web')], [['db:1'], ['web:1']])
  const before = w.running(w.store.view(tx => tx.byName('service', 'shop_web')[0]?.id ?? ''))
  t.same(
    await stack('db:1'),
    { shop_web: [], shop_db: [] },
    "the hook's job is not listed as part of the stack",
  )
  t.match(await stack('db:2'), { shop_web: ['restarts after shop_db'] })
  t.same(images('shop_db'), ['db:2'])
  const after = w.running(w.store.view(tx => tx.byName('service', 'shop_web')[0]?.id ?? ''))
  t.not(after[0]?.id, before[0]?.id)
})

/** Lets tasks of `db` run after an early probe. Returns a function that passes the engine's probe. */
function probedEarly(w: World): () => void {
  const isProbed = new Set<string>()
  const isDb = (task: Task): boolean => task.serviceName === 'db'
  for (const agent of w.agents.values())
    agent.details = task =>
      isDb(task) ? { container: { health: isProbed.has(task.id) ? 'healthy' : 'starting' } } : {}
  return () => {
    for (const agent of w.agents.values()) {
      for (const { id } of agent.tasks.values()) isProbed.add(id)
      agent.repeatReports()
    }
  }
}

t.test("a dependent waits for the engine's first passing probe, whatever the interval", async t => {
  const { w, service, deploy, images } = await aCluster(t)
  const pass = probedEarly(w)
  for (const version of [1, 2]) {
    await deploy('db', `db:${version}`, null)
    await deploy('web', `web:${version}`, { ...needs('db', DEPENDENCY_HEALTHY), waitLimitMs: 0 })
    await deploy('log', `log:${version}`, needs('db', DEPENDENCY_STARTED))
    await w.run(11 * MINUTE)
    t.same([images('web'), images('log')], [version === 1 ? [] : ['web:1'], [`log:${version}`]])
    t.match(service('web').rollout?.message, /^waiting for db: healthy \(running.*health check/)
    pass()
    await w.run(20 * SECOND)
    t.same(images('web'), [`web:${version}`])
  }
})

t.test("an after hook waits for the engine's first passing probe", async t => {
  const { w, deploy } = await aCluster(t)
  const pass = probedEarly(w)
  const hasHook = (): boolean =>
    w.store.view(tx => tx.list('task')).some(task => task.serviceName === 'db-after')
  await deploy('db', 'db:1', { after: { command: ['import'] } })
  await w.run(MINUTE)
  t.notOk(hasHook())
  pass()
  await w.run(SECOND)
  t.ok(hasHook())
})
