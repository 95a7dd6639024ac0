// Goal: a task that may have started while its node was DOWN is kept until the node reports.
// Method: the leader's loops in virtual time, with agents whose tasks start only when told to.
import t, { type Test } from 'tap'
import { NodeAvailability, type Task, TaskState } from '../../../../proto/index.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { aLeader, ROOT } from '../../isolation/fixture.ts'
import { SECOND } from '../../world.ts'

async function afterReturn(t: Test) {
  const s = await aLeader(t, ['n1', 'n2'])
  await s.setAvailability('n1', NodeAvailability.PAUSE)
  await s.deploy(ROOT, 'shop', 'services: {web: {image: "slow:1"}}')
  await s.run(2 * SECOND)
  await s.setAvailability('n1', NodeAvailability.ACTIVE)
  const desired = (): readonly Task[] => s.w.tasks(s.service('shop_web').id).filter(isDesired)
  const nodes = (): readonly string[] => desired().map(({ nodeId }) => nodeId)
  const agent = s.w.agent('n2')
  agent.silent = true
  await s.w.run(60 * SECOND)
  agent.silent = false
  agent.connect()
  await s.run(2 * SECOND)
  t.same(nodes().toSorted(), ['n1', 'n2'], 'both tasks are kept')
  const start = (id: string): void => {
    for (const task of desired())
      if (task.nodeId === id) s.w.agent(id).report(task, TaskState.RUNNING)
  }
  return { ...s, nodes, start }
}

for (const id of ['n1', 'n2'])
  t.test(`the task on ${id} keeps the slot if it runs first`, async t => {
    const s = await afterReturn(t)
    s.start(id)
    await s.run(12 * SECOND)
    t.same(s.nodes(), [id])
  })

t.test('the successor keeps the slot if neither task runs', async t => {
  const s = await afterReturn(t)
  await s.run(12 * SECOND)
  t.same(s.nodes(), ['n1'])
})
