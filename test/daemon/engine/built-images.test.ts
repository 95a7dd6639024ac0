// Goal: a deploy runs the image that it built, or fails, whatever has happened to the name since.
// Method: run the control API and the agent code with in-memory engines and an in-memory registry.
import t from 'tap'
import type { ControlDeps } from '../../../manager/api/deps.ts'
import { resolveImages } from '../../../manager/api/service/resolve-images.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, NodeState, v1 } from '../../../proto/index.ts'
import { mountedImageSpecs } from '../../../services/docker/images/version.ts'
import { builtImagesOf } from '../../../services/image/built-images.ts'
import { aSpec, aTask, caller } from '../../manager/api/fixture.ts'
import { IMAGE, digestOf, imageCluster } from './fake-images.ts'

for (const kind of ['classic', 'containerd'])
  t.test(`${kind} image store`, async t => {
    const { control, engines, registry, clock, start, service, deps } = await imageCluster({
      m1: kind,
      n1: kind,
    })
    const spec = aSpec('web', { task: { container: { image: IMAGE, pull: { policy: 'always' } } } })
    const build = (label: string): string => {
      engines.m1.build(label)
      return engines.m1.idOf({ label, architecture: 'amd64', isPulled: false })
    }
    const deploy = async (id: string): Promise<string> => {
      clock.advance(1_000)
      const request = { name: 'shop', services: [spec], builtImages: { [IMAGE]: id } }
      await control.deployStack(make(v1.DeployStackRequest, request), caller)
      return start('n1')
    }
    const limited = { ...deps, nodeId: () => 'm1', permits: (right: string) => right !== 'images' }
    const resolveLimited = async (id: string): Promise<string | undefined> => {
      const built = { ids: new Map([[IMAGE, id]]), declaredNames: new Map() }
      const { images } = await resolveImages(
        limited as unknown as ControlDeps,
        [spec],
        'builds',
        true,
        built,
      )
      return images.get('web')?.pin?.id
    }
    const [live, draft] = [build('live'), build('draft')]
    t.equal(await deploy(live), 'live', 'another build has taken the name')
    t.equal(await deploy(draft), 'draft')
    t.equal(engines.n1.namedAtMs, 0, 'a copy cannot take the name from a later build')
    t.equal(await deploy(live), 'live', 'an earlier image from the cache')
    for (const id of [digestOf('gone'), '../containers/x', ''])
      await t.rejects(deploy(id), /is not available.*deploy again/)

    t.equal(await resolveLimited(draft), draft)
    t.equal(await resolveLimited(live), undefined, 'a limited user needs the name as well')

    registry.labels.push('draft')
    engines.m1.pull(IMAGE)
    await deploy(draft)
    t.equal(service().spec?.task?.container?.imageDigest, digestOf('draft'), 'a pushed build')
    registry.labels.push('other')
    t.equal(await deploy(draft), 'draft', 'another push has moved the tag')
  })

t.test('a build that changes only the health check is deployed and rolled back', async t => {
  const { control, engines, start } = await imageCluster({
    m1: 'classic',
    n1: 'classic',
    n2: 'classic',
  })
  const services = [aSpec('web', { task: { container: { image: IMAGE } } })]
  const deploy = async (check: string): Promise<void> => {
    const id = engines.m1.add({ label: 'v1', architecture: 'amd64', isPulled: false, check }, true)
    const request = { name: 'shop', services, builtImages: { [IMAGE]: id } }
    await control.deployStack(make(v1.DeployStackRequest, request), caller)
    t.equal(await start('n1'), check)
  }
  for (const check of ['curl', 'wget', 'wget']) await deploy(check)
  t.equal(await start('n2'), 'wget', 'this node has only the newer image')
  await control.updateService({ id: 'web', specVersion: 0, rollback: true, spec: null }, caller)
  t.strictSame([await start('m1'), await start('n1'), await start('n2')], ['curl', 'curl', 'curl'])
  for (const check of ['wget', 'curl']) await deploy(check)
})

