// Goal: a drain lets a running migration finish, and never runs two copies of it.
// Method: run the leader's loops in virtual time, and count the running tasks after every change.
import t from 'tap'
import {
  DependencyCondition,
  NodeAvailability,
  RestartCondition,
  TaskState,
} from '../../../../proto/index.ts'
import { HOOK_LIMIT_MS } from '../../../../services/release/rollout.ts'
import { SECOND } from '../../world.ts'
import { aStack, spec } from './fixture.ts'

const dependsOn = [{ service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }]

for (const [condition, hangs] of [
  [RestartCondition.NONE, false],
  [RestartCondition.ON_FAILURE, false],
  [RestartCondition.ON_FAILURE, true],
] as const)
  t.test(`restart condition ${condition}, and it ${hangs ? 'hangs' : 'ends'}`, async t => {
    const s = await aStack(t, ['n1', 'n2'])
    await s.start([
      spec('migrate', 'v1', { task: { restart: { condition } } }),
      spec('web', 'v1', { rollout: { dependsOn } }),
    ])
    await s.run(5 * SECOND)
    const { id } = s.service('migrate')
    const running = () => s.w.tasks(id).filter(({ status }) => status?.state === TaskState.RUNNING)
    const first = running()[0]!
    let most = 0
    t.teardown(s.w.store.watch(() => (most = Math.max(most, running().length))))
    await s.w.store.update(tx => {
      const node = tx.resolve('node', first.nodeId)
      tx.update('node', { ...node, spec: { ...node.spec!, availability: NodeAvailability.DRAIN } })
    })
    await s.run(40 * SECOND)
    t.match(running(), [{ id: first.id, groupWait: /migration to end/ }])
    if (hangs) await s.run(HOOK_LIMIT_MS)
    else s.w.agent(first.nodeId).report(first, TaskState.COMPLETE)
    await s.run(10 * SECOND)
    t.same(s.running(), hangs ? { migrate: 'v1', web: '' } : { migrate: '', web: 'v1' })
    t.same(
      running().filter(({ nodeId }) => nodeId === first.nodeId),
      [],
    )
    t.equal(most, 1)
  })
