// Goal: with the containerd store, no copy takes a name from a build, and no build discards an
// image that a service uses.
// Method: run the leader's, the agent's and the Docker API's code with fake engines.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { transferImage } from '../../../daemon/engine/image.ts'
import { serveEngineCall } from '../../../daemon/engine/serve.ts'
import { controlHandlers } from '../../../manager/api/control.ts'
import { imageContent } from '../../../manager/images/images.ts'
import type { OpenStream } from '../../../manager/nodes/dispatcher/streams.ts'
import { claimImage } from '../../../manager/nodes/engines/image-claims.ts'
import { imageHandler } from '../../../manager/nodes/engines/images.ts'
import { make } from '../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { systemClock as clock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aSpec, aTask, caller } from '../../manager/api/fixture.ts'
import { type Engine, rig } from '../api/docker/engines.ts'
import { requestAt } from '../api/docker/fixture.ts'
import { digestOf } from './fake-images.ts'

const NAME = 'app:1'
const [OLD, NEW] = [digestOf('old'), digestOf('new')]

/** A load records a tag time. A build or a load discards the image whose last tag it takes. */
function anEngine(now: () => number) {
  const names = new Map<string, string>()
  const times = new Map<string, number>()
  /** Each runs once, before the request with this action. */
  const hooks = new Map<string, () => void>()
  const namesOf = (id: string): string[] => [...names.keys()].filter(name => names.get(name) === id)
  const build = (id: string): void => {
    const replaced = names.get(NAME) ?? ''
    names.set(NAME, id)
    times.set(id, now())
    if (namesOf(replaced).length === 0) times.delete(replaced)
  }
  const respond: Engine = (line, body) => {
    const { pathname, searchParams: query } = new URL(line.replace(/^\w+ /, 'http://engine'))
    const [, , reference = '', action = reference] = pathname.split('/')
    hooks.get(action)?.()
    hooks.delete(action)
    if (action === 'load') {
      const [name, id = ''] = body.split(' ')
      if (name === NAME) build(id)
      else times.set(id, now())
      return { json: { stream: `Loaded image${name === NAME ? '' : ' ID'}: ${name}` } }
    }
    const Id = times.has(reference) ? reference : names.get(reference)
    if (!Id) return undefined
    if (action === 'get') return { text: `${reference} ${Id}` }
    const Metadata = { LastTagTime: new Date(times.get(Id) ?? 0).toISOString() }
    if (action === 'json')
      return { json: { Id, RepoTags: namesOf(Id), RootFS: { Layers: [Id] }, Metadata } }
    names.set(`${query.get('repo')}:${query.get('tag')}`, Id)
    times.set(Id, now())
    return { status: 201 }
  }
  return { names, times, hooks, build, respond }
}

/** m1 has built OLD. */
async function start(t: Test) {
  let nowMs = 0
  const engines = { m1: anEngine(() => ++nowMs), w1: anEngine(() => ++nowMs) }
  const api = await rig(t, { m1: engines.m1.respond, w1: engines.w1.respond })
  const { store } = api
  const directory = mkdtempSync(join(tmpdir(), 'skein-store-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  for (const [id, { respond }] of Object.entries(engines)) {
    const server = createServer((request, response) => {
      void text(request).then(body => {
        const result = respond(`${request.method} ${request.url}`, body) ?? { status: 404 }
        return response
          .writeHead(result.status ?? 200)
          .end(result.text ?? JSON.stringify(result.json))
      })
    })
    await once(server.listen(join(directory, id)), 'listening')
    t.teardown(() => server.close().closeAllConnections())
    const description = make(v1.NodeDescription, { engine: { storageDriver: 'overlayfs' } })
    await store.update(tx => tx.update('node', { ...tx.resolve('node', id), description }))
  }
  const openStream: OpenStream = async (nodeId, request) => {
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    const serving = { socketPath: join(directory, nodeId), clock, hostPaths: systemHostPaths() }
    if (request.kind === 'engine') void serveEngineCall(request.engine, far, serving)
    return near
  }
  const deps = {
    store,
    clock,
    openStream,
    random: seededRandom(1),
    log: silentLog,
    registry: new Registry(),
  }
  const open = () => {
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    imageHandler({ ...deps, registry: new Registry() })(far, {
      nodeId: 'w1',
      role: 'worker',
      address: '',
    })
    return near
  }
  engines.m1.build(OLD)
  return {
    ...engines,
    deps,
    push: () => requestAt(api.path, 'POST', `/_skein/images/${NAME}/push`, ''),
    async run() {
      const spec = make(v1.TaskSpec, { container: { image: NAME } })
      await store.update(tx => tx.create('task', aTask('t', { nodeId: 'w1', spec })))
      const order = make(v1.ImageOrder, { image: NAME })
      await transferImage({ socketPath: join(directory, 'w1'), clock, open }, order)
    },
    deploy: (imageId: string) => {
      const spec = aSpec('app', { task: { container: { image: NAME, imageId } } })
      return store.update(tx => tx.create('service', make(v1.Service, { id: 's', spec })))
    },
  }
}

for (const copy of ['run', 'push'] as const)
  for (const [builder, moment] of [
    ['m1', 'load'],
    ['m1', 'tag'],
    ['w1', 'load'],
  ] as const)
    t.test(
      `${copy}: a build on ${builder} just before the copy's ${moment} keeps the name`,
      async t => {
        const s = await start(t)
        s.w1.hooks.set(moment, () => s[builder].build(NEW))
        await s[copy]()
        t.equal(s.w1.names.get(NAME), NEW)
      },
    )

for (const command of ['create', 'update', 'deploy', 'claim'] as const)
  t.test(`a build directly on the engine, right after a ${command}, keeps the image`, async t => {
    const { m1, deps, deploy } = await start(t)
    const control = controlHandlers({ ...deps, nodeId: () => 'm1' })
    const spec = aSpec('app', { task: { container: { image: NAME, pull: { policy: 'never' } } } })
    if (command === 'create') await control.createService({ spec }, caller)
    else if (command === 'update') {
      await deploy(digestOf('first'))
      await control.updateService(
        make(v1.UpdateServiceRequest, { id: 's', spec, refreshImage: true }),
        caller,
      )
    } else if (command === 'deploy') {
      const request = make(v1.DeployStackRequest, { name: 'shop', services: [spec] })
      await control.deployStack({ ...request, dryRun: true }, caller)
      t.equal(m1.names.size, 1, 'a dry run adds no tag')
      await control.deployStack(request, caller)
    } else {
      await deploy('')
      const task = aTask('t', { nodeId: 'm1', serviceId: 's', spec: spec.task, status: null })
      await deps.store.update(tx => {
        tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT })
        tx.create('task', task)
      })
      await claimImage(deps, make(v1.ImageClaim, { taskId: 't', proposed: { id: OLD } }), 'm1')
    }
    m1.build(NEW)
    t.ok(m1.times.has(OLD))
  })

t.test('retaining an image does not revive its outdated name', async t => {
  const { m1, w1, deps, deploy } = await start(t)
  const content = imageContent(NAME, { id: OLD, content: '', digest: '' })
  w1.build(NEW)
  await content.retain?.(deps, 'm1')
  await deploy(NEW)
  w1.names.clear()
  await content.retain?.(deps, 'm1')
  t.same([...m1.names.keys()], [NAME])
})
