// Goal: if the leader's clock jumps by years, nothing waits forever and no task is lost.
// Method: run the leader's loops with in-memory agents, set the wall clock to a wrong time, then
// correct it.
import t from 'tap'
import { clampFutureTimes } from '../../../manager/controller/past-times.ts'
import { NodeState, TaskState } from '../../../proto/index.ts'
import { aNetwork, aService, aTask, aTaskSpec, aWorld, SECOND } from '../world.ts'

const YEAR_MS = 365 * 24 * 3_600 * SECOND
/** Long enough for one timestamp correction plus the longest control loop interval. */
const HEALED_MS = 90 * SECOND

t.test(
  'corrects timestamps of past events that are in the future and leaves the others unchanged',
  async t => {
    const nowMs = 10 * YEAR_MS
    const service = aService('web')
    const task = aTask(service, {
      status: {
        state: TaskState.RUNNING,
        appliedAtMs: nowMs + YEAR_MS,
        runningAtMs: nowMs + SECOND,
      },
      leaving: { sinceMs: nowMs + YEAR_MS, waitMs: YEAR_MS },
    })
    const corrected = clampFutureTimes(task, nowMs)
    t.match(corrected.status, { appliedAtMs: nowMs, runningAtMs: nowMs + SECOND })
    t.match(corrected.leaving, { sinceMs: nowMs, waitMs: YEAR_MS })
    t.equal(corrected.spec, task.spec)
    t.equal(clampFutureTimes(corrected, nowMs), corrected, 'nothing is left to correct')
  },
)

t.test('corrects the times from which the old data of a moved volume is kept', async t => {
  const leftovers = [{ sinceMs: SECOND }, { sinceMs: 2 * YEAR_MS }]
  const corrected = clampFutureTimes({ leftovers }, YEAR_MS)
  t.strictSame(corrected, { leftovers: [{ sinceMs: SECOND }, { sinceMs: YEAR_MS }] })
  t.equal(clampFutureTimes(corrected, YEAR_MS), corrected, 'nothing is left to correct')
})

t.test('a stopping task is not delayed when the clock is set back by a year', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const network = aNetwork('net')
  await w.store.update(tx => tx.create('network', network))
  const task = aTaskSpec({ networks: [{ target: network.id }] })
  const web = await w.create(aService('web', { replicated: { replicas: 6 }, task }))
  await w.until(() => w.running(web.id).length === 6, 5 * SECOND)

  w.clock.wrongMs = YEAR_MS
  w.agent('n3').applies = false
  await w.update(web.id, () => ({ replicated: { replicas: 5 } }))
  const leaving = () => w.tasks(web.id).filter(each => each.leaving?.withdrawnAtMs === 0)
  await w.until(() => leaving().length === 1, SECOND)
  w.clock.wrongMs = 0
  await w.until(() => leaving().length === 0, HEALED_MS)
  t.ok(w.log.lines.some(({ message }) => message.includes('adjusted stored timestamps')))
})

t.test('a node that restarts while the clock jumps a year ahead keeps its tasks', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const every = await w.create(aService('every', { global: {} }))
  await w.until(() => w.running(every.id).length === 3, 5 * SECOND)
  const isDown = (): boolean =>
    w.store.view(tx => tx.get('node', 'n3')?.status?.state) === NodeState.DOWN
  w.agent('n3').silent = true
  await w.until(isDown, 20 * SECOND)
  w.clock.wrongMs = YEAR_MS
  await w.run(90 * SECOND)
  t.ok(isDown())
  t.notOk(w.tasks(every.id).some(({ status }) => status?.state === TaskState.ORPHANED))
})
