// Goal: at any stage, an update can continue from state that release 0.1 or 0.2 has stored.
// Method: run the leader's loops in virtual time. Twice a second, rewrite the service with only the
// fields that those releases have: either `updateStatus` alone, or `updateStatus` and the rollout
// phases. Then convert it, as a new leader does before it starts its loops.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  RolloutPhase,
  RolloutVerdict,
  type Service,
  TaskState,
  UpdateFailureAction,
  UpdateState,
  v1,
} from '../../../../proto/index.ts'
import { rolloutOutcome } from '../../../../services/release/rollout.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aCluster, THREE } from './cluster.ts'
import {
  OPEN_DURING_ROLLBACK,
  ROLLOUT_WITHOUT_STAGE,
} from '../../../../manager/upgrade/rollouts.ts'

const update = { parallelism: 1, delayMs: 3 * SECOND, monitorMs: SECOND }
const SLOW = { ...THREE, update }
const PHASES = { before: { command: ['migrate'] }, canary: { tasks: 1, bakeMs: 3 * SECOND } }
const all = (image: string): string[] => [image, image, image]
/** Matches the rollout fields that release 0.3 added. */
const ADDED = /^(stage|open|reason|reports|pause|update.*)$/

function asReleased(service: Service): Service {
  if (!service.rollout?.number) return { ...service, rollout: null }
  const kept = Object.entries(service.rollout).filter(([name]) => !ADDED.test(name))
  return { ...service, rollout: make(v1.Rollout, Object.fromEntries(kept)) }
}

async function mixedCluster(t: Test) {
  const cluster = await aCluster(t)
  const { w, deploy } = cluster
  await deploy('web', 'web:1', null, SLOW)
  const rewrite = (change = asReleased) =>
    w.store.update(tx => {
      let web = change(asReleased(tx.resolve('service', 'web')))
      for (const shape of [ROLLOUT_WITHOUT_STAGE, OPEN_DURING_ROLLBACK])
        if (shape.matches(web, tx)) web = shape.convert(web, tx, w.clock.now())
      tx.update('service', web)
    })
  const run = async (seconds: number): Promise<void> => {
    for (let half = 0; half < 2 * seconds; half++) {
      await rewrite()
      await w.run(SECOND / 2)
    }
    await rewrite()
  }
  const fail = (image: string): void => {
    for (const agent of w.agents.values())
      agent.outcome = task =>
        task.spec?.container?.image === image ? TaskState.FAILED : TaskState.RUNNING
  }
  return { ...cluster, rewrite, run, fail }
}

t.test('an update pauses, resumes and rolls back with updateStatus alone', async t => {
  const { control, service, deploy, images, run } = await mixedCluster(t)
  await deploy('web', 'web:2', null, SLOW)
  await control.pauseUpdate({ id: 'web', paused: true }, caller)
  await run(8)
  t.same(images('web'), ['web:1', 'web:1', 'web:2'])
  t.equal(rolloutOutcome(service('web')), 'paused')
  await control.pauseUpdate({ id: 'web', paused: false }, caller)
  await run(15)
  t.same(images('web'), all('web:2'))
  t.match(service('web').updateStatus, { message: 'update completed' })
  await control.updateService({ id: 'web', specVersion: 0, spec: null, rollback: true }, caller)
  await run(20)
  t.same(images('web'), all('web:1'))
  t.equal(service('web').updateStatus?.state, UpdateState.ROLLBACK_COMPLETED)
  t.equal(rolloutOutcome(service('web')), 'succeeded')
})

t.test('the failure action restores the previous spec', async t => {
  const { service, deploy, images, run, fail } = await mixedCluster(t)
  fail('web:2')
  const failureAction = UpdateFailureAction.FAILURE_ROLLBACK
  await deploy('web', 'web:2', null, { ...THREE, update: { ...update, failureAction } })
  await run(15)
  t.same(images('web'), all('web:1'))
  t.equal(rolloutOutcome(service('web')), 'reverted')
})

t.test('phases continue, and keep their reports', async t => {
  const { service, deploy, images, run } = await mixedCluster(t)
  await deploy('web', 'web:2', { ...PHASES, after: { command: ['notify'] } }, SLOW)
  await run(25)
  t.same(images('web'), all('web:2'))
  t.match(service('web'), {
    updateStatus: { state: UpdateState.UPDATE_COMPLETED },
    rollout: { message: /^completed; before hook done.*; canary: 1 new task.*; after hook done/ },
  })
})

t.test('a rollout that is still open during its rollback gets its verdict', async t => {
  const { service, rewrite, run } = await mixedCluster(t)
  await rewrite(web => ({
    ...web,
    rollout: make(v1.Rollout, { number: 1, phase: RolloutPhase.ROLLOUT_UPDATING }),
    updateStatus: make(v1.UpdateStatus, { state: UpdateState.ROLLBACK_STARTED, message: 'why' }),
  }))
  await run(8)
  t.match(service('web'), {
    updateStatus: { state: UpdateState.ROLLBACK_COMPLETED },
    rollout: { verdict: RolloutVerdict.ROLLOUT_REVERTED, message: /^rolled back: / },
  })
})