t.test('a mount uses the build of its revision on every node', async t => {
  const { control, engines, store, clock, service, agentOf } = await imageCluster({
    m1: 'classic',
    n1: 'classic',
  })
  const mounts = [{ type: MountType.IMAGE, source: IMAGE, target: '/data', readOnly: true }]
  const services = [aSpec('web', { task: { container: { image: 'nginx', mounts } } })]
  const build = (label: string): string => {
    clock.advance(1_000)
    engines.m1.build(label)
    return engines.m1.idOf({ label, architecture: 'amd64', isPulled: false })
  }
  let tasks = 0
  const mounted = async (): Promise<string | undefined> => {
    const { id: serviceId, spec: stored } = service()
    const task = aTask(`t${++tasks}`, { nodeId: 'n1', serviceId, spec: stored?.task ?? null })
    await store.update(tx => tx.create('task', task))
    const [spec = make(v1.ContainerSpec, {})] = mountedImageSpecs(task.spec?.container)
    const { signal } = new AbortController()
    const id = await agentOf('n1').provideByName({ taskId: task.id, spec, signal, isMounted: true })
    return engines.n1.images.find(each => engines.n1.idOf(each).includes(id))?.label
  }
  const deploy = async (id?: string): Promise<string | undefined> => {
    const request = { name: 'shop', services, builtImages: id ? { [IMAGE]: id } : {} }
    await control.deployStack(make(v1.DeployStackRequest, request), caller)
    return mounted()
  }
  engines.n1.build('stale')
  const [own, other] = [build('own'), build('other')]
  t.equal(await deploy(own), 'own')
  t.match(builtImagesOf(service().spec?.task?.container, service()), [{ version: { id: own } }])
  t.equal(await deploy(other), 'other')
  await control.updateService({ id: 'web', specVersion: 0, rollback: true, spec: null }, caller)
  t.equal(await mounted(), 'own')
  build('manual')
  t.equal(await deploy(), 'manual', 'a build outside the deploy')
  const { meta } = service()
  engines.m1.named = undefined
  engines.n1.add({ label: 'stale', architecture: 'amd64', isPulled: false }, true)
  t.equal(await deploy(), 'manual', 'only an older build has the name')
  t.equal(service().meta?.specVersion, meta?.specVersion)
})

// A start interval gives a build the fingerprint that 0.4 stored for every build.
for (const kind of ['classic', 'containerd'])
  t.test(`a fingerprint without the health check matches no other build (${kind})`, async t => {
    const { control, engines, store, start } = await imageCluster({
      m1: 'classic',
      n1: kind,
      n2: kind,
      n3: kind,
    })
    const services = [aSpec('web', { task: { container: { image: IMAGE } } })]
    const image = {
      label: 'v1',
      architecture: 'amd64',
      isPulled: false,
      checkOptions: { StartInterval: 1 },
    }
    const deploy = async (check: string): Promise<void> => {
      const builtImages = { [IMAGE]: engines.n3.add({ ...image, check }, true) }
      await control.deployStack(
        make(v1.DeployStackRequest, { name: 'shop', services, builtImages }),
        caller,
      )
    }
    const setState = (state: NodeState) =>
      store.update(tx => {
        for (const id of ['n1', 'n3'])
          tx.update('node', { ...tx.resolve('node', id), status: make(v1.NodeStatus, { state }) })
      })
    await deploy('curl')
    for (const engine of [engines.m1, engines.n1]) engine.add({ ...image, check: 'wget' }, false)
    t.equal(await start('n1'), 'curl', 'the other build was never deployed')
    await deploy('wget')
    t.equal(await start('n2'), 'wget')
    await control.updateService({ id: 'web', specVersion: 0, rollback: true, spec: null }, caller)
    await setState(NodeState.DOWN)
    await t.rejects(start('m1'), /no other node has image.*this revision requires version/)
    await setState(NodeState.NODE_READY)
    t.strictSame([await start('m1'), await start('n2')], ['curl', 'curl'])
  })
