// Goal: a new revision is not promoted if it refuses or resets more connections than the previous
// revision.
// Method: run the leader's loops with agents that count connections, and test the comparison
// separately.
import t, { type Test } from 'tap'
import { compareConnections } from '../../../../manager/workloads/rollout/connections.ts'
import { make } from '../../../../proto/codec.ts'
import { RolloutVerdict, type StreamFrame, TaskState, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { hasHigherFailureRate } from '../../../../services/release/traffic.ts'
import { aService, aTask, SECOND, type World } from '../../world.ts'
import { aCluster, CANARY, MINUTE, THREE } from './cluster.ts'

const image = 'web:2'
type Counted = readonly [accepted: number, reset: number]

/** Makes the agents report connection counts for each of their tasks. */
function counting(w: World, countOf: (image: string) => Counted): void {
  for (const [nodeId, agent] of w.agents)
    agent.onStream = request => {
      if (request.kind !== 'usage') return
      const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
      const frame = make(v1.StreamFrame, { streamId: request.id })
      w.dispatcher.attachStream({ nodeId }, frame, theirs)
      const usages = request.usage.taskIds.map(taskId => {
        const task = agent.tasks.get(taskId)
        const [accepted, reset] = countOf(task?.spec?.container?.image ?? '')
        return make(v1.Usage, { taskId, accepted, reset })
      })
      ours.send({ ...frame, usage: make(v1.UsageAnswer, { usages }), end: true })
      ours.end()
    }
}

t.test('the verdict counts refused and reset connections', async t => {
  const check = async (t: Test, [accepted, reset]: Counted, verdict: RolloutVerdict) => {
    const { w, service, deploy } = await aCluster(t)
    await deploy('web', 'web:1', null, THREE)
    counting(w, name => (name === image ? [accepted, reset] : [300, 3]))
    await deploy('web', image, CANARY, THREE)
    await w.run(2 * MINUTE)
    const { verdict: found, message = '' } = service('web').rollout ?? {}
    t.equal(found, verdict)
    const numbers = `${accepted} accepted, ${reset} refused or reset (old tasks: 900 accepted, 9 refused or reset)`
    t.ok(message.includes(numbers), message)
  }
  await t.test('reverts when too many connections are reset', t =>
    check(t, [200, 40], RolloutVerdict.ROLLOUT_REVERTED),
  )
  await t.test('promotes when the reset rate matches the old tasks', t =>
    check(t, [200, 4], RolloutVerdict.ROLLOUT_PROMOTED),
  )
})

t.test('an unresponsive node does not delay the verdict', async t => {
  const { w, service, deploy } = await aCluster(t)
  await deploy('web', 'web:1', null, THREE)
  await deploy('web', image, CANARY, THREE)
  await w.run(MINUTE + 30 * SECOND)
  t.equal(
    service('web').rollout?.message,
    'completed; canary: 1 new task (alongside 3 old) ran for 1m0s, none failed',
  )
})

t.test('ignores a small number of resets, and makes no comparison without old tasks', async t => {
  const others = { othersAccepted: 100, othersReset: 0 }
  t.notOk(hasHigherFailureRate({ accepted: 1, reset: 9, ...others }))
  t.ok(
    hasHigherFailureRate({ accepted: 0, reset: 10, ...others }),
    'a port that nothing listens on',
  )
  const none = { othersAccepted: 0, othersReset: 0 }
  t.notOk(hasHigherFailureRate({ accepted: 0, reset: 90, ...none }))
  const idle = { othersAccepted: 100, othersReset: 60 }
  t.notOk(hasHigherFailureRate({ accepted: 100, reset: 90, ...idle }), 'both reset many')
})

t.test('queries each node once, and only for running tasks', async t => {
  const service = aService('web', {}, { rollout: { canarySlot: 3, canarySlots: 1 } })
  const tasks = [
    aTask(service, { id: 'a', slot: 1, nodeId: 'n1' }),
    aTask(service, { id: 'b', slot: 2, nodeId: 'n1', status: { state: TaskState.FAILED } }),
    aTask(service, { id: 'c', slot: 3, nodeId: 'n1' }),
    aTask(service, { id: 'd', slot: 2, nodeId: 'n2' }),
  ]
  const asked: unknown[] = []
  const result = await compareConnections(service, tasks, async (nodeId, { taskIds }) => {
    asked.push([nodeId, taskIds])
    if (nodeId === 'n2') throw new Error('it is down')
    const usages = taskIds.map(taskId => make(v1.Usage, { taskId, accepted: 5, reset: 1 }))
    return make(v1.UsageAnswer, { usages })
  })
  t.same(asked, [
    ['n1', ['c', 'a']],
    ['n2', ['d']],
  ])
  t.same(result, { accepted: 5, reset: 1, othersAccepted: 5, othersReset: 1 })
})
