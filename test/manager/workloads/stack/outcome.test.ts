// Goal: a deploy has a single outcome, a rollback runs no hooks, and an atomic deploy is all or
// nothing.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  CredentialKind,
  RestartCondition,
  type Revision,
  RolloutStage,
  type ServiceSpecInit,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { rollbackTarget } from '../../../../services/release/deploy-outcome.ts'
import { recordOf } from '../../../../services/release/rollout-record.ts'
import { outcomeNow } from '../../../../manager/workloads/stack/outcome/state.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, HOOK, spec } from './fixture.ts'

const MANUAL = { rollout: { canary: { tasks: 1, manual: true } } }

t.test('a stack rollback runs no hook, even for a service that it creates again', async t => {
  const s = await aStack(t)
  const restarts = { rollout: { ...HOOK.rollout, dependsOn: [{ service: 'api', restart: true }] } }
  await s.deploy([...s.both('v1'), spec('old', 'v1', HOOK), spec('side', 'v1', restarts)])
  await s.deploy([...s.both('v3'), spec('side', 'v1', restarts)], { prune: true })
  const hookRuns = () => s.w.tasks(s.service('side-before').id).length
  const runsBefore = hookRuns()
  s.failing.add('web-before v1').add('old-before v1')
  await s.back(1)
  t.same(s.running(), { api: 'v1', web: 'v1', old: 'v1', side: 'v1' })
  t.equal(hookRuns(), runsBefore)
  t.same(s.results(), ['succeeded', 'succeeded', 'succeeded'])
})

t.test('a migration alone is updated, and rolled back after its task was pruned', async t => {
  const s = await aStack(t)
  const task = { restart: { condition: RestartCondition.NONE } }
  s.w.agent('n1').outcome = () => TaskState.COMPLETE
  await s.deploy([spec('migrate', 'v1', { task })])
  const pruned = s.w.tasks(s.service('migrate').id)
  await s.deploy([spec('migrate', 'v2', { task })])
  await s.w.store.update(tx => {
    for (const { id } of pruned) tx.delete('task', id)
  })
  await s.back(1)
  t.same(s.results(), ['succeeded', 'succeeded', 'succeeded'])
})

t.test("a deploy fails if a server's replacement exits with code 0", async t => {
  const s = await aStack(t)
  const task = { restart: { condition: RestartCondition.ON_FAILURE } }
  await s.deploy([spec('web', 'v1', { task })])
  s.w.agent('n1').outcome = () => TaskState.COMPLETE
  await s.deploy([spec('web', 'v2', { task })])
  t.match(s.results()[1], /^failed/)
})

t.test('the outcome lists the service that failed and those that continued', async t => {
  const s = await aStack(t)
  await s.deploy(s.both('v1'))
  await s.deploy(s.both('v2'))
  t.same(s.running(), { api: 'v2', web: 'v1' })
  t.match(
    s.results()[1],
    /^failed: web rolled back; api on the new revision\nweb: the "before" hook failed/,
  )
  await s.deploy(s.both('v3'))
  t.equal(rollbackTarget(s.revisions(), 3)?.number, 1, 'the failed revision is skipped')
})

t.test('a deploy records the success of the one before it, if the loop has not', async t => {
  const s = await aStack(t)
  await s.w.parts.loops.find(({ name }) => name === 'deploys')?.stop()
  await s.start(s.both('v1', {}))
  await s.run(4 * SECOND)
  await s.start(s.both('v3', {}))
  t.same(s.results(), ['succeeded', 'in progress'])
})

t.test('a new leader rolls back services, networks and secrets of an atomic deploy', async t => {
  const s = await aStack(t)
  const secrets = (data: string) => [{ name: 'pw', spec: { data: Buffer.from(data) } }]
  const container = { secrets: [{ secretName: 'pw', file: { name: 'pw' } }] }
  const old = spec('old', 'v1', { task: { container, networks: [{ target: 'net' }] } })
  const networks = [{ name: 'net', spec: { driver: 'overlay' } }]
  await s.w.store.update(tx => {
    const cluster = tx.cluster()
    tx.update('cluster', {
      ...cluster,
      spec: cluster.spec && { ...cluster.spec, revisionLimit: 1 },
    })
  })
  await s.deploy([...s.both('v1'), old], { networks, secrets: secrets('one') })
  const next = [...s.both('v2', MANUAL), spec('new', 'v2')]
  await s.deploy(next, { ...ATOMIC, prune: true, secrets: secrets('two') })
  t.match(s.results().at(-1), /^awaiting promotion: .*web canary is up/)
  await s.run(10 * SECOND)
  t.same(
    s.w.store.view(tx => tx.list('network')),
    [],
  )
  await s.w.stop()
  await s.control.decideRollout({ id: 'web', promote: false }, caller)
  for (const loop of s.w.parts.loops) loop.start()
  s.w.agent('n1').connect()
  await s.settle()
  t.same(s.running(), { api: 'v1', web: 'v1', old: 'v1' })
  const { secretId = '' } = s.service('old').spec?.task?.container?.secrets[0] ?? {}
  t.equal(
    String(s.w.store.view(tx => Buffer.from(tx.get('secret', secretId)?.spec?.data ?? ''))),
    'one',
  )
  t.match(s.revisions().at(-1), { number: 3, message: /^rollback to revision 1, because/ })
  t.equal(s.results().at(-1), 'succeeded')
})

