// Goal: restart attempts are counted exactly as in Swarm, even though Skein derives the count from
// the task history (the only record available to a new leader).
// Method: fail one slot at random times, prune its history as much as allowed, and compare the
// count with a model that records every restart.
import t from 'tap'
import * as fc from 'fast-check'
import { type Service, type Task, TaskState } from '../../../../proto/index.ts'
import { reap } from '../../../../manager/workloads/orchestrator/reaper.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { observedState } from '../../../../services/task/task.ts'
import { aNode, aService, aTaskSpec } from '../../world.ts'
import { UNDISTURBED } from './deciding.ts'

const NODES = new Map([['n1', aNode('n1')]])

class Slot {
  nowMs = 10_000_000
  tasks: readonly Task[] = []
  service: Service
  #made = 0

  constructor(maxAttempts: number, windowMs: number) {
    const restart = { maxAttempts, windowMs, delayMs: 1_000 }
    this.service = aService('web', { task: aTaskSpec({ restart }) })
  }

  /** Runs the planner and prunes the task history until no work remains. */
  turn(): void {
    for (let rounds = 0; rounds < 10; rounds++) {
      const plan = reconcile({
        service: this.service,
        tasks: this.tasks,
        nodes: NODES,
        nowMs: this.nowMs,
        newId: () => `task-${++this.#made}`,
        nextOrder: () => ++this.#made,
        ...UNDISTURBED,
      })
      const updated = new Map(plan.updated.map(task => [task.id, task]))
      const created = plan.created.map(task => ({
        ...task,
        nodeId: 'n1',
        meta: { version: 1, specVersion: 1, createdAtMs: this.nowMs, updatedAtMs: this.nowMs },
      }))
      this.tasks = [...this.tasks.map(task => updated.get(task.id) ?? task), ...created]
      const { service, tasks, nowMs } = this
      const input = { service, tasks, nodes: NODES, nowMs, historyLimit: 0 }
      const gone = new Set(reap(input).delete)
      this.tasks = this.tasks.filter(task => !gone.has(task))
      if (plan.updated.length + plan.created.length === 0) return
    }
  }

  get live(): Task | undefined {
    return this.tasks.find(task => observedState(task) <= TaskState.RUNNING)
  }

  fail(task: Task): void {
    const status = {
      ...task.status,
      state: TaskState.FAILED,
      appliedAtMs: this.nowMs,
      observedAtMs: this.nowMs,
    }
    this.tasks = this.tasks.map(other =>
      other.id === task.id ? { ...task, status: status as never } : other,
    )
  }
}

t.test('every decision matches a model with complete history', async t => {
  let [restarts, refusals] = [0, 0]
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 4 }),
      fc.constantFrom(0, 10_000, 60_000),
      fc.array(fc.constantFrom(1_500, 4_000, 20_000, 70_000), { minLength: 1, maxLength: 14 }),
      (maxAttempts, windowMs, runs) => {
        const slot = new Slot(maxAttempts, windowMs)
        slot.turn()
        let history: number[] = []
        for (const runMs of runs) {
          slot.nowMs += runMs
          slot.turn()
          const task = slot.live
          if (!task) throw new Error('the model expects a running task, but there is none')
          slot.fail(task)
          if (windowMs > 0) history = history.filter(atMs => atMs > slot.nowMs - windowMs)
          const should = history.length < maxAttempts
          slot.turn()
          const did = slot.live !== undefined
          if (did !== should)
            throw new Error(`${did ? 'restarted' : 'left'} after restarts at ${history.join()}`)
          if (should) restarts += 1
          else refusals += 1
          if (!should) break
          history.push(slot.nowMs)
        }
        const isDown = slot.live === undefined
        slot.nowMs += 10 * 60_000
        slot.turn()
        return isDown === (slot.live === undefined)
      },
    ),
    { numRuns: 2_000, seed: 8 },
  )
  t.ok(restarts > 1_000 && refusals > 300, `${restarts} restarts, ${refusals} denied`)
})

t.test('a new spec resets the attempt count', async t => {
  const slot = new Slot(1, 0)
  slot.turn()
  for (let run = 0; run < 2; run++) {
    slot.nowMs += 5_000
    slot.turn()
    if (slot.live) slot.fail(slot.live)
    slot.turn()
  }
  t.equal(slot.live, undefined, 'its one restart is used up')
  const { spec, meta } = slot.service
  slot.service = {
    ...slot.service,
    meta: { ...meta, specVersion: 2 } as never,
    spec: { ...spec, task: { ...spec?.task, forceUpdate: 1 } } as never,
  }
  slot.turn()
  t.equal(slot.live?.specVersion, 2)
  if (slot.live) slot.fail(slot.live)
  slot.turn()
  t.ok(slot.live, 'the task may be restarted once more')
})
