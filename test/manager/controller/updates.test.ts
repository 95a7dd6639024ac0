// Goal: an update respects its parallelism, continues under a new leader, and ends as completed,
// paused or rolled back.
// Method: use an in-memory store, virtual time, and in-memory agents that follow their assignments.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import {
  PublishMode,
  TaskState,
  UpdateFailureAction,
  UpdateOrder,
  UpdateState,
  v1,
} from '../../../proto/index.ts'
import { admitServiceUpdate } from '../../../manager/workloads/admission/service.ts'
import { aService, aTaskSpec, aWorld, SECOND, type SpecInit, type World } from '../world.ts'

/**
 * Starts a rolling update of three running tasks to a new image, one task at a time. The returned
 * `fresh` function lists the updated tasks.
 */
async function updating(w: World) {
  const service = await w.create(
    aService('web', {
      replicated: { replicas: 3 },
      update: { parallelism: 1, delayMs: 2 * SECOND, monitorMs: SECOND },
    }),
  )
  await w.until(() => w.running(service.id).length === 3, 2 * SECOND)
  await w.update(service.id, spec => ({
    task: make(v1.TaskSpec, { ...spec.task, container: { image: 'web:2' } } as never),
  }))
  const fresh = () => w.running(service.id).filter(x => x.spec?.container?.image === 'web:2')
  return { service, fresh }
}

t.test('a rolling update replaces one slot at a time', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { service, fresh } = await updating(w)
  await w.run(500)
  t.equal(fresh().length, 1)
  await w.run(2 * SECOND)
  t.equal(fresh().length, 2)
  await w.until(
    tx => tx.get('service', service.id)?.updateStatus?.state === UpdateState.UPDATE_COMPLETED,
    20 * SECOND,
  )
  t.equal(fresh().length, 3)
})

t.test('a new leader resumes an update where the previous leader stopped', async t => {
  const ids = ['n1', 'n2', 'n3']
  const w = await aWorld(t, ids)
  const { service, fresh } = await updating(w)
  await w.until(() => fresh().length === 1, 2 * SECOND)
  const kept = fresh()[0]?.id
  await w.stop()
  for (const loop of w.parts.loops) loop.start()
  for (const id of ids) w.connect(id)
  await w.until(
    tx => tx.get('service', service.id)?.updateStatus?.state === UpdateState.UPDATE_COMPLETED,
    20 * SECOND,
  )
  t.equal(fresh().length, 3)
  t.ok(
    fresh().some(task => task.id === kept),
    'updated slots are not updated again',
  )
  t.equal(w.tasks(service.id).length, 6, 'each slot once')
})

t.test('a failing update pauses after the first failure and leaves the rest alone', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const service = await w.create(aService('web', { replicated: { replicas: 4 } }))
  await w.until(() => w.running(service.id).length === 4, 2 * SECOND)
  for (const agent of w.agents.values())
    agent.outcome = task =>
      task.spec?.container?.image === 'bad' ? TaskState.FAILED : TaskState.RUNNING
  await w.update(service.id, spec => ({
    task: make(v1.TaskSpec, { ...spec.task, container: { image: 'bad' } } as never),
  }))
  await w.run(SECOND)
  const status = w.store.view(tx => tx.get('service', service.id)?.updateStatus)
  t.equal(status?.state, UpdateState.UPDATE_PAUSED)
  t.match(status?.message, /update paused due to failure or early termination of task/)
  t.equal(w.running(service.id).length, 4, 'the failed slot has fallen back')

  for (const agent of w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await w.store.update(tx => {
    const current = tx.get('service', service.id)
    const options = { nowMs: w.clock.now(), images: new Map() }
    const next = current?.spec && admitServiceUpdate(tx, current, current.spec, options)
    if (next) tx.update('service', next, { spec: true })
  })
  await w.until(
    tx => tx.get('service', service.id)?.updateStatus?.state === UpdateState.UPDATE_COMPLETED,
    60 * SECOND,
  )
  const images = w.running(service.id).map(task => task.spec?.container?.image)
  t.same(images, ['bad', 'bad', 'bad', 'bad'], 'the same spec resumes the update')
})

for (const [how, outcome] of Object.entries({ crash: TaskState.FAILED, hang: TaskState.STARTING }))
  t.test(`retrying an update whose tasks ${how} stops no further replica`, async t => {
    const w = await aWorld(t, ['n1', 'n2'])
    const { id } = await w.create(aService('web', { replicated: { replicas: 3 } }))
    await w.until(() => w.running(id).length === 3, 2 * SECOND)
    for (const agent of w.agents.values())
      agent.outcome = task =>
        task.spec?.container?.image.startsWith('bad') ? outcome : TaskState.RUNNING
    for (const [attempt, image] of ['bad', 'bad', 'bad', 'bad:2', 'good'].entries()) {
      await w.store.update(tx => {
        const current = tx.resolve('service', id)
        const spec = make(v1.ServiceSpec, {
          ...current.spec,
          annotations: { name: 'web', labels: { attempt: String(attempt) } },
          task: { ...current.spec?.task, container: { image } },
        } as never)
        const options = { nowMs: w.clock.now(), images: new Map() }
        tx.update('service', admitServiceUpdate(tx, current, spec, options) ?? current, {
          spec: true,
        })
      })
      await w.run(20 * SECOND)
      t.equal(
        w.running(id).length,
        how === 'hang' && image !== 'good' ? 2 : 3,
        `attempt ${attempt}`,
      )
    }
  })

