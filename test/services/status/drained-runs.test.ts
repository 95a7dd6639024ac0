// Goal: status names the drain that ended a task for good, even once the node is active again.
// Method: run the leader's loops in virtual time.
import t from 'tap'
import { NodeAvailability, RestartCondition, TaskState } from '../../../proto/index.ts'
import { aStack, spec } from '../../manager/workloads/stack/fixture.ts'
import { problemsIn } from './support.ts'

t.test('a service and a job without restarts', async t => {
  const s = await aStack(t)
  s.w.agent('n1').outcome = () => TaskState.RUNNING
  const task = { restart: { condition: RestartCondition.NONE } }
  await s.start([spec('once', 'v1', { task }), spec('job', 'v1', { task, replicatedJob: {} })])
  await s.run(10_000)
  for (const availability of [NodeAvailability.DRAIN, NodeAvailability.ACTIVE]) {
    await s.w.store.update(tx => {
      const node = tx.resolve('node', 'n1')
      tx.update('node', { ...node, spec: node.spec && { ...node.spec, availability } })
    })
    await s.run(20_000)
  }
  const problems = await problemsIn(s.w)
  for (const name of ['once', 'job'])
    t.match(problems.find(each => each.name === name)?.message, /a drain of node \S+ stopped/)
})
