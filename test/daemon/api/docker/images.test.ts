// Goal: the images of all nodes appear as one set, and an image command applies to every node that
// has the image.
// Method: run the API with an in-memory store and fake engines.
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import { requestEngine } from '../../../../daemon/engine/http.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, v1 } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { BUILDER_LABEL } from '../../../../services/docker/images/builder.ts'
import { BODY, rig } from './engines.ts'
import { requestAt, dockerApi } from './fixture.ts'

t.test(
  'a tag resolves to the most recently built image, and is removed from older images',
  async t => {
    const built = (id: string, at: string) => (line: string) =>
      line === 'GET /images/app:1/json'
        ? { json: { Id: id, RepoDigests: [], Metadata: { LastTagTime: at } } }
        : { status: 200, json: [] }
    const api = await rig(t, {
      m1: built('sha256:new', '2030-01-02T00:00:00Z'),
      w1: built('sha256:old', '2030-01-01T00:00:00Z'),
    })
    await api.ask('POST', '/containers/create?name=box', { ...BODY, Image: 'app:1' })
    t.same(
      api.asked.filter(line => line.includes('DELETE')),
      ['w1 DELETE /images/app:1?force=1&noprune=1'],
    )
  },
)

t.test('an older image on another node is listed without the tag', async t => {
  const has = (Id: string, at: string) => (line: string) =>
    line === 'GET /images/json?'
      ? { json: [{ Id, Created: 1, RepoTags: ['app:1', `only-${Id}:1`] }] }
      : line === 'GET /images/app:1/json'
        ? { json: { Id, Metadata: { LastTagTime: at } } }
        : undefined
  const api = await rig(t, {
    m1: has('old', '2030-01-01T00:00:00Z'),
    w1: has('new', '2030-01-02T00:00:00Z'),
  })
  t.match((await api.ask('GET', '/images/json')).json, [
    { Id: 'old', RepoTags: ['only-old:1'] },
    { Id: 'new', RepoTags: ['app:1', 'only-new:1'] },
  ])
})

t.test('list and inspect report the ID that an image has on the build node', async t => {
  const engine = (Id: string) => (line: string) => {
    const image = { Id, Created: '2030-01-01T00:00:00Z', RootFS: { Layers: ['l'] } }
    if (line.startsWith('GET /images/json'))
      return { json: [{ Id, Created: 1_893_456_000, RepoTags: ['app:1'] }] }
    if (line.startsWith('GET /containers/json'))
      return { json: [{ Id: `of-${Id}`, Created: 1, ImageID: Id, Image: 'app:1' }] }
    if (line.startsWith(`DELETE /images/${Id}`)) return { json: [{ Deleted: Id }] }
    const isAsked = [Id, 'app:1'].some(name => line === `GET /images/${name}/json`)
    return isAsked ? { json: image } : undefined
  }
  const api = await rig(t, { m1: engine('sha256:c0f1'), w1: engine('sha256:3a21') })
  await api.store.update(tx => {
    for (const [id, storageDriver] of [
      ['m1', 'overlay2'],
      ['w1', 'overlayfs'],
    ] as const) {
      const node = tx.get('node', id)
      const description = make(v1.NodeDescription, { engine: { storageDriver, version: '28.5' } })
      const labels = { [BUILDER_LABEL]: String(id === 'm1') }
      const spec = make(v1.NodeSpec, { annotations: { labels } })
      if (node) tx.update('node', { ...node, description, spec })
    }
  })
  const images = (await api.ask('GET', '/images/json')).json
  t.match(images, [{ Id: 'sha256:c0f1', RepoTags: ['app:1'] }])
  t.equal((images as unknown[]).length, 1)
  const containers = (await api.ask('GET', '/containers/json')).json as { ImageID: string }[]
  t.same(
    containers.map(({ ImageID }) => ImageID),
    ['sha256:c0f1', 'sha256:c0f1'],
  )
  t.equal((await api.ask('DELETE', '/images/sha256:c0f1')).status, 200)
  t.ok(
    api.asked.includes('w1 DELETE /images/sha256:3a21?'),
    'the request uses the image ID on that node',
  )
  for (const name of ['app:1', 'sha256:3a21', 'sha256:c0f1'])
    t.match((await api.ask('GET', `/images/${name}/json`)).json, { Id: 'sha256:c0f1' }, name)
})

