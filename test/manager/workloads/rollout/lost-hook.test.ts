// Goal: a hook on a Down node is never repeated, and the deploys that wait for it name the node.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aCluster, MINUTE } from './cluster.ts'

t.test('deploys wait for a hook on a Down node until that node is removed', async t => {
  const { w, control, service, deploy, images } = await aCluster(t)
  await deploy('web', 'web:0', null)
  const hook = { before: { command: ['migrate'], timeoutMs: 2 * MINUTE } }
  const outcomes = new Map([...w.agents.values()].map(agent => [agent, agent.outcome]))
  for (const agent of outcomes.keys()) agent.outcome = () => TaskState.RUNNING
  await deploy('web', 'web:1', hook)
  await w.run(5 * SECOND)
  const runs = () => w.tasks(service('web-before').id)
  const id = runs()[0]?.nodeId ?? ''
  w.agent(id).cut()
  await w.run(MINUTE)
  const cause = `its node ${id} is down; if it is lost for good, run: skein node rm ${id}`
  t.equal(service('web').rollout?.message, `running the "before" hook as web-before: ${cause}`)
  await w.run(2 * MINUTE)
  t.match(service('web').rollout?.message, `did not finish within 2m0s: ${cause}`)

  for (const [agent, outcome] of outcomes) agent.outcome = outcome
  await deploy('web', 'web:2', hook)
  await w.run(5 * MINUTE)
  t.match(service('web').rollout?.message, `of an earlier revision to finish: ${cause}`)
  t.same([runs().length, images('web').includes('web:2')], [1, false])

  await control.removeNode(make(v1.RemoveNodeRequest, { id }), caller)
  await w.run(MINUTE)
  t.same(images('web'), ['web:2'])
})
