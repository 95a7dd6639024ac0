// Goal: deploying the working revision again never brings back the failed one while it waits.
// Method: run the leader's loops with in-memory agents, and hold the rollout with a dependency.
import t, { type Test } from 'tap'
import { DependencyCondition, TaskState } from '../../../../proto/index.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const GOOD = { 'a.test': 'v1:80', 8080: 'v1:80' }

async function redeployed(t: Test, phases = {}) {
  const site = await aSite(t)
  const web = (image: string, host: string, published: number, rollout = {}) =>
    spec('web', image, {
      routes: [{ host, port: 80 }],
      endpoint: { ports: [{ published, target: 80 }] },
      rollout,
    })
  const dependsOn = [{ service: 'db', condition: DependencyCondition.DEPENDENCY_HEALTHY }]
  const waiting = web('v1', 'a.test', 8080, { dependsOn, ...phases })
  await site.deploy(web('v1', 'a.test', 8080))
  await site.deploy(web('bad', 'b.test', 9090))
  await site.run(30 * SECOND)
  await site.deploy(spec('db', 'slow'), waiting)
  t.ok(isRolloutHeld(site.service('web')))
  const tasks = () => site.w.running(site.service('web').id)
  return { ...site, tasks, release: () => site.deploy(spec('db', 'd1'), waiting) }
}

for (const phases of [{}, { canary: { tasks: 1, bakeMs: 5 * SECOND } }])
  t.test(`its routes, ports and task stay: ${JSON.stringify(phases)}`, async t => {
    const { served, tasks, release, service, run } = await redeployed(t, phases)
    const before = tasks().map(({ id }) => id)
    t.has(served(), GOOD)
    await release()
    await run(30 * SECOND)
    t.same([served(), service('web').watch, tasks().map(({ id }) => id)], [GOOD, null, before])
  })

t.test('a task that crashes restarts with the working revision', async t => {
  const { served, tasks, agent, run } = await redeployed(t)
  for (const task of tasks()) agent.report(task, TaskState.FAILED)
  await run(15 * SECOND)
  t.has(served(), GOOD)
})

t.test('a wait that times out leaves the working revision', async t => {
  const { served, service, run } = await redeployed(t)
  await run(660 * SECOND)
  t.same([served(), service('web').spec?.task?.container?.image], [GOOD, 'v1'])
})
