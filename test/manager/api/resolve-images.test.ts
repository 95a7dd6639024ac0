// Goal: when no registry provides a digest, a service runs the image that its tag referred to at
// the time of the request.
// Method: call the Control API on an in-memory store, and simulate the nodes with duplex streams
// that return scripted engine responses.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import {
  type ServiceSpecInit,
  type StreamFrame,
  type StreamRequest,
  v1,
} from '../../../proto/index.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { aNode, aSpec, bench, caller } from './fixture.ts'

/**
 * Describes the tagged image on each node: its ID (optionally followed by a slash and its content),
 * the time at which it was tagged, and whether it was pulled from a registry.
 */
type Has = Readonly<Record<string, readonly [id: string, at: number, pulled?: true]>>

const forced = (forceUpdate: number) => ({ task: { container: { image: 'nginx:1' }, forceUpdate } })

async function start(has: Has) {
  let found = has
  let asked = 0
  const openStream = async (nodeId: string, request: StreamRequest) => {
    if (request.kind !== 'engine') throw new Error('another kind of stream')
    asked += 1
    const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
    const [given, at = 0, pulled] = found[nodeId] ?? []
    const [id, layer] = given?.split('/') ?? []
    const image = {
      Id: id,
      ...(layer && { RootFS: { Layers: [layer] } }),
      RepoDigests: pulled ? ['nginx@sha256:1'] : [],
      Metadata: { LastTagTime: new Date(at).toISOString() },
    }
    const answer = id
      ? { httpStatus: 200, data: Buffer.from(JSON.stringify(image)) }
      : { httpStatus: 404 }
    node.send(make(v1.StreamFrame, { streamId: request.id, ...answer, end: true }))
    return manager
  }
  const { control, store } = await bench({ openStream })
  await store.update(tx => {
    const engine = { storageDriver: 'overlay2' }
    tx.create('node', { ...aNode('n1'), description: make(v1.NodeDescription, { engine }) })
  })
  const imageOf = (): string =>
    store.view(tx => tx.resolve('service', 'web')).spec?.task?.container?.imageId ?? '-'
  await control.createService({ spec: aSpec('web') }, caller)
  return {
    first: imageOf(),
    asked: () => asked,
    build: (now: Has) => (found = now),
    update: async (change: ServiceSpecInit | 'rollback') => {
      const rollback = change === 'rollback'
      const spec = change === 'rollback' ? null : aSpec('web', change)
      await control.updateService({ id: 'web', specVersion: 0, rollback, spec }, caller)
      return imageOf()
    },
  }
}

t.test('only a forced update takes the newest image', async t => {
  const { first, asked, build, update } = await start({ m1: ['old', 1], n1: ['new', 2] })
  t.equal(first, 'new')
  build({ m1: ['newer', 3], n1: ['new', 2] })
  const replicated = { replicas: 5 }
  t.equal(asked(), 2)
  t.equal(await update({ replicated }), 'new', 'scaling keeps the image')
  t.equal(asked(), 2, 'scaling queries no node')
  t.equal(await update({ replicated }), 'new', 'so does repeating the request')
  const container = { image: 'nginx:1', env: ['A=1'] }
  t.equal(await update({ replicated, task: { container } }), 'new', 'and replacing the tasks')
  build({ m1: ['newer', 3], n1: ['newest', 4] })
  const task = { container: { image: 'nginx:1' }, forceUpdate: 1 }
  t.equal(await update({ replicated, task }), 'newest')
  t.equal(await update('rollback'), 'new')
})

t.test('the newest image is pinned, whether it was pulled or built', async t => {
  t.equal((await start({ m1: ['pulled', 3, true], n1: ['built', 2] })).first, 'pulled')
  t.equal((await start({ m1: ['pulled', 1, true], n1: ['built', 2] })).first, 'built', 'since')
  t.equal((await start({})).first, '')
  const { build, update } = await start({ m1: ['built', 1] })
  build({ m1: ['built', 1, true] })
  t.equal(await update(forced(1)), 'built', 'pushing the image does not change its ID')
})

t.test(
  'no task is replaced when a different image store reports the same image under a different ID',
  async t => {
    const { first, build, update } = await start({ m1: ['config/1', 1] })
    t.equal(first, 'config')
    build({ m1: ['config/1', 1], n1: ['manifest/1', 2] })
    t.equal(await update(forced(1)), 'config')
    build({ m1: ['config/1', 1], n1: ['manifest/2', 3] })
    t.equal(await update(forced(2)), 'manifest')
  },
)
