// Goal: all tasks of a revision run the same image, regardless of its source or later changes to
// its tag, and only a new image creates a new revision.
// Method: run the control API, the leader's image handler and the agent code with in-memory engines
// and an in-memory registry.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { MountType, StackChange, type TaskSpec, v1 } from '../../../proto/index.ts'
import { RECORDED_IMAGES_MAX, withRecordedImages } from '../../../services/image/recorded-images.ts'
import { aSpec, aTask, caller } from '../../manager/api/fixture.ts'
import { IMAGE, digestOf, imageCluster } from './fake-images.ts'

const DOWN = 'connection refused'

async function rig<Id extends string>(kinds: Record<Id, string>) {
  const cluster = await imageCluster(kinds)
  const { control, clock, service, start } = cluster
  const specOf = (container = {}) =>
    aSpec('web', { task: { container: { image: IMAGE, ...container } } })
  const request = (container = {}, keepImages = false) =>
    make(v1.DeployStackRequest, { name: 'shop', services: [specOf(container)], keepImages })
  return {
    ...cluster,
    request,
    platforms: () => service().spec?.task?.container?.imagePlatforms.join(),
    /** @returns whether the service changed */
    deploy: async (container = {}, keepImages = false): Promise<boolean> => {
      clock.advance(1_000)
      const { steps } = await control.deployStack(request(container, keepImages), caller)
      return steps?.[0]?.change !== StackChange.KEEP
    },
    update: async (
      change: Partial<TaskSpec>,
      refreshImage?: boolean,
      checkRegistry = false,
    ): Promise<void> => {
      const before = service().spec ?? specOf()
      const spec = { ...before, task: before.task && { ...before.task, ...change } }
      await control.updateService(
        {
          id: 'web',
          specVersion: 0,
          rollback: false,
          spec,
          checkRegistry,
          ...(refreshImage !== undefined && { refreshImage }),
        },
        caller,
      )
    },
    rollBack: () =>
      control.updateService({ id: 'web', specVersion: 0, rollback: true, spec: null }, caller),
    /** Starts a task on every node concurrently. */
    startAll: async (): Promise<string> =>
      (await Promise.all(Object.keys(kinds).map(id => start(id as Id)))).join(),
  }
}

