// Goal: if a service is classified as settled (fully converged), planning would find nothing to do
// for it.
// Method: generate random services whose tasks are mostly up to date and running, and compute the
// full plan for each.
import assert from 'node:assert'
import t from 'tap'
import * as fc from 'fast-check'
import { NodeState, TaskState, UpdateOrder, UpdateState } from '../../../../proto/index.ts'
import { NO_CHANGES, isSettled } from '../../../../manager/workloads/orchestrator/settled.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { aNode, aService, aTask } from '../../world.ts'
import { NODES, NOW, situationOf } from './deciding.ts'

const mostly = <T>(usual: T, ...others: readonly T[]): fc.Arbitrary<T> =>
  fc.oneof({ weight: 12, arbitrary: fc.constant(usual) }, fc.constantFrom(...others))

const { NEW, ASSIGNED, READY, RUNNING, COMPLETE, SHUTDOWN, FAILED, REMOVE } = TaskState

const anyTask = fc.record({
  desiredState: mostly(RUNNING, READY, SHUTDOWN, REMOVE),
  state: mostly(RUNNING, NEW, ASSIGNED, COMPLETE, FAILED),
  specVersion: mostly(2, 1),
  nodeId: mostly('n1', 'n2', 'n3', 'n4', 'unable', 'gone'),
  refreshedAtMs: mostly(0, NOW - 1_000),
  moveTo: mostly('', 'n2'),
})
const past = fc.record({
  slot: fc.integer({ min: 1, max: 4 }),
  desiredState: mostly(SHUTDOWN, REMOVE),
  state: mostly(SHUTDOWN, RUNNING, FAILED),
})

t.test('nothing is planned for a settled service', async t => {
  let settled = 0
  const property = fc.property(
    fc.array(anyTask, { minLength: 1, maxLength: 3 }),
    fc.array(past, { maxLength: 2 }),
    mostly(0, 1, -1),
    fc.constantFrom(UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST),
    mostly(UpdateState.UPDATE_NONE, UpdateState.UPDATING, UpdateState.UPDATE_PAUSED),
    (tasks, history, surplus, order, state) => {
      const service = aService(
        'web',
        { replicated: { replicas: tasks.length + surplus }, update: { order } },
        { meta: { version: 2, specVersion: 2 }, updateStatus: { state } },
      )
      const current = tasks.map(({ state: observed, moveTo, ...rest }, at) =>
        aTask(service, {
          ...rest,
          slot: at + 1,
          status: { state: observed, appliedAtMs: NOW - 5_000, runningAtMs: NOW - 5_000 },
          ...(moveTo !== '' && { move: { nodeId: moveTo, sinceMs: NOW } }),
        }),
      )
      const former = history.map(({ state: observed, ...rest }) =>
        aTask(service, { ...rest, nodeId: 'n1', specVersion: 1, status: { state: observed } }),
      )
      const unable = aNode('unable', { status: { state: NodeState.UNABLE } })
      const situation = situationOf(service, [...former, ...current], [...NODES, unable])
      if (!isSettled(situation)) return
      settled += 1
      assert.deepEqual(reconcile(situation), NO_CHANGES)
    },
  )
  await fc.assert(property, { numRuns: 2_000 })
  t.ok(settled > 200, `${settled} services were settled`)
})
