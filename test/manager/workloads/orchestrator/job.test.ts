// Goal: a job starts each of its required tasks as early as its concurrency limit allows, and runs
// again after each change.
// Method: run random jobs to completion with tasks that succeed, fail or lose their node, and check
// the invariants at every step. Then test each rule separately.
import t from 'tap'
import * as fc from 'fast-check'
import {
  NodeAvailability,
  NodeState,
  RestartCondition,
  type Node,
  type Service,
  type Task,
  TaskState,
} from '../../../../proto/index.ts'
import type { ReconcilePlan } from '../../../../manager/workloads/orchestrator/plan.ts'
import { reap } from '../../../../manager/workloads/orchestrator/reaper.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { isDesired, observedState } from '../../../../services/task/task.ts'
import { aNode, aService, aTaskSpec, type SpecInit } from '../../world.ts'
import { UNDISTURBED } from './deciding.ts'

const HOUR = 3_600_000

/**
 * A simulated cluster with one job. It applies the orchestrator's plans, and the test sets the task
 * states manually.
 */
class Stage {
  nowMs = 10_000_000
  service: Service
  tasks: Task[] = []
  readonly nodes = new Map(['n1', 'n2', 'n3'].map(id => [id, aNode(id)]))
  #made = 0

  constructor(mode: object, restart: object = {}, iteration = 0) {
    this.service = aService(
      'job',
      {
        ...mode,
        task: aTaskSpec({ restart: { delayMs: 5_000, ...restart } }),
        update: null,
        rollback: null,
      } as SpecInit,
      { jobStatus: { iteration, lastExecutionMs: 1 } },
    )
  }

  /** Runs the planner repeatedly until no immediate work remains. Returns the last plan. */
  turn(): ReconcilePlan {
    for (let rounds = 0; ; rounds++) {
      const plan = reconcile({
        service: this.service,
        tasks: this.tasks,
        nodes: this.nodes,
        nowMs: this.nowMs,
        newId: () => `task-${++this.#made}`,
        nextOrder: () => ++this.#made,
        ...UNDISTURBED,
      })
      if (plan.created.length + plan.updated.length === 0) return plan
      if (rounds > 20) throw new Error('the plan does not converge')
      const updated = new Map(plan.updated.map(task => [task.id, task]))
      this.tasks = [...this.tasks.map(task => updated.get(task.id) ?? task), ...plan.created]
    }
  }

  /** Starts the job's next iteration in the same way as the Control API. */
  again(): void {
    this.service = {
      ...this.service,
      meta: {
        ...this.service.meta,
        specVersion: (this.service.meta?.specVersion ?? 0) + 1,
      } as never,
      jobStatus: { iteration: this.iteration + 1, lastExecutionMs: this.nowMs },
    }
  }

  move(task: Task, state: TaskState, nodeId = task.nodeId): void {
    const status = {
      ...task.status,
      state,
      appliedAtMs: this.nowMs,
      observedAtMs: this.nowMs,
      ...(state === TaskState.RUNNING ? { runningAtMs: this.nowMs } : {}),
    }
    this.tasks = this.tasks.map(t =>
      t.id === task.id ? { ...t, nodeId, status: status as never } : t,
    )
  }

  setNode(id: string, change: Partial<Node>): void {
    this.nodes.set(id, { ...aNode(id), ...change })
  }

  get iteration(): number {
    return this.service.jobStatus?.iteration ?? 0
  }

  readonly #lost = new Set<string>()

  lose(id: string): void {
    this.#lost.add(id)
    this.setNode(id, { status: { ...aNode(id).status, state: NodeState.DOWN } as never })
  }

  /**
   * The tasks whose containers may be running, as far as the managers know. Excludes containers on
   * lost nodes that have not been stopped yet.
   */
  get atWork(): readonly Task[] {
    return this.tasks.filter(task => {
      const isUp = this.nodes.get(task.nodeId)?.status?.state === NodeState.NODE_READY
      const isStale = this.#lost.has(task.nodeId) && !isDesired(task)
      return observedState(task) === TaskState.RUNNING && isUp && !isStale
    })
  }

  of(state: TaskState): readonly Task[] {
    return this.tasks.filter(t => observedState(t) === state && t.jobIteration === this.iteration)
  }

