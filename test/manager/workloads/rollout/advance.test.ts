// Goal: a single call makes all pending decisions for a rollout, and always leaves the rollout in a
// well-defined state.
// Method: generate random phases, tasks, dependencies and times. Apply the resulting changes, and
// check that a second call produces no further changes.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import t from 'tap'
import { advance } from '../../../../manager/workloads/rollout/advance.ts'
import type { ServiceTasks, RolloutInput } from '../../../../manager/workloads/rollout/input.ts'
import { make } from '../../../../proto/codec.ts'
import { RolloutPhase, type Service, TaskState, UpdateState, v1 } from '../../../../proto/index.ts'
import { isRolloutHeld, effectiveService } from '../../../../services/release/rollout.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'

const NOW = 10_000_000
const nodes = new Map([['n1', aNode('n1')]])

const state = fc.constantFrom(
  TaskState.PENDING,
  TaskState.STARTING,
  TaskState.RUNNING,
  TaskState.COMPLETE,
  TaskState.FAILED,
)
const hook = fc.option(fc.constant({ command: ['migrate'] }), { nil: undefined })
const situation = fc.record({
  phase: fc.constantFrom(0, 1, 2, 3, 4),
  sinceMs: fc.constantFrom(NOW, NOW - 400_000, NOW - 700_000),
  isFirst: fc.boolean(),
  needs: fc.boolean(),
  before: hook,
  after: hook,
  canary: fc.option(fc.record({ tasks: fc.integer({ min: 1, max: 2 }), manual: fc.boolean() }), {
    nil: undefined,
  }),
  slots: fc.constantFrom(0, 1),
  states: fc.array(state, { minLength: 2, maxLength: 3 }),
  other: fc.option(state, { nil: undefined }),
  job: fc.option(state, { nil: undefined }),
  pausedBy: fc.constantFrom('', 'ann'),
  update: fc.constantFrom(
    undefined,
    UpdateState.UPDATING,
    UpdateState.UPDATE_PAUSED,
    UpdateState.UPDATE_COMPLETED,
    UpdateState.ROLLBACK_COMPLETED,
  ),
})

t.test('a second decision at the same time changes nothing', async t => {
  const seen = new Set<RolloutPhase>()
  await fc.assert(
    fc.property(situation, given => {
      const { before, after, canary, sinceMs, phase } = given
      const old = aService('web', { replicated: { replicas: 2 } })
      const service: Service = {
        ...aService(
          'web',
          {
            replicated: { replicas: 2 },
            task: aTaskSpec({ container: { image: 'web:2' } }),
            rollout: {
              dependsOn: given.needs ? [{ service: 'db', condition: 1 }] : [],
              ...(before && { before }),
              ...(after && { after }),
              ...(canary && { canary }),
            },
          },
          {
            meta: { version: 9, specVersion: 2 },
            rollout: {
              number: 1,
              phase,
              sinceMs,
              startedAtMs: sinceMs,
              canarySlot: 3 * given.slots,
            },
            ...(given.update !== undefined && {
              updateStatus: { state: given.update, message: 'paused', pausedBy: given.pausedBy },
            }),
          },
        ),
        previousSpec: given.isFirst ? null : old.spec,
        previousSpecVersion: given.isFirst ? 0 : 1,
      }
      if (service.rollout && given.slots > 0)
        Object.assign(service, { rollout: { ...service.rollout, canarySlots: 1 } })
      const tasks = given.states.map((each, at) =>
        aTask(at === 2 ? service : old, { slot: at + 1, status: { state: each } }),
      )
      const others = new Map<string, ServiceTasks>()
      const db = aService('db')
      if (given.other !== undefined)
        others.set('db', { service: db, tasks: [aTask(db, { status: { state: given.other } })] })
      if (given.job !== undefined) {
        const job = make(v1.Service, {
          id: 'job',
          rollout: { hookOf: service.id, number: 1, startedAtMs: sinceMs },
        })
        const run = { service: job, tasks: [aTask(job, { status: { state: given.job } })] }
        for (const kind of ['before', 'after']) others.set(`web-${kind}`, run)
      }
      const now = (current: Service): RolloutInput => ({
        service: current,
        tasks,
        nodes,
        find: name => others.get(name),
        newId: () => 'new',
        nowMs: NOW,
      })
      const first = advance(now(service))
      const next = first.service ?? service
      if (first.job)
        others.set(first.job.spec?.annotations?.name ?? '', { service: first.job, tasks: [] })
      const second = advance(now(next))
      assert.deepEqual([second.service, second.job], [undefined, undefined])
      seen.add(next.rollout?.phase ?? 0)
      // Invariant: there is always a spec for the tasks to run, unless this is the service's first
      // revision.
      assert.ok(effectiveService(next).spec !== null || given.isFirst)
      assert.ok(
        !isRolloutHeld(next) || next.rollout?.message !== '',
        'a held rollout has a message that explains why',
      )
    }),
    { numRuns: 1_000 },
  )
  t.equal(seen.size, 7, 'every phase was reached')
})