t.test('every kind of failure rolls an atomic deploy back', async t => {
  const nowhere = { task: { placement: { constraints: ['node.hostname==none'] } } }
  const cases: Record<string, ServiceSpecInit[]> = {
    'a hook': [spec('web', 'v2', HOOK)],
    'an update that pauses': [spec('web', 'bad')],
    'an update that rolls back': [spec('web', 'bad', { update: { failureAction: 2 } })],
    'an update without a node': [spec('web', 'v3', nowhere)],
    'a new service that crashes': [spec('web', 'v1'), spec('new', 'bad')],
  }
  for (const [name, services] of Object.entries(cases)) {
    const s = await aStack(t)
    await s.deploy(s.both('v1', {}))
    await s.deploy([spec('api', 'v2'), ...services], ATOMIC)
    t.same(s.running(), { api: 'v1', web: 'v1' }, name)
    t.match(s.results().join('|'), /^succeeded\|rolled back to revision 1: \w+ \w+\n.+\|succeeded$/)
    const events = s.w.store.events.filter(({ kind }) => kind === 'stack')
    t.equal(events.filter(({ action }) => action === 'deploy-rolled-back').length, 1)
  }
})

t.test('a new service may fail until another one is up', async t => {
  const s = await aStack(t)
  await s.deploy([spec('api', 'v1')])
  const agent = s.w.agent('n1')
  const usual = agent.outcome
  agent.outcome = task => (task.serviceName === 'db' ? TaskState.STARTING : usual(task))
  await s.start([spec('api', 'v1'), spec('db', 'v1'), spec('new', 'bad')], ATOMIC)
  await s.run(40 * SECOND)
  t.equal(s.results()[1], 'in progress')
  for (const task of s.w.tasks(s.service('db').id)) agent.report(task, TaskState.RUNNING)
  await s.run(SECOND)
  s.failing.clear()
  await s.settle()
  t.same(s.results(), ['succeeded', 'succeeded'])
})

t.test('a first deploy stays, and a failed rollback is not rolled back', async t => {
  const s = await aStack(t)
  await s.deploy(s.both('v2'), ATOMIC)
  t.match(s.results()[0], /^failed: web failed.*not rolled back: no earlier revision succeeded$/s)
  await s.deploy(s.both('v1'))
  s.failing.add('api v1')
  await s.deploy([spec('api', 'bad'), spec('web', 'v1', HOOK)], ATOMIC)
  await s.run(10 * SECOND)
  const states = s.results().map(text => text.split(':')[0])
  t.same(states, ['failed', 'succeeded', 'rolled back to revision 2', 'failed'])
})

t.test('a newer deploy takes over, and a manual update is not undone', async t => {
  const s = await aStack(t)
  const revert = async (): Promise<void> => {
    await s.control.decideRollout({ id: 'web', promote: false }, caller)
    await s.settle()
  }
  await s.deploy(s.both('v1', MANUAL))
  await s.deploy(s.both('v2', MANUAL), ATOMIC)
  await s.deploy([spec('api', 'v3'), spec('web', 'v2', MANUAL)])
  await revert()
  t.same(s.running(), { api: 'v3', web: 'v1' })
  t.match(s.results(), ['succeeded', /^superseded/, /^failed: web rolled back/])

  const { warnings } = await s.deploy(s.both('v4', MANUAL), ATOMIC)
  t.match(
    warnings?.join('\n'),
    /revision 3 has not succeeded, so if this deploy fails, the stack will be rolled back to revision 1/,
  )
  const manual = { ...s.service('api').spec, task: spec('api', 'fix').task }
  await s.control.updateService(make(v1.UpdateServiceRequest, { id: 'api', spec: manual }), caller)
  await s.run(10 * SECOND)
  await revert()
  t.same(s.running(), { api: 'fix', web: 'v1' })
  t.match(s.results()[3], /not rolled back: api was changed after the deploy$/)
})

