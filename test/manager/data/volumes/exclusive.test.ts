// Goal: a standalone container can have exclusive use of a volume.
// Method: run the leader's loops with in-memory agents in virtual time.
import t from 'tap'
import { createContainer, removeContainer } from '../../../../manager/api/container/container.ts'
import { make } from '../../../../proto/codec.ts'

import { MountType, type StandaloneContainerSpec, TaskState, v1 } from '../../../../proto/index.ts'
import { observedState } from '../../../../services/task/task.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'
import { aPathWorld, service } from '../paths/path-world.ts'
import { HostLossAdvisor } from '../../../../manager/workloads/host-loss/advisor.ts'
import { ORPHAN_AFTER_MS, orphans } from '../../../../manager/workloads/orchestrator/enforcer.ts'
import { mayStillWrite } from '../../../../manager/data/unfenced.ts'

/** Builds the spec that `docker run --name … --label io.skein.exclusive=… -v db:/data` produces. */
function container(name: string, exclusive: string): StandaloneContainerSpec {
  const labels = { 'io.skein.exclusive': exclusive }
  const volume = { Type: 'volume', Source: 'db', Target: '/data' }
  const nfs = { VolumeOptions: { DriverConfig: { Name: 'local', Options: { type: 'nfs' } } } }
  const body = { Image: 'db:1', HostConfig: { Mounts: [{ ...volume, ...nfs }] } }
  return make(v1.StandaloneContainerSpec, {
    annotations: { name },
    task: aTaskSpec({ container: { image: 'db:1', labels } }),
    engineConfig: new TextEncoder().encode(JSON.stringify(body)),
  })
}

t.test('the second container waits until the first is removed', async t => {
  const w = new World()
  await w.start(['n1', 'n2'])
  t.teardown(() => w.stop())
  const deps = { ...w.deps, nodeId: () => 'n1' }
  const taskOf = (id: string) =>
    w.store.view(tx => tx.get('task', tx.get('container', id)?.taskId ?? ''))
  const { container: first } = await createContainer(deps, { spec: container('box-a', 'db') })
  const isRunning = (id: string) => () => {
    const task = taskOf(id)
    return task !== undefined && observedState(task) === TaskState.RUNNING
  }
  await w.until(isRunning(first.id), 2 * SECOND)
  const { container: second } = await createContainer(deps, { spec: container('box-b', 'db') })
  await w.run(2 * SECOND)
  t.match(taskOf(second.id)?.status, {
    state: TaskState.PENDING,
    error: /exclusive volume db is in use by box-a on/,
  })
  await removeContainer(deps, { id: first.id, force: true })
  await w.until(isRunning(second.id), 5 * SECOND)
  t.ok(isRunning(second.id)())
})

t.test('rejects a label that does not refer to a mounted volume', async t => {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const deps = { ...w.deps, nodeId: () => 'n1' }
  await t.rejects(createContainer(deps, { spec: container('box-a', 'dv') }), {
    code: 'InvalidArgument',
    message: 'label io.skein.exclusive: the container does not mount volume dv',
  })
})

t.test(
  'a task on a node that is no longer eligible stops before its replacement gets the volume',
  async t => {
    const w = new World()
    await w.start(['n1', 'n2'])
    t.teardown(() => w.stop())
    const mount = { type: MountType.VOLUME, source: 'db', target: '/data', volumeExclusive: true }
    const task = aTaskSpec({
      container: { image: 'db:1', mounts: [{ ...mount, volumeOptions: { type: 'nfs' } }] },
      placement: { constraints: ['node.labels.old != yes'] },
    })
    const { id } = await w.create(aService('db', { task }))
    await w.until(() => w.running(id).length === 1, 5 * SECOND)
    const [first] = w.running(id)
    const agent = w.agent(first?.nodeId ?? '')
    agent.pause()
    await w.store.update(tx => {
      const node = tx.get('node', first?.nodeId ?? '')
      if (!node?.spec) throw new Error('no node')
      const annotations = make(v1.Annotations, { labels: { old: 'yes' } })
      tx.update('node', { ...node, spec: { ...node.spec, annotations } }, { spec: true })
    })
    await w.until(tx => tx.get('task', first?.id ?? '')?.desiredState !== TaskState.RUNNING, SECOND)
    const held = w.store.view(tx => tx.get('task', first?.id ?? ''))
    t.equal(
      held?.status?.state,
      TaskState.RUNNING,
      'the task counts as running until its agent reports that it has stopped',
    )
    t.equal(w.tasks(id).find(task => task.id !== first?.id)?.desiredState, TaskState.READY)
    agent.resume()
    await w.run(5 * SECOND)
    t.same(
      w.running(id).map(task => task.nodeId === first?.nodeId),
      [false],
    )
  },
)

