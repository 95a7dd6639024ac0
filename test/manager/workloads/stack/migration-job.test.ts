// Goal: a migration in job mode is protected like one that is an ordinary service.
// Method: run the leader's loops in virtual time, with tasks that end when the test says so.
import t, { type Test } from 'tap'
import { DependencyCondition, NodeAvailability, TaskState } from '../../../../proto/index.ts'
import { HOOK_LIMIT_MS } from '../../../../services/release/rollout.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aStack, spec } from './fixture.ts'

const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
const JOB = { replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } }

async function migrating(t: Test, mode: object = JOB) {
  const s = await aStack(t)
  const agent = s.w.agent('n1')
  agent.outcome = () => TaskState.RUNNING
  const release = async (image: string): Promise<void> => {
    const web = spec('web', image, { rollout: { dependsOn } })
    await s.start([spec('db', 'v1'), spec('migrate', image, mode), web])
    await s.run(30 * SECOND)
  }
  const tasks = () =>
    s.w.tasks(s.service('migrate').id).filter(({ status }) => status?.state === TaskState.RUNNING)
  const end = async (): Promise<void> => {
    for (const task of tasks()) agent.report(task, TaskState.COMPLETE)
    await s.run(15 * SECOND)
  }
  await release('v1')
  return { ...s, agent, release, end, runs: () => tasks().map(task => task.spec?.container?.image) }
}

for (const [until, mode] of [
  ['ends', { ...JOB, rollout: { dependsOn: [{ service: 'db' }] } }],
  ['ends', { globalJob: {} }],
  ['times out', JOB],
  ['is forced', JOB],
] as const)
  t.test(`a deploy waits until the ${Object.keys(mode)[0]} ${until}`, async t => {
    const s = await migrating(t, mode)
    await s.release('v2')
    t.same(s.runs(), ['v1'])
    t.match(JSON.stringify(await problemsIn(s.w)), /running migration/)
    if (until === 'ends') await s.end()
    else if (until === 'times out') await s.run(HOOK_LIMIT_MS - 60 * SECOND)
    else {
      const { id, spec: stored } = s.service('migrate')
      const forced = stored?.task ? { ...stored, task: { ...stored.task, forceUpdate: 1 } } : null
      await s.control.updateService({ id, specVersion: 0, spec: forced, rollback: false }, caller)
    }
    await s.run(10 * SECOND)
    t.same([s.runs(), s.running()['web']], [['v2'], ''])
    await s.end()
    t.equal(s.running()['web'], 'v2')
    if (until !== 'is forced') t.match(s.results()[1], /^succeeded/)
  })

t.test("a user's rollback ends it, and the old one may reject the schema", async t => {
  const s = await migrating(t)
  await s.end()
  await s.release('v2')
  s.agent.outcome = task => (task.serviceName === 'migrate' ? TaskState.FAILED : TaskState.RUNNING)
  s.agent.details = () => ({ container: { exitCode: 1 } })
  await s.back(1)
  await s.run(10 * SECOND)
  t.same(s.runs(), [])
  t.match(await problemsIn(s.w), [{ name: 'migrate', message: /exited with code 1; ignored/ }])
})

t.test('a drain waits for it', async t => {
  const s = await migrating(t)
  await s.w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    tx.update('node', { ...node, spec: { ...node.spec!, availability: NodeAvailability.DRAIN } })
  })
  await s.run(40 * SECOND)
  t.same(s.runs(), ['v1'])
})