t.test('a failing start-first update rolls back and never has fewer replicas', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const service = await w.create(
    aService('web', {
      replicated: { replicas: 4 },
      update: {
        parallelism: 2,
        monitorMs: SECOND,
        order: UpdateOrder.START_FIRST,
        failureAction: UpdateFailureAction.FAILURE_ROLLBACK,
      },
    }),
  )
  await w.until(() => w.running(service.id).length === 4, 2 * SECOND)
  const before = w.running(service.id).map(x => x.id)
  for (const agent of w.agents.values())
    agent.outcome = task =>
      task.spec?.container?.image === 'bad' ? TaskState.FAILED : TaskState.RUNNING
  await w.update(service.id, spec => ({
    task: make(v1.TaskSpec, { ...spec.task, container: { image: 'bad' } } as never),
  }))
  let fewest = Infinity
  for (let step = 0; step < 100; step++) {
    await w.run(100)
    fewest = Math.min(fewest, w.running(service.id).length)
  }
  t.ok(fewest >= 4)
  const status = w.store.view(tx => tx.get('service', service.id)?.updateStatus)
  t.equal(status?.state, UpdateState.ROLLBACK_COMPLETED)
  t.same(
    w
      .running(service.id)
      .map(x => x.id)
      .toSorted(),
    before.toSorted(),
    'the old tasks were kept',
  )
})

const startFirst = { parallelism: 1, order: UpdateOrder.START_FIRST }
const ports = [{ target: 80, published: 8080, mode: PublishMode.HOST }]

/**
 * Updates the service's image. Returns the lowest number of running tasks seen until all tasks are
 * updated or the timeout expires.
 */
async function fewestWhile(w: World, id: string, container: object, placement = {}) {
  await w.update(id, spec => ({
    task: make(v1.TaskSpec, { ...spec.task, container, placement } as never),
  }))
  const count = w.running(id).length
  const isNew = (): boolean =>
    w.running(id).filter(task => task.spec?.container?.image === 'web:2').length === count
  let fewest = count
  const said = new Set<string>()
  for (let step = 0; step < 600 && !isNew(); step++) {
    await w.run(100)
    said.add(w.store.view(tx => tx.get('service', id)?.updateStatus?.message ?? ''))
    fewest = Math.min(fewest, w.running(id).length)
  }
  return { fewest, isNew: isNew(), said: [...said].join() }
}

t.test(
  'start-first falls back to stop-first for each slot when no node has capacity for both tasks',
  async t => {
    const fills: Readonly<Record<string, SpecInit>> = {
      'a port of the host': { replicated: { replicas: 3 }, endpoint: { ports } },
      'one task a node': {
        replicated: { replicas: 3 },
        task: aTaskSpec({ placement: { maxReplicasPerNode: 1 } }),
      },
      'a global service': { global: {}, endpoint: { ports } },
    }
    for (const [what, spec] of Object.entries(fills)) {
      const w = await aWorld(t, ['n1', 'n2', 'n3'])
      const { id } = await w.create(aService('web', { update: startFirst, ...spec }))
      await w.until(() => w.running(id).length === 3, 5 * SECOND)
      const placement = spec.task?.placement ?? {}
      const { fewest, isNew, said } = await fewestWhile(w, id, { image: 'web:2' }, placement)
      t.ok(isNew, `${what}: the update ends`)
      t.ok(fewest >= 2, `${what}: one at a time`)
      t.match(
        said,
        /stops before its replacement starts: no node can run the old and new tasks at the same time/,
        what,
      )
    }
  },
)

t.test(
  'start-first never drops below the replica count when there is a spare node or no eligible node',
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    const spec = { replicated: { replicas: 2 }, update: startFirst, endpoint: { ports } }
    const { id } = await w.create(aService('web', spec))
    await w.until(() => w.running(id).length === 2, 5 * SECOND)
    t.match(await fewestWhile(w, id, { image: 'web:2' }), { fewest: 2, isNew: true })
    const nowhere = { constraints: ['node.labels.none==there'] }
    const { fewest } = await fewestWhile(w, id, { image: 'web:3' }, nowhere)
    t.equal(fewest, 2, 'stopping would not help')
  },
)

t.test(
  "scaling does not strand a replacement that is waiting for its predecessor's resources",
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    const update = { ...startFirst, parallelism: 0 }
    const spec = { replicated: { replicas: 3 }, update, endpoint: { ports } }
    const { id } = await w.create(aService('web', spec))
    await w.until(() => w.running(id).length === 3, 5 * SECOND)
    await w.update(id, given => ({
      task: make(v1.TaskSpec, { ...given.task, container: { image: 'web:2' } } as never),
    }))
    await w.run(SECOND)
    await w.update(id, () => ({ replicated: { replicas: 4 } }))
    const isNew = (): boolean => {
      const images = w.running(id).map(task => task.spec?.container?.image)
      return images.length === 3 && images.every(image => image === 'web:2')
    }
    await w.until(isNew, 60 * SECOND)
    t.ok(isNew())
  },
)
