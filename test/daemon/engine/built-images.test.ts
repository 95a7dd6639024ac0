// Goal: a deploy runs the image that it built, or fails, whatever has happened to the name since.
// Method: run the control API and the agent code with in-memory engines and an in-memory registry.
import t from 'tap'
import type { ControlDeps } from '../../../manager/api/deps.ts'
import { resolveImages } from '../../../manager/api/service/resolve-images.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { aSpec, caller } from '../../manager/api/fixture.ts'
import { IMAGE, digestOf, imageCluster } from './fake-images.ts'

for (const kind of ['classic', 'containerd'])
  t.test(`${kind} image store`, async t => {
    const { control, engines, registry, clock, start, service, deps } = await imageCluster({
      m1: kind,
      n1: kind,
    })
    const spec = aSpec('web', { task: { container: { image: IMAGE } } })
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
      const built = new Map([[IMAGE, id]])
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
  const { control, engines, start } = await imageCluster({ m1: 'classic', n1: 'classic' })
  const services = [aSpec('web', { task: { container: { image: IMAGE } } })]
  const deploy = async (check: string): Promise<void> => {
    const id = engines.m1.add({ label: 'v1', architecture: 'amd64', isPulled: false, check }, true)
    const request = { name: 'shop', services, builtImages: { [IMAGE]: id } }
    await control.deployStack(make(v1.DeployStackRequest, request), caller)
    t.equal(await start('n1'), check)
  }
  for (const check of ['curl', 'wget', 'wget']) await deploy(check)
  await control.updateService({ id: 'web', specVersion: 0, rollback: true, spec: null }, caller)
  t.strictSame([await start('m1'), await start('n1')], ['curl', 'curl'])
  for (const check of ['wget', 'curl']) await deploy(check)
})