  /** Applies one random event: an agent acts on a task, or a node goes down or comes back. */
  happen(pick: number, failing: boolean): void {
    const live = this.tasks.filter(task => observedState(task) <= TaskState.RUNNING)
    const task = live[pick % Math.max(1, live.length)]
    if (!task) return
    const state = observedState(task)
    if (task.nodeId === '') {
      const up = [...this.nodes.values()].filter(n => n.status?.state === NodeState.NODE_READY)
      this.move(task, TaskState.ASSIGNED, up[pick % up.length]?.id ?? 'n1')
    } else if (this.nodes.get(task.nodeId)?.status?.state !== NodeState.NODE_READY) return
    else if (task.desiredState > TaskState.COMPLETE) this.move(task, TaskState.SHUTDOWN)
    else if (task.desiredState === TaskState.READY) this.move(task, TaskState.READY)
    else if (state < TaskState.RUNNING) this.move(task, TaskState.RUNNING)
    else this.move(task, failing ? TaskState.FAILED : TaskState.COMPLETE)
  }
}

t.test('random jobs respect their concurrency limit and complete', async t => {
  const event = fc.record({
    pick: fc.nat(50),
    failing: fc.boolean(),
    lose: fc.constantFrom('', '', '', '', 'n1', 'n2'),
    again: fc.integer({ min: 0, max: 30 }).map(n => n === 0),
    stepMs: fc.constantFrom(0, 100, 6_000),
  })
  const shape = fc.record({
    total: fc.integer({ min: 1, max: 7 }),
    concurrent: fc.integer({ min: 1, max: 4 }),
  })
  await fc.assert(
    fc.property(shape, fc.array(event, { maxLength: 60 }), ({ total, concurrent }, events) => {
      const stage = new Stage({
        replicatedJob: { maxConcurrent: concurrent, totalCompletions: total },
      })
      const check = (): void => {
        if (stage.atWork.length > concurrent)
          throw new Error('more tasks are active than the concurrency limit allows')
        const completed = new Set(stage.of(TaskState.COMPLETE).map(task => task.slot))
        if ([...completed].some(slot => slot < 1 || slot > total))
          throw new Error('a completed slot is out of range')
      }
      for (const { pick, failing, lose, again, stepMs } of events) {
        if (again) stage.again()
        if (lose !== '') stage.lose(lose)
        stage.turn()
        stage.happen(pick, failing)
        stage.nowMs += stepMs
        check()
      }
      for (const id of ['n1', 'n2']) stage.setNode(id, {})
      for (let i = 0; i < 400; i++) {
        stage.turn()
        stage.happen(i, false)
        stage.nowMs += 1_000
        check()
      }
      const done = new Set(stage.of(TaskState.COMPLETE).map(task => task.slot))
      return (
        done.size === total && stage.tasks.every(task => observedState(task) > TaskState.RUNNING)
      )
    }),
    { numRuns: 300 },
  )
  t.pass('200 random jobs')
})

t.test('runs seven completions two at a time, and a forced update runs the job again', async t => {
  const stage = new Stage({ replicatedJob: { maxConcurrent: 2, totalCompletions: 7 } })
  stage.turn()
  t.same(
    stage.tasks.map(task => task.slot),
    [1, 2],
  )
  t.ok(stage.tasks.every(task => task.desiredState === TaskState.COMPLETE))
  let runs = 0
  while (stage.of(TaskState.COMPLETE).length < 7 && runs++ < 100) {
    stage.happen(runs, false)
    stage.turn()
    t.ok(stage.atWork.length <= 2)
    t.ok(stage.of(TaskState.COMPLETE).length + stage.atWork.length <= 7)
  }
  t.equal(stage.tasks.length, 7)
  const first = new Set(stage.tasks.map(task => task.id))
  stage.again()
  stage.turn()
  const old = stage.tasks.filter(task => first.has(task.id))
  t.ok(
    old.every(task => task.desiredState === TaskState.REMOVE),
    'the tasks of the previous run are removed',
  )
  const fresh = stage.tasks.filter(task => !first.has(task.id))
  t.same(
    fresh.map(task => [task.slot, task.jobIteration]),
    [
      [1, 1],
      [2, 1],
    ],
  )
})

t.test('a run waits for tasks of an earlier run that are still running', async t => {
  const stage = new Stage({ replicatedJob: { maxConcurrent: 1, totalCompletions: 2 } })
  stage.turn()
  const [first] = stage.tasks
  if (!first) throw new Error('no task')
  stage.move(first, TaskState.RUNNING, 'n1')
  stage.again()
  stage.turn()
  t.equal(stage.tasks.length, 1, 'max_concurrent is one, and one still runs')
  stage.move(stage.tasks[0] as Task, TaskState.SHUTDOWN)
  stage.turn()
  t.same(
    stage.tasks.map(task => [task.slot, task.jobIteration]),
    [
      [1, 0],
      [1, 1],
    ],
  )
})

