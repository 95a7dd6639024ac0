// Goal: older code can be deployed, with today's variables, although its migration rejects the
// schema of newer code. Every other failed migration still fails the deploy.
// Method: run the leader's loops in virtual time, with migrations that exit like Alembic's.
import t, { type Test } from 'tap'
import { DependencyCondition, RestartCondition, TaskState } from '../../../../proto/index.ts'
import { nodesById } from '../../../../manager/state/nodes-by-id.ts'
import { serviceFinding } from '../../../../services/status/workloads.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, HOOK, spec } from './fixture.ts'

const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
const restart = { condition: RestartCondition.ON_FAILURE }

async function aShop(t: Test, migration: string, output = 'unknown revision') {
  const s = await aStack(t)
  const agent = s.w.agent('n1')
  const rejected = new Set<string | undefined>()
  agent.details = (_task, state) =>
    state === TaskState.FAILED ? { container: { exitCode: 255, lastLogLines: [output] } } : {}
  agent.outcome = task => {
    const image = task.spec?.container?.image
    if (task.serviceName !== migration)
      return image === 'bad' ? TaskState.FAILED : TaskState.RUNNING
    return rejected.has(image) ? TaskState.FAILED : TaskState.COMPLETE
  }
  const release = async (image: string, password = 'first') => {
    const container = { env: [`PASSWORD=${password}`] }
    const web = (more: object) => spec('web', image, { ...more, task: { container } })
    await s.deploy(
      migration === 'migrate'
        ? [
            spec('migrate', image, { task: { restart, container } }),
            web({ rollout: { dependsOn } }),
          ]
        : [web(HOOK)],
      ATOMIC,
    )
    await s.run(5 * SECOND)
    const [task] = s.w.running(s.service('web').id)
    return `${task?.spec?.container?.image} ${task?.spec?.container?.env.join()}`
  }
  const finding = () =>
    s.w.store.view(tx => serviceFinding(tx, s.service(migration), nodesById(tx), s.w.clock.now()))
  await release('v1')
  return { ...s, rejected, release, finding }
}

for (const migration of ['migrate', 'web-before']) {
  t.test(`${migration}: passwords can be rotated after an automatic rollback`, async t => {
    const s = await aShop(t, migration)
    s.rejected.add('v1')
    t.equal(await s.release('bad'), 'v1 PASSWORD=first')
    // The revisions that show the newer code leave the history meanwhile.
    for (let n = 0; s.revisions().some(({ number }) => number <= 3); n++)
      if (!t.equal(await s.release('v1', `p${n}`), `v1 PASSWORD=p${n}`)) return
    t.equal(await s.release('v1', 'last'), 'v1 PASSWORD=last')
    t.match(s.finding(), { code: 'job-failed', severity: 'warning', output: ['unknown revision'] })
    t.equal(await s.release('v3', 'last'), 'v3 PASSWORD=last')
    t.equal(s.finding(), undefined)
  })

  t.test(`${migration}: only the older code's migration may fail`, async t => {
    const s = await aShop(t, migration)
    await s.release('v2')
    s.rejected.add('v1').add('v2').add('v3')
    t.equal(await s.release('v1', 'second'), 'v1 PASSWORD=second')
    t.equal(await s.release('v2', 'second'), 'v1 PASSWORD=second', 'the newest code')
    t.equal(await s.release('v3', 'second'), 'v1 PASSWORD=second', 'code that has never run')
  })

  t.test(`${migration}: a mistyped password fails a migration that nothing overtook`, async t => {
    const s = await aShop(t, migration)
    s.rejected.add('v1')
    t.equal(await s.release('v1', 'typo'), 'v1 PASSWORD=first')
  })
}

for (const output of [
  `OperationalError: (1045, "Access denied for user 'shop'@'10.0.1.4' (using password: YES)")`,
  'FATAL:  password authentication failed for user "shop"',
  'could not translate host name "bd" to address: Name or service not known',
  'FATAL:  database "shpo" does not exist',
  'Error: connect ECONNREFUSED 10.0.1.2:5433',
])
  t.test(`an overtaken migration must still reach its database: ${output}`, async t => {
    const s = await aShop(t, 'migrate', output)
    for (const image of ['v2', 'v1']) await s.release(image)
    s.rejected.add('v1')
    t.equal(await s.release('v1', 'typo'), 'v1 PASSWORD=first')
  })
