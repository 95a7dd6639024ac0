// Goal: `docker image prune` tolerates concurrent changes and leaves no helper container behind.
// Method: run the API with an in-memory store and fake engines.
import { request } from 'node:http'
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { until } from '../../../support/cluster.ts'
import { rig } from './engines.ts'

/** Sets up a cluster in which a revision of the service `app` refers to a built image. */
async function withRevision(t: Test, { pruneHangs = false } = {}) {
  const engine = (line: string) => {
    if (line === 'GET /images/json') return { json: [{ Id: 'sha256:built', Created: 1 }] }
    if (pruneHangs && line.startsWith('POST /images/prune')) return { echo: true }
    return { json: { ImagesDeleted: null, SpaceReclaimed: 0 } }
  }
  const api = await rig(t, { m1: engine, w1: engine })
  const container = { image: 'app:1', imageId: 'sha256:built' }
  const spec = { annotations: { name: 'app' }, task: { container }, replicated: { replicas: 0 } }
  await api.store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT })
    tx.create('service', make(v1.Service, { id: 'app', spec }))
    tx.create('revision', make(v1.Revision, { id: 'app.1', serviceId: 'app', number: 1, spec }))
  })
  return api
}

t.test('succeeds when a service is removed after its images were listed', async t => {
  const api = await withRevision(t)
  const { listRetainedImages } = api.control
  const removeAfter: typeof listRetainedImages = async (query, caller) => {
    const response = await listRetainedImages(query, caller)
    await api.store.update(tx => tx.delete('service', 'app'))
    return response
  }
  Object.assign(api.control, { listRetainedImages: removeAfter })
  t.equal((await api.ask('POST', '/images/prune')).status, 200)
  t.equal(api.store.view(tx => tx.list('service')).length, 0, 'the service was removed')
})

t.test('keeps the images that only a revision of a service or stack refers to', async t => {
  const listed = ['service', 'stack', 'content', 'other'].map((name, Created) => ({
    Id: `sha256:${name}`,
    Created,
  }))
  const api = await rig(t, { m1: line => ({ json: line === 'GET /images/json' ? listed : {} }) })
  const specOf = (version: object) => ({ task: { container: { image: 'app:1', ...version } } })
  const copied = specOf({ imageId: 'sha256:elsewhere', imageContent: '2-layers' })
  const services = [specOf({ imageId: 'sha256:stack' }), copied]
  const spec = specOf({ imageId: 'sha256:service' })
  await api.store.update(tx => {
    tx.create('revision', make(v1.Revision, { id: 'app.1', serviceId: 'app', spec }))
    tx.create('revision', make(v1.Revision, { id: 's.1', stackId: 's', stack: { services } }))
  })
  await api.ask('POST', '/images/prune')
  const kept = api.asked.flatMap(line => /create\?name=skein-keeps-(\w+)/.exec(line)?.[1] ?? [])
  t.same(kept, ['service', 'stack', 'content'])
})

t.test('removes its helper containers when the client disconnects', async t => {
  const api = await withRevision(t, { pruneHangs: true })
  const received = (start: string): Promise<boolean> =>
    until(
      async () => api.asked.some(line => line.startsWith(start)),
      2_000,
      () => `no engine received ${start}`,
    )
  const client = request({ socketPath: api.path, method: 'POST', path: '/images/prune' })
  client.on('error', () => undefined).end()
  await received('w1 POST /images/prune')
  client.destroy()
  t.ok(await received('w1 DELETE /containers/skein-keeps-built'))
})

t.test('keeps pulled images by digest, and recorded images that a spec refers to', async t => {
  const listed = ['pulled', 'copied', 'dropped', 'other'].map(name => ({
    Id: `sha256:${name}`,
    Created: 1,
    RepoDigests: name === 'pulled' ? ['app@sha256:d'] : [],
  }))
  const api = await rig(t, { m1: line => ({ json: line === 'GET /images/json' ? listed : {} }) })
  const container = { image: 'app:1', imageDigest: 'sha256:d' }
  const images = [
    { reference: 'app:1@sha256:d', version: { id: 'sha256:copied' } },
    { reference: 'app:0', version: { id: 'sha256:dropped' } },
  ]
  const spec = { annotations: { name: 'app' }, task: { container }, replicated: { replicas: 0 } }
  await api.store.update(tx => tx.create('service', make(v1.Service, { id: 'app', spec, images })))
  await api.ask('POST', '/images/prune')
  const kept = api.asked.flatMap(line => /create\?name=skein-keeps-(\w+)/.exec(line)?.[1] ?? [])
  t.same(kept, ['pulled', 'copied'])
})

t.test('the preview omits images that a container or a revision uses', async t => {
  const Images = ['built', 'running', 'old'].map(name => ({
    Id: `sha256:${name}`,
    Created: 1,
    RepoTags: ['<none>:<none>'],
    Containers: name === 'running' ? 1 : 0,
    Size: 100,
    SharedSize: 30,
  }))
  const api = await rig(t, { m1: () => ({ json: { Images } }) })
  const container = { image: 'app:1', imageId: 'sha256:built' }
  const spec = { annotations: { name: 'app' }, task: { container }, replicated: { replicas: 0 } }
  await api.store.update(tx => tx.create('service', make(v1.Service, { id: 'app', spec })))
  const { json } = await api.ask('GET', '/_skein/images/unused')
  t.matchOnly(json, {
    images: [{ id: 'sha256:old', node: 'host-m1', tags: [], bytes: 70 }],
    warnings: [/host-w1/, /host-w2 is down/],
    planToken: String,
  })
  t.same(api.asked, ['m1 GET /system/df?type=image'])
})

t.test('a confirmed prune is rejected if it would remove other images', async t => {
  const image = (Id: string, RepoTags: readonly string[], Size = 1) =>
    ({ Id, RepoTags, Size, Containers: 0, SharedSize: 0 }) as const
  let Images = [image('sha256:old', [])]
  const api = await rig(t, { m1: () => ({ json: { Images } }) })
  const confirmation = async (dangling: string): Promise<string> => {
    const query = `filters=${encodeURIComponent(JSON.stringify({ dangling: [dangling] }))}`
    const { json } = await api.ask('GET', `/_skein/images/unused?${query}`)
    return `/images/prune?${query}&planToken=${(json as { planToken: string }).planToken}`
  }
  const [all, untagged] = [await confirmation('false'), await confirmation('true')]
  Images = [image('sha256:old', [], 2), image('sha256:built', ['app:1'])]
  t.match(await api.ask('POST', all), { status: 400, json: { message: /has changed since/ } })
  t.notMatch(api.asked.join(), '/images/prune')
  t.equal((await api.ask('POST', untagged)).status, 200)
})

t.test('keeps the build that a mount pins', async t => {
  const listed = [{ Id: 'sha256:data', Created: 1 }]
  const api = await rig(t, { m1: line => ({ json: line === 'GET /images/json' ? listed : {} }) })
  const mounts = [{ type: MountType.IMAGE, source: 'data:1', imageId: 'sha256:data' }]
  const spec = { annotations: { name: 'app' }, task: { container: { image: 'app:1', mounts } } }
  await api.store.update(tx => tx.create('service', make(v1.Service, { id: 'app', spec })))
  await api.ask('POST', '/images/prune')
  t.match(api.asked.join(), 'create?name=skein-keeps-data')
})