t.test(
  'a job treats restart condition "any" as "on-failure", respects max attempts, and does not restart with "none"',
  async t => {
    for (const [restart, starts] of [
      [{ condition: RestartCondition.ANY, maxAttempts: 2 }, 3],
      [{ condition: RestartCondition.ON_FAILURE, maxAttempts: 1 }, 2],
      [{ condition: RestartCondition.NONE }, 1],
    ] as const) {
      const stage = new Stage({ replicatedJob: { maxConcurrent: 1, totalCompletions: 2 } }, restart)
      for (let i = 0; i < 60; i++) {
        stage.turn()
        const failing = stage.tasks.some(
          task => task.slot === 1 && observedState(task) <= TaskState.RUNNING,
        )
        stage.happen(i, failing)
        stage.nowMs += HOUR
      }
      t.equal(stage.tasks.filter(task => task.slot === 1).length, starts)
      t.equal(stage.tasks.filter(task => task.slot === 2).length, 1, 'the other slot still runs')
      t.same(
        stage.of(TaskState.COMPLETE).map(task => task.slot),
        [2],
        'the other slot completes once',
      )
    }
  },
)

t.test('a global job runs once on each eligible node, including nodes that join later', async t => {
  const stage = new Stage({ globalJob: {} })
  stage.setNode('n2', {
    spec: { annotations: null, availability: NodeAvailability.DRAIN } as never,
  })
  const finish = (): void => {
    for (const task of stage.tasks)
      if (observedState(task) <= TaskState.RUNNING && task.desiredState === TaskState.COMPLETE)
        stage.move(task, TaskState.COMPLETE)
    stage.turn()
  }
  const places = (): string[] => stage.tasks.map(task => task.nodeId).sort()
  stage.turn()
  t.same(places(), ['n1', 'n3'])
  finish()
  t.same(places(), ['n1', 'n3'], 'completed tasks are not run again')
  stage.nodes.set('n4', aNode('n4'))
  stage.setNode('n2', {})
  stage.turn()
  t.same(places(), ['n1', 'n2', 'n3', 'n4'])
  finish()
  stage.setNode('n1', {
    spec: { annotations: null, availability: NodeAvailability.DRAIN } as never,
  })
  stage.turn()
  stage.setNode('n1', {})
  stage.turn()
  t.same(places(), ['n1', 'n2', 'n3', 'n4'], 'a drain does not run it again')
  const n3 = stage.tasks.find(task => task.nodeId === 'n3') as Task
  t.equal(n3.desiredState, TaskState.COMPLETE)
})

t.test(
  'a drained node stops its task of a global job, which restarts when the node is active again',
  async t => {
    const stage = new Stage({ globalJob: {} })
    stage.turn()
    const task = stage.tasks.find(each => each.nodeId === 'n1') as Task
    stage.move(task, TaskState.RUNNING)
    stage.setNode('n1', {
      spec: { annotations: null, availability: NodeAvailability.DRAIN } as never,
    })
    stage.turn()
    t.equal(stage.tasks.find(each => each.id === task.id)?.desiredState, TaskState.SHUTDOWN)
    stage.move(stage.tasks.find(each => each.id === task.id) as Task, TaskState.SHUTDOWN)
    stage.setNode('n1', {})
    stage.turn()
    t.equal(stage.tasks.filter(each => each.nodeId === 'n1').length, 2)
  },
)

t.test('completed tasks are exempt from the history limit, but failed tasks are not', async t => {
  const stage = new Stage({ replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } })
  for (let i = 0; i < 80; i++) {
    stage.turn()
    stage.happen(i, i < 70)
    stage.nowMs += HOUR
  }
  t.equal(stage.of(TaskState.COMPLETE).length, 1)
  t.ok(stage.of(TaskState.FAILED).length > 5)
  const reaping = reap({
    service: stage.service,
    tasks: stage.tasks,
    nodes: stage.nodes,
    nowMs: stage.nowMs,
    historyLimit: 2,
  })
  const left = stage.tasks.filter(task => !reaping.delete.includes(task))
  t.same(left.map(observedState), [TaskState.FAILED, TaskState.FAILED, TaskState.COMPLETE])

  // A task that completed on a lost node after it was told to stop also counts as completed.
  const told = stage.tasks.map(task => ({ ...task, desiredState: TaskState.SHUTDOWN }))
  const then = reap({
    service: stage.service,
    tasks: told,
    nodes: stage.nodes,
    nowMs: stage.nowMs,
    historyLimit: 0,
  })
  t.same(told.filter(task => !then.delete.includes(task)).map(observedState), [TaskState.COMPLETE])
})
