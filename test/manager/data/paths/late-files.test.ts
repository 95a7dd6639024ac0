// Goal: files that appear on the client after the first deploy never displace data.
// Method: run the leader's loops in virtual time, and deploy from a client with small files.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, type StreamFrame, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { parseCompose } from '../../../../services/compose/parse.ts'
import type { FoundPath } from '../../../../services/compose/stack.ts'
import { aPathWorld, constrained, type PathWorld, service } from './path-world.ts'

const FILE: FoundPath = { kind: 'file', sizeBytes: 1, mode: 0o644, uid: 0, gid: 0 }
const GLOBAL = service('app', ['./state:/state'], 'deploy: { mode: global }')
const SINGLE = service('app', ['./state:/state'], constrained('n2'))
const VOLUME = 'shop_path-state'
const folder = (name: string): FoundPath => ({ kind: 'folder', names: [name] })

/** Deploys with `found` at ./state, and returns the volume and subpath that the service mounts. */
async function deploy(p: PathWorld, text: string, found?: FoundPath): Promise<string> {
  const findPath = (path: string): FoundPath | undefined => (path === '/app/state' ? found : FILE)
  const options = { fileName: 'c.yml', env: {}, projectName: 'shop', directory: '/app', findPath }
  await p.deployStack(parseCompose(`services:\n${text}`, options), {}, findPath)
  const { spec } = p.world.store.view(tx => tx.resolve('service', 'shop_app'))
  const [mount] = spec?.task?.container?.mounts ?? []
  return mount?.type === MountType.VOLUME ? `${mount.source} ${mount.volumeSubpath}`.trim() : 'copy'
}

/** Makes the engine of n2 list the volume, with its data at /volume. */
function listVolume({ world }: PathWorld): void {
  const agent = world.agent('n2')
  const { onStream } = agent
  agent.onStream = request => {
    if (request.kind !== 'engine' || !request.engine.path.startsWith('/volumes'))
      return onStream(request)
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const streamId = request.id
    world.dispatcher.attachStream({ nodeId: 'n2' }, make(v1.StreamFrame, { streamId }), theirs)
    const Volumes = [{ Name: VOLUME, Driver: 'local', Mountpoint: '/volume' }]
    const data = Buffer.from(JSON.stringify({ Volumes }))
    ours.send(make(v1.StreamFrame, { streamId, httpStatus: 200, data, end: true }))
  }
}

t.test('a global service keeps its volumes after a local run has filled the path', async t => {
  const p = await aPathWorld(t)
  t.equal(await deploy(p, GLOBAL), VOLUME)
  t.equal(await deploy(p, GLOBAL, folder('rows')), VOLUME)
  t.same(p.where('app'), ['n1', 'n2', 'n3'])
  const declared = `${GLOBAL}x-skein: { paths: { ./state: { kind: files } } }`
  t.equal(await deploy(p, declared, folder('rows')), 'copy')
})

t.test("a placeholder does not make a global service's data temporary", async t => {
  const p = await aPathWorld(t)
  t.equal(await deploy(p, GLOBAL, folder('.gitkeep')), VOLUME)
})

t.test('a file that was missing replaces its directory only if that is empty', async t => {
  const p = await aPathWorld(t, { 'n2 /volume': 'directory' })
  t.equal(await deploy(p, SINGLE), VOLUME)
  t.equal(await deploy(p, SINGLE, FILE), VOLUME, 'the content is unknown')
  listVolume(p)
  t.equal(await deploy(p, SINGLE, FILE), VOLUME, 'the directory has files')
  p.disk.set('n2 /volume', 'empty')
  const mounted = await deploy(p, SINGLE, FILE)
  t.match(mounted, /^shop_path-state-\w{6} state$/)
  await p.remove()
  t.equal(await deploy(p, SINGLE), mounted, 'a client without the file keeps it')
  t.same(p.where('app'), ['n2'])
})
