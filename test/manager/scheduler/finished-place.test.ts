// Goal: a slot that gets no further task holds no capacity.
// Method: store a job's completed task, and a successor that was stopped after it.
import t from 'tap'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import { placeOfSlot } from '../../../manager/scheduler/priority/place.ts'
import { TaskState } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aNode, aService, aTask, aTaskSpec } from '../world.ts'

t.test("a job's slot holds its place after a failure, but not after it has completed", async t => {
  const placeAfter = async (state: TaskState) => {
    const store = createMemoryStore({
      clock: new SimClock(0),
      random: seededRandom(1),
      log: new MemoryLog(),
    })
    const task = aTaskSpec({ resources: { reservations: { nanoCpus: 1e9 } } })
    const job = aService('job', { task, replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } })
    const { COMPLETE, SHUTDOWN } = TaskState
    const ended = aTask(job, { desiredState: COMPLETE, status: { state, appliedAtMs: 1 } })
    await store.update(tx => {
      tx.create('node', aNode('n1'))
      tx.create('service', job)
      tx.create('task', ended)
      tx.create(
        'task',
        aTask(job, { desiredState: SHUTDOWN, status: { state: SHUTDOWN, appliedAtMs: 2 } }),
      )
    })
    return store.view(tx => placeOfSlot(tx, ended))?.nodeId
  }
  t.equal(await placeAfter(TaskState.FAILED), 'n1')
  t.equal(await placeAfter(TaskState.COMPLETE), undefined)
})