t.test('an exclusive volume and an ordinary writer exclude each other', async t => {
  const p = await aPathWorld(t)
  const holder = service('a', ['db:/data'], 'x-skein: { volumes: { db: { exclusive: true } } }')
  const deploy = (text: string) => p.deploy(`${text}volumes: { db: { name: db } }`)
  const writer = service('b', ['db:/data'])
  await deploy(service('a', ['db:/data']) + writer)
  await t.rejects(deploy(holder + writer), /shop_a declares volume db as exclusive, but shop_b/)
  await deploy(holder + service('b', ['db:/data:ro']))
  await t.rejects(deploy(holder + writer), /but shop_b could write/)
  await t.rejects(
    p.during(createContainer(p.deps, { spec: container('box', '') })),
    /another service or container declares volume db as exclusive, but box/,
  )
})

for (const source of ['db', '/mnt/db'])
  t.test(
    `the sole writer of ${source} on NFS is replaced only once its node is removed`,
    async t => {
      const p = await aPathWorld(t, { 'n1 /mnt/db': 'network', 'n2 /mnt/db': 'network' })
      const { warnings } = await p.deploy(
        `${service('db', [`${source}:/data`])}volumes: { db: { driver_opts: { type: nfs, device: ":/db" } } }`,
      )
      const [home = ''] = p.where('db')
      t.match(warnings.join(), /is not replaced if its node is lost.*exclusive/)
      const deps = { ...p.world.deps, addresses: undefined, onlyCopies: () => new Map() }
      t.match((await new HostLossAdvisor(deps).assess()).risks, [
        { nodeId: home, reason: /exclusive/ },
      ])
      await p.lose(home)
      t.match(p.where('db'), [
        /may still be writing to .*db on n\d, which is down.*exclusive/,
        home,
      ])
      await p.world.store.update(tx => tx.delete('node', home))
      await p.world.run(5 * SECOND)
      t.same(
        p.tasks('db').map(task => [task.nodeId === home, observedState(task)]),
        [[false, TaskState.RUNNING]],
      )
    },
  )

for (const setting of ['exclusive: true', 'locality: preferred'])
  t.test(`a writer on NFS with ${setting} gets no warning`, async t => {
    const p = await aPathWorld(t)
    const { warnings } = await p.deploy(
      `${service('db', ['db:/data'], `x-skein: { volumes: { db: { ${setting} } } }`)}volumes: { db: { driver_opts: { type: nfs, device: ":/db" } } }`,
    )
    t.notMatch(warnings.join(), /is not replaced/)
  })

for (const [setting, count] of [
  ['locality: required', 0],
  ['exclusive: true', 0],
  ['locality: preferred', 2],
] as const)
  t.test(`${setting}: a day without a fence gives up ${count} writers on NFS`, async t => {
    const p = await aPathWorld(t)
    await p.deploy(
      `${service('db', ['db:/data'], `x-skein: { volumes: { db: { ${setting} } } }`)}volumes: { db: { driver_opts: { type: nfs, device: ":/db" } } }`,
    )
    const [home = ''] = p.where('db')
    const tasks = [TaskState.SHUTDOWN, TaskState.COMPLETE].flatMap(desiredState =>
      p.tasks('db').map(task => ({ ...task, desiredState })),
    )
    await p.lose(home)
    const laterMs = p.world.clock.now() + ORPHAN_AFTER_MS
    p.world.store.view(tx => {
      t.equal(
        orphans(tx.get('node', home), tasks, laterMs, task => mayStillWrite(tx, task)).length,
        count,
      )
      t.same(
        orphans(undefined, tasks, laterMs, task => mayStillWrite(tx, task)),
        tasks,
      )
    })
  })