t.test('an automatic rollback has only the permissions of the deploy’s author', async t => {
  const s = await aStack(t)
  await s.w.store.update(tx => {
    const grant = { annotations: { name: 'team' }, rights: ['view', 'deploy'], stacks: ['shop'] }
    tx.create('role', make(v1.Role, { id: 'r', spec: grant }))
    const token = { annotations: { name: 'ci' }, kind: CredentialKind.TOKEN, roles: ['team'] }
    tx.create('credential', make(v1.Credential, { id: 'c', spec: token }))
  })
  const person = { credentialId: 'c', name: 'ci', via: 'cli' } as const
  const ci: Caller = { ...caller, role: 'person', person }
  const bad = [spec('shop_api', 'v2'), spec('shop_web', 'bad')]
  await s.deploy([spec('shop_api', 'v1'), spec('shop_web', 'v1')])
  await s.deploy(bad, ATOMIC, ci)
  t.same(s.running(), { shop_api: 'v1', shop_web: 'v1' })

  const privileged = { task: { container: { privileged: true } } }
  await s.deploy([spec('shop_api', 'v1'), spec('shop_web', 'v1', privileged)])
  await s.deploy(bad, ATOMIC, ci)
  t.match(s.results().at(-1), /^failed: shop_web failed.*\nnot rolled back: .*host/s)
  t.equal(s.running()['shop_api'], 'v2', 'no part of the rollback is applied')
})

const NIGHTLY = { replicatedJob: {}, schedule: { cron: '0 3 * * *' } }
const AFTER_API = { ...NIGHTLY, rollout: { dependsOn: [{ service: 'api' }] } }

t.test('a scheduled job is deployed before its first run', async t => {
  const s = await aStack(t)
  await s.deploy([spec('api', 'v1')])
  await s.deploy([spec('api', 'v2'), spec('job', 'bad', AFTER_API)], ATOMIC)
  t.same(s.results(), ['succeeded', 'succeeded'])
  await s.control.runJob({ id: 'job' }, caller)
  await s.run(60 * SECOND)
  t.match(s.running(), { api: 'v2' })
})

t.test('a run that fails during a deploy does not decide its outcome', async t => {
  const s = await aStack(t)
  const job = spec('job', 'bad', { ...NIGHTLY, task: { restart: { maxAttempts: 0, delayMs: 1 } } })
  await s.deploy([spec('api', 'v1')])
  await s.start([spec('api', 'v2'), job], ATOMIC)
  await s.control.runJob({ id: 'job' }, caller)
  await s.settle()
  t.same(s.results(), ['succeeded', 'succeeded'])
})

t.test('a dependency on a scheduled job waits for its definition, not for a run', async t => {
  const s = await aStack(t)
  const dependents = [0, 1, 2].map(condition =>
    spec(`web${condition}`, 'v1', { rollout: { dependsOn: [{ service: 'job', condition }] } }),
  )
  const services = [spec('job', 'bad', AFTER_API), ...dependents]
  await s.start([spec('api', 'bad', HOOK), ...services])
  await s.run(5 * SECOND)
  t.match(s.running(), { web0: /^$/ }, 'the job is still waiting for its own dependency')
  await s.deploy([spec('api', 'v1'), ...services])
  t.equal(s.results().at(-1), 'succeeded')
})

t.test('a deploy that 0.4 left open succeeds, even after a failed run', async t => {
  const s = await aStack(t)
  await s.deploy([spec('api', 'v1')])
  await s.start([spec('api', 'v2'), spec('job', 'bad', AFTER_API)], ATOMIC)
  const { id, outcome } = s.revisions()[1] as Revision
  const open = { ...s.service('job').rollout, stage: RolloutStage.STAGE_IDLE }
  await s.settle()
  await s.control.runJob({ id: 'job' }, caller)
  await s.run(60 * SECOND)
  const job = { ...s.service('job'), ...recordOf(make(v1.Rollout, open)) }
  const revision = s.revisions()[1] as Revision
  await s.w.store.update(tx => {
    tx.update('service', job)
    tx.update('revision', { ...revision, id, outcome })
    const early = outcome && outcomeNow(tx, revision, outcome, s.w.clock.now())
    t.equal(early?.restoredRevision, 0, 'even if the deploys loop runs before the rollouts loop')
  })
  await s.settle()
  t.same(s.results(), ['succeeded', 'succeeded'])
})

t.test('an automatic rollback is not reported as a manual one', async t => {
  const s = await aStack(t)
  await s.deploy(s.both('v1'))
  const messages = new Set<string | undefined>()
  t.teardown(
    s.w.store.watch(({ changes }) => {
      for (const { kind, after } of changes)
        if (kind === 'service') messages.add(after?.updateStatus?.message)
    }),
  )
  await s.deploy(s.both('v2'), ATOMIC)
  t.match([...messages].join(), /automatic rollback, because revision 2 of the stack failed/)
  t.notMatch([...messages].join(), /manually/)
})