t.test('forwards build calls to the build node over HTTP/2', async t => {
  const echo = (): { readonly echo: true } => ({ echo: true })
  const api = await rig(t, { m1: echo, w1: echo })
  await api.store.update(tx => {
    const node = tx.get('node', 'w1')
    const spec = make(v1.NodeSpec, { annotations: { labels: { [BUILDER_LABEL]: 'true' } } })
    if (node) tx.update('node', { ...node, spec })
  })
  for (const path of ['/grpc', '/session']) {
    const socket = connect(api.path)
    socket.write(
      `POST ${path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\nhello`,
    )
    let heard = ''
    for await (const chunk of socket) {
      heard += String(chunk)
      if (path === '/grpc' || heard.endsWith('HELLO')) break
    }
    t.match(heard, /^HTTP\/1\.1 101 [^]*Upgrade: h2c\r\n/)
  }
  t.same(api.asked, ['w1 POST /grpc', 'w1 POST /session'])
})

t.test('an image is pushed with its tag, from a node that has it', async t => {
  const api = await rig(t, {
    m1: () => undefined,
    w1: line =>
      line === 'GET /images/host:5000/app:2/json'
        ? { json: { Id: 'sha256:1' } }
        : line === 'POST /images/host:5000/app/push?tag=2'
          ? { json: {} }
          : undefined,
  })
  t.equal((await api.ask('POST', '/images/host:5000/app/push?tag=2')).status, 200)
  t.equal((await api.ask('POST', '/images/host:5000/app/push?tag=3')).status, 404)
  await api.store.update(tx => tx.update('cluster', { ...tx.cluster(), drill: true }))
  t.match(JSON.stringify(await api.ask('POST', '/images/host:5000/app/push?tag=2')), /--drill/)
})

t.test(
  'prune protects a built image that a revision refers to with a helper container',
  async t => {
    const engine = (line: string) =>
      line === 'GET /images/json'
        ? {
            json: [
              { Id: 'sha256:built', Created: 1 },
              { Id: 'sha256:other', Created: 2 },
            ],
          }
        : { json: { ImagesDeleted: null, SpaceReclaimed: 0 } }
    const api = await rig(t, { m1: engine, w1: engine })
    const container = { image: 'app:1', imageId: 'sha256:built' }
    const spec = { annotations: { name: 'app' }, task: { container }, replicated: { replicas: 0 } }
    await api.store.update(tx => {
      tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT })
      tx.create('service', make(v1.Service, { id: 'app', spec }))
      tx.create('revision', make(v1.Revision, { id: 'app.1', serviceId: 'app', number: 1, spec }))
    })
    api.asked.length = 0
    t.equal((await api.ask('POST', '/images/prune?filters={"dangling":["false"]}')).status, 200)
    t.strictSame(
      api.asked.filter(line => line.startsWith('w1')),
      [
        'w1 GET /images/json',
        'w1 POST /containers/create?name=skein-keeps-built',
        'w1 POST /images/prune?filters=%7B%22dangling%22%3A%5B%22false%22%5D%7D',
        'w1 DELETE /containers/skein-keeps-built',
      ],
    )
  },
)

t.test(
  'prune removes unused objects from every node, and reports the engines that fail',
  async t => {
    let isBusy = false
    const api = await rig(t, {
      m1: () => ({ json: { ImagesDeleted: [{ Untagged: 'a:1' }], SpaceReclaimed: 2 } }),
      w1: () =>
        isBusy
          ? { status: 409, json: { message: 'a prune operation is already running' } }
          : { json: { ImagesDeleted: [{ Untagged: 'a:1' }, { Deleted: 'b' }], SpaceReclaimed: 3 } },
    })
    const { status, json } = await api.ask('POST', '/images/prune')
    t.equal(status, 200)
    t.strictSame(json, {
      ImagesDeleted: [{ Untagged: 'a:1' }, { Deleted: 'b' }],
      SpaceReclaimed: 5,
    })
    isBusy = true
    const busy = 'node host-w1: a prune operation is already running'
    const partial = await api.ask('POST', '/images/prune')
    t.match(partial.headers['skein-warning'], busy)
    t.strictSame(partial.json, {
      ImagesDeleted: [{ Untagged: 'a:1' }, { Deleted: `incomplete: ${busy}` }],
      SpaceReclaimed: 2,
    })

    const problem = { part: 'engine', reason: 'Docker Engine is not responding' }
    await api.store.update(tx => {
      const node = tx.get('node', 'w1')
      if (!node?.status || !node.description) return
      const description = { ...node.description, problems: [problem] }
      const status = { ...node.status, state: NodeState.UNABLE }
      tx.update('node', { ...node, description, status })
    })
    api.asked.length = 0
    t.match(await api.ask('POST', '/containers/prune'), {
      status: 200,
      json: { ContainersDeleted: [/incomplete: node host-w1: Docker Engine is not responding/] },
    })
    t.notMatch(api.asked.join(), /w1/, 'prune skips an unresponsive engine')
  },
)