for (const store of ['graph', 'containerd']) {
  const kinds = { m1: store, n2: store, n3: 'graph' }

  t.test(`${store}: a push changes the image only with a new revision`, async t => {
    const { registry, deploy, update, rollBack, start, startAll } = await rig(kinds)
    registry.labels.push('v1')
    await deploy()
    await start('m1')
    t.equal(await deploy(), false)
    registry.labels.push('v2')
    t.equal(await startAll(), 'v1,v1,v1')
    t.equal(await deploy({}, true), false, '--resolve-image never')
    await update({})
    await update({ forceUpdate: 1 })
    t.equal(await startAll(), 'v1,v1,v1', 'a restart keeps the image')
    await update({ forceUpdate: 2 }, true)
    t.equal(await startAll(), 'v2,v2,v2', '--force --image')
    await rollBack()
    t.equal(await startAll(), 'v1,v1,v1')
    registry.labels.push('v3')
    t.equal(await deploy(), true)
    t.equal(await startAll(), 'v3,v3,v3')
  })

  t.test(
    `${store}: without the registry, a task gets its version from a node or fails`,
    async t => {
      const { control, request, registry, engines, deploy, start } = await rig(kinds)
      registry.labels.push('v1')
      engines.n2.pull(IMAGE)
      registry.labels.push('v2')
      await deploy()
      registry.error = DOWN
      await t.rejects(start('n2'), {
        code: 'Unavailable',
        message:
          /connection refused; no other node has image .*this revision requires version sha256:/,
      })
      t.match(await control.deployStack(request(), caller), {
        steps: [{ change: StackChange.KEEP }],
        warnings: [/could not check the registry.*connection refused/],
      })
      registry.error = ''
      await start('m1')
      registry.error = 'unauthorized: token expired'
      t.equal(await start('n2'), 'v2')
      engines.m1.images.length = 0
      engines.m1.named = undefined
      t.equal(
        await start('n3'),
        'v2',
        'the image is copied from a node that has it without a digest',
      )
      t.equal(await deploy(), false)
    },
  )

  for (const policy of ['', 'always'])
    t.test(
      `${store}: an update never returns to a rolled-back ${policy ? 'push' : 'build'}`,
      async t => {
        const { clock, registry, engines, deploy, update, rollBack, start } = await rig(kinds)
        const publish = (label: string): void => {
          clock.advance(1_000)
          if (policy) registry.labels.push(label)
          else engines.m1.build(label)
        }
        for (const label of ['good', 'bad']) {
          publish(label)
          await deploy({ pull: { policy } })
        }
        await rollBack()
        await update({})
        await update({ forceUpdate: 1 })
        await update({ forceUpdate: 2 }, true, true)
        t.equal(await start('m1'), 'good')
        await update({}, true)
        t.equal(await start('m1'), 'bad', 'unless the update names the image')
        publish('fixed')
        await update({ forceUpdate: 3 }, false)
        t.equal(await start('m1'), 'bad', "the console's Restart never changes the image")
        await update({ forceUpdate: 4 }, true, true)
        t.equal(await start('m1'), 'fixed')
      },
    )

  t.test(`${store}: a deploy ignores an older build when the newest tag is gone`, async t => {
    const { engines, deploy } = await rig(kinds)
    engines.m1.build('b1')
    await deploy()
    engines.n2.build('b2')
    t.equal(await deploy(), true)
    engines.n2.named = undefined
    t.equal(await deploy(), false)
  })

  t.test(`${store}: a build replaces a pulled image, and keeps its name`, async t => {
    const { registry, engines, deploy, start, startAll } = await rig(kinds)
    registry.labels.push('v1')
    await deploy()
    engines.n2.build('b1')
    t.equal(await start('n2'), 'v1')
    t.equal(await deploy(), true)
    t.equal(await startAll(), 'b1,b1,b1')
    t.equal(await deploy(), false)
    t.equal(await deploy({ pull: { policy: 'always' } }), true)
    t.equal(await startAll(), 'v1,v1,v1')
  })

  t.test(`${store}: the first pull pins the image if the tag could not be resolved`, async t => {
    const { registry, engines, deploy, rollBack, service, start, startAll } = await rig(kinds)
    registry.error = DOWN
    await deploy()
    const { specVersion } = service().meta ?? {}
    registry.error = ''
    registry.labels.push('v1')
    await start('m1')
    t.equal(await deploy(), false)
    registry.labels.push('v2')
    engines.n2.pull(IMAGE)
    t.equal(await startAll(), 'v1,v1,v1')
    t.equal(service().meta?.specVersion, specVersion)
    t.equal(await deploy(), true)
    t.equal(await startAll(), 'v2,v2,v2')
    await rollBack()
    t.equal(await startAll(), 'v1,v1,v1')
  })

  t.test(
    `${store}: each architecture runs its variant of the same multi-platform image`,
    async t => {
      const { registry, deploy, start } = await rig({ m1: store, a1: `arm ${store}`, a2: 'arm' })
      registry.labels.push('v1')
      await deploy()
      await start('m1')
      registry.labels.push('v2')
      registry.error = DOWN
      await t.rejects(start('a2'), { message: /for linux.amd64, but not for linux.arm64/ })
      registry.error = ''
      t.equal(await start('a1'), 'v1/arm')
      registry.error = DOWN
      t.equal(await start('a2'), 'v1/arm')
    },
  )
}

t.test("concurrent first tasks and their service's hooks use the same image", async t => {
  const { store, registry, engines, deploy, service, start, startAll } = await rig({
    m1: '',
    n2: '',
  })
  await deploy()
  registry.labels.push('v1')
  engines.m1.pull(IMAGE)
  registry.labels.push('v2')
  engines.n2.pull(IMAGE)
  const hook = { id: 'hook', spec: { ...service().spec, annotations: { name: 'hook' } } }
  await store.update(tx =>
    tx.create(
      'service',
      make(v1.Service, { ...hook, rollout: { hookOf: service().id } } as object),
    ),
  )
  const [first, second] = (await startAll()).split(',')
  t.equal(first, second)
  t.same([await start('m1', 'hook'), await start('n2', 'hook')], [first, first])
})

