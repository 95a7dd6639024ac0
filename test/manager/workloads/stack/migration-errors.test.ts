// Goal: a migration or hook that fails is stored as failed and fails its deploy, unless that deploy
// was told to ignore the error. Its dependents then work as usual.
// Method: run the leader's loops in virtual time, with migrations that exit with code 1.
import t, { type Test } from 'tap'
import { nodesById } from '../../../../manager/state/nodes-by-id.ts'
import {
  DependencyCondition,
  type DeployStackRequestInit,
  DeployState,
  NodeAvailability,
  RestartCondition,
  type ServiceSpecInit,
  TaskState,
} from '../../../../proto/index.ts'
import { byAge, observedState } from '../../../../services/task/task.ts'
import { serviceFinding } from '../../../../services/status/services.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, HOOK, spec } from './fixture.ts'

const IGNORING = { ignoreMigrationErrors: true }
const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
/** How `migrate` is declared. A hook needs no such service. */
const KINDS: Readonly<Record<string, ServiceSpecInit | undefined>> = {
  'a retried service': { task: { restart: { condition: RestartCondition.ON_FAILURE } } },
  'a service that runs once': { task: { restart: { condition: RestartCondition.NONE } } },
  'a job': { replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } },
  'a hook': undefined,
}

async function aShop(t: Test, declared: ServiceSpecInit | undefined) {
  const s = await aStack(t, ['n1', 'n2'])
  const migration = declared ? 'migrate' : 'web-before'
  const rejected = new Set<string | undefined>()
  for (const agent of s.w.agents.values()) {
    agent.details = (_task, state) =>
      state === TaskState.FAILED ? { container: { exitCode: 1, lastLogLines: ['no URL'] } } : {}
    agent.outcome = task => {
      const image = task.spec?.container?.image
      if (task.serviceName !== migration)
        return image === 'bad' ? TaskState.FAILED : TaskState.RUNNING
      return rejected.has(image) ? TaskState.FAILED : TaskState.COMPLETE
    }
  }
  const release = async (image: string, more: DeployStackRequestInit = ATOMIC, replicas = 1) => {
    const web = (fields: Pick<ServiceSpecInit, 'rollout'>) =>
      spec('web', image, { ...fields, replicated: { replicas } })
    const services = declared
      ? [spec('migrate', image, declared), web({ rollout: { dependsOn } })]
      : [web(HOOK)]
    const response = await s.deploy(services, more)
    await s.run(5 * SECOND)
    return response
  }
  const runs = () =>
    s.w.store.view(tx => tx.tasksOfService(s.service(migration).id)).toSorted(byAge)
  return {
    ...s,
    rejected,
    release,
    runs,
    web: () => s.w.running(s.service('web').id),
    image: () => s.images('web').join(),
    state: () => s.revisions().at(-1)?.outcome?.state,
    finding: () =>
      s.w.store.view(tx =>
        serviceFinding(tx, s.service(migration), nodesById(tx), s.w.clock.now()),
      ),
  }
}

for (const [kind, declared] of Object.entries(KINDS)) {
  t.test(`${kind} fails its deploy, even if its code has worked before`, async t => {
    const s = await aShop(t, declared)
    for (const image of ['v1', 'v2']) await s.release(image)
    s.rejected.add('v1')
    const { revision } = await s.release('v1')
    const { outcome } = s.revisions().find(({ number }) => number === revision) ?? {}
    t.same([outcome?.state, s.image()], [DeployState.DEPLOY_ROLLED_BACK, 'v2'])
    await s.release('v1', { ...ATOMIC, ...IGNORING })
    t.same([s.state(), s.image()], [DeployState.DEPLOY_SUCCEEDED, 'v1'], 'unless it is ignored')
  })

  t.test(`${kind} stays failed if it is ignored, and holds nothing up`, async t => {
    const s = await aShop(t, declared)
    await s.release('v1')
    s.rejected.add('v2').add('v3')
    const { warnings } = await s.release('v2', { ...ATOMIC, ...IGNORING })
    t.match(warnings?.join(), /ignores migration errors/)
    t.same([s.state(), s.image()], [DeployState.DEPLOY_SUCCEEDED, 'v2'])
    const run = s.runs().at(-1)
    t.equal(run && observedState(run), TaskState.FAILED)
    t.match(s.finding(), { code: 'job-failed', severity: 'warning', output: ['no URL'] })

    await s.release('v2', ATOMIC, 2)
    t.equal(s.image(), 'v2,v2', 'scaled')
    await s.run(70 * SECOND)
    const before = s.web().map(({ id }) => id)
    await s.control.restartStack({ name: 'shop' }, caller)
    await s.run(30 * SECOND)
    t.equal(s.web().filter(({ id }) => !before.includes(id)).length, 2, 'restarted')
    await s.w.store.update(tx => {
      const node = tx.get('node', run?.nodeId ?? '')!
      tx.update('node', { ...node, spec: { ...node.spec!, availability: NodeAvailability.DRAIN } })
    })
    await s.run(30 * SECOND)
    t.equal(s.web().filter(({ nodeId }) => nodeId !== run?.nodeId).length, 2, 'drained')
    t.equal(s.runs().at(-1)?.id, run?.id, 'it has not run again')

    await s.release('v3', ATOMIC, 2)
    t.equal(s.image(), 'v2,v2', 'the option applies to one deploy')
  })

  t.test(`${kind} can be ignored by deploying the same file again`, async t => {
    const s = await aShop(t, declared)
    s.rejected.add('v1')
    await s.release('v1', {})
    t.same([s.state(), s.image()], [DeployState.DEPLOY_FAILED, ''])
    await s.release('v1', IGNORING)
    t.same([s.state(), s.image()], [DeployState.DEPLOY_SUCCEEDED, 'v1'])
  })
}

t.test('the option ignores no failure of another service', async t => {
  const s = await aShop(t, KINDS['a job'])
  await s.release('v1')
  await s.release('bad', { ...ATOMIC, ...IGNORING })
  t.equal(s.image(), 'v1')
})