t.test('image lists include the images of all nodes', async t => {
  const api = await rig(t, {
    m1: line =>
      line.startsWith('GET /images/json')
        ? { json: [{ Id: 'i1', Created: 1, RepoTags: ['a:1'] }] }
        : undefined,
    w1: line =>
      line.startsWith('GET /images/json')
        ? { json: [{ Id: 'i1', Created: 1, RepoTags: ['b:1'] }] }
        : undefined,
  })
  t.match((await api.ask('GET', '/images/json')).json, [{ Id: 'i1', RepoTags: ['a:1', 'b:1'] }])
  t.equal((await api.ask('DELETE', '/images/none')).status, 404)
})

t.test('a pull runs on every node, and fails only if it fails on all of them', async t => {
  const pulls = (line: string): boolean => line.startsWith('POST /images/create')
  const api = await rig(t, {
    m1: line => (pulls(line) ? { json: { id: 'layer', status: 'Pull complete' } } : undefined),
    w1: line => (pulls(line) ? { status: 500, json: { message: 'no route' } } : undefined),
  })
  const pulled = await api.ask('POST', '/images/create?fromImage=redis&tag=5')
  t.match(pulled.text, '"id":"host-m1: layer"')
  t.match(pulled.text, 'failed to pull on host-w1: no route')
  t.notMatch(pulled.text, 'errorDetail')
  const none = await rig(t, {
    w1: line => (pulls(line) ? { status: 404, json: { message: 'gone' } } : undefined),
  })
  await none.store.update(tx => tx.delete('node', 'm1'))
  const failed = await none.ask('POST', '/images/create?fromImage=redis&tag=5')
  t.match(
    failed,
    { status: 404, json: { message: 'gone' } },
    'an error before any output is returned as an HTTP status',
  )
  const later = await rig(t, {
    w1: line =>
      pulls(line) ? { json: { errorDetail: { message: 'reset' }, error: 'reset' } } : undefined,
  })
  await later.store.update(tx => tx.delete('node', 'm1'))
  const broken = await later.ask('POST', '/images/create?fromImage=redis&tag=5')
  t.match(broken, { status: 500, json: { message: 'reset' } })
})

t.test('a pull ignores a JSON body, and treats form fields as query parameters', async t => {
  const socketPath = await anEngine(t)
  const direct: EngineCalls = {
    call: (_nodeId, request, signal, body) => requestEngine(socketPath, request, signal, body),
  }
  const api = await dockerApi(t, { engines: direct })
  const path = '/images/create?fromImage=alpine&tag=latest'
  const json = await api.ask('POST', path, { fromImage: 'alpine', tag: 'latest' })
  t.match(json.text, '/images/create?fromImage=alpine&tag=latest, body 0')
  const form = await requestAt(api.path, 'POST', '/images/create?tag=1', 'fromImage=redis&tag=5', {
    'content-type': 'application/x-www-form-urlencoded',
  })
  t.match(form.text, '/images/create?fromImage=redis&tag=5, body 0')
})

/**
 * Starts an engine that reads the whole request body, then responds with the path and the body
 * length.
 */
async function anEngine(t: Test): Promise<string> {
  const server = createServer((request, response) => {
    let size = 0
    request.on('data', (chunk: Buffer) => (size += chunk.length))
    request.on('end', () =>
      response.end(JSON.stringify({ status: `${request.url}, body ${size}` })),
    )
  })
  const directory = mkdtempSync(join(tmpdir(), 'skein-pull-'))
  await new Promise<void>(resolve => server.listen(join(directory, 's'), resolve))
  t.teardown(() => {
    server.close()
    rmSync(directory, { recursive: true })
  })
  return join(directory, 's')
}