t.test('a service created by an earlier release keeps the image that it is running', async t => {
  const upgraded = async () => {
    const cluster = await rig({ m1: '', n2: '' })
    const { registry, engines, deploy, service, start } = cluster
    // No image exists yet, so the spec is not pinned, as in release 0.2.
    await deploy()
    registry.labels.push('v1')
    engines.m1.pull(IMAGE)
    await start('m1', 'web', 'v1')
    t.same([service().spec?.task?.container?.imageDigest, service().images], ['', []])
    t.equal(await deploy(), false, 'the upgrade restarts nothing')
    registry.labels.push('v2')
    return cluster
  }
  const scaled = await upgraded()
  t.equal(await scaled.start('n2'), 'v1')
  const deployed = await upgraded()
  t.equal(await deployed.deploy(), true)
  t.equal(await deployed.startAll(), 'v2,v2')
  await deployed.store.update(tx => tx.list('task').forEach(({ id }) => tx.delete('task', id)))
  await deployed.control.rollBackStack(
    make(v1.RollBackStackRequest, { name: 'shop', revision: 1 }),
    caller,
  )
  t.equal(await deployed.startAll(), 'v1,v1')
  const mixed = await upgraded()
  mixed.engines.n2.pull(IMAGE)
  await mixed.start('n2', 'web', 'v2')
  t.equal(await mixed.deploy(), true, 'tasks with different versions are replaced')
})

t.test(
  'a node of another architecture uses the same image as the tasks of an earlier release',
  async t => {
    const { registry, engines, deploy, start } = await rig({ m1: 'containerd', a1: 'arm' })
    await deploy()
    registry.labels.push('v1')
    engines.m1.pull(IMAGE)
    await start('m1', 'web', 'v1')
    registry.labels.push('v2')
    t.equal(await start('a1'), 'v1/arm')
  },
)

t.test('an update without a change does not replace a build with a pulled image', async t => {
  const { registry, engines, deploy, update, start } = await rig({ m1: '' })
  engines.m1.build('b1')
  await deploy()
  registry.labels.push('v1')
  engines.m1.pull(IMAGE)
  await update({})
  t.equal(await start('m1'), 'b1')
  await update({}, true)
  t.equal(await start('m1'), 'v1')
})

t.test(
  'a built image is restricted to its architecture, unless every architecture has a build',
  async t => {
    const { engines, deploy, platforms, start } = await rig({ m1: '', a1: 'arm', a2: 'arm' })
    engines.m1.build('b1')
    await deploy()
    t.equal(platforms(), 'linux/amd64')
    engines.a1.build('b2')
    engines.m1.build('b2')
    await deploy()
    t.equal(platforms(), 'linux/amd64,linux/arm64')
    t.equal(await start('a1'), 'b2/arm')
    engines.a2.build('b3')
    t.equal(await start('a2'), 'b2/arm')
  },
)

t.test('an image is not copied to a node that cannot run it', async t => {
  {
    const { engines, deploy, start } = await rig({ m1: '', n2: '' })
    engines.m1.build('b1', 'arm64')
    await deploy()
    await t.rejects(start('n2'), { message: /for linux.arm64, but not for linux.amd64/ })
    t.same(engines.n2.images, [])
    await deploy({ platform: 'linux/arm64' })
    t.equal(await start('n2'), 'b1/arm', 'unless the service specifies the platform')
  }
  const { engines, deploy, start } = await rig({ m1: '', a1: 'arm' })
  await deploy()
  engines.a1.build('b1')
  await t.rejects(start('m1'), { message: /for linux.arm64, but not for linux.amd64/ })
})

t.test('a cross-build supersedes older builds, and is emulated only if necessary', async t => {
  for (const a1 of ['arm', '']) {
    const { engines, deploy, platforms, service, start } = await rig({ m1: '', n2: 'qemu', a1 })
    engines.n2.build('b1')
    engines.m1.build('b2', 'arm64')
    await deploy()
    t.equal(platforms(), 'linux/arm64')
    t.equal(service().spec?.task?.container?.imageEmulated, a1 === '')
    t.equal(await start(a1 === '' ? 'n2' : 'a1'), 'b2/arm')
  }
})

t.test("the registry's platforms are stored for tags and digests", async t => {
  for (const image of [IMAGE, `${IMAGE}@${digestOf('v1')}`]) {
    const { control, request, registry, deploy, platforms } = await rig({ m1: '' })
    registry.labels.push('v1')
    registry.architectures = ['s390x', 'arm64']
    t.match(await control.deployStack(request({ image }), caller), {
      warnings: [/requires linux.arm64 or linux.s390x, which no eligible node supports/],
    })
    t.equal(platforms(), 'linux/arm64,linux/s390x')
    registry.error = DOWN
    t.equal(await deploy({ image }), false)
  }
})

t.test('an existing service receives its platforms only with another change', async t => {
  const { store, engines, deploy, platforms } = await rig({ m1: '' })
  engines.m1.build('b1')
  await deploy()
  await store.update(tx => {
    const service = tx.resolve('service', 'web')
    const task = service.spec?.task
    const container = task?.container && { ...task.container, imagePlatforms: [] }
    if (service.spec && task && container)
      tx.update('service', { ...service, spec: { ...service.spec, task: { ...task, container } } })
  })
  t.same([await deploy(), platforms()], [false, ''])
  await deploy({ env: ['A=1'] })
  t.equal(platforms(), 'linux/amd64')
})

t.test('an image specified by digest is copied from a node when the registry is down', async t => {
  const { registry, deploy, start } = await rig({ m1: '', n2: '' })
  registry.labels.push('v1', 'v2')
  await deploy({ image: `${IMAGE}@${digestOf('v1')}` })
  await start('m1')
  registry.error = DOWN
  t.equal(await start('n2'), 'v1')
})

for (const m1 of ['graph', 'containerd'])
  for (const n2 of ['graph', 'containerd'])
    t.test(`${m1} to ${n2}: containers and mounts receive an image by digest`, async t => {
      const { agentOf, store, registry, engines } = await rig({ m1, n2, n3: n2 })
      const image = `${IMAGE}@${digestOf('v1')}`
      registry.labels.push('v1')
      engines.m1.pull(image)
      engines.n2.add({ label: 'v1', architecture: 'amd64', check: 'other', isPulled: false }, true)
      registry.error = DOWN
      const mounts = [{ type: MountType.IMAGE, source: image }]
      await store.update(tx => {
        for (const [id, container] of [
          ['n2', { image }],
          ['n3', { image: 'x', mounts }],
        ] as const)
          tx.create(
            'task',
            aTask(id, { nodeId: id, serviceId: '', spec: make(v1.TaskSpec, { container }) }),
          )
      })
      const { signal } = new AbortController()
      const provide = async (id: 'n2' | 'n3', name: string) => {
        const spec = make(v1.ContainerSpec, { image: name })
        const request = { taskId: id, spec, signal, isMounted: id === 'n3' }
        const { label, check } = engines[id].find(await agentOf(id).provideByName(request)) ?? {}
        return check ?? label
      }
      t.equal(await provide('n2', image), 'v1', 'an image with another health check is not used')
      t.equal(await provide('n3', image), 'v1')
      engines.m1.build('secret')
      await t.rejects(provide('n3', `${IMAGE}@${digestOf('secret')}`), /does not use the requested/)
    })

t.test('deploys and tasks share the pause after a rate limit, and still copy images', async t => {
  const { control, request, clock, registry, deploy, start } = await rig({ m1: '', n2: '' })
  registry.labels.push('v1')
  registry.error = 'toomanyrequests: denied until later'
  t.match(await control.deployStack(request(), caller), {
    warnings: [/tasks will wait for image .* registry r.example is rate-limited until /],
  })
  await deploy()
  await t.rejects(start('m1'), /is rate-limited until/)
  t.equal(registry.requests, 1)
  registry.error = ''
  t.equal(await start('n2'), 'v1')
  t.equal(await start('m1'), 'v1', 'the image is copied during the pause')
  clock.advance(20_000)
  registry.labels.push('v2')
  t.equal(await deploy(), true)
  registry.error = 'toomanyrequests: later'
  await t.rejects(start('n2'), {
    reason: 'rate-limited',
    retryInMs: Number,
    message: /no other node/,
  })
})

t.test('a task waits after a 429 response without a body', async t => {
  const { registry, deploy, start } = await rig({ m1: '', n2: '' })
  registry.labels.push('v1')
  registry.error = 'toomanyrequests:'
  await deploy()
  await t.rejects(start('n2'), {
    reason: 'rate-limited',
    message: /until \S+Z: .*toomanyrequests; no other node has it/,
  })
})

t.test('the oldest records are dropped, except those of the current spec', async t => {
  const records = ['nginx:1', ...Array.from({ length: RECORDED_IMAGES_MAX }, (_, i) => `x:${i}`)]
  const { images } = withRecordedImages(
    { ...make(v1.Service, {}), spec: aSpec('web') },
    records.map(reference => make(v1.RecordedImage, { reference })),
  )
  t.same(
    images.map(({ reference }) => reference),
    records.toSpliced(1, 1),
  )
})
