// A leader and its nodes in virtual time. Streams and bundle stores are in memory. Engines are
// fakes, for which an image's archive is its ID.
import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { bundleSource } from '../../../agent/bundles/source.ts'
import { BundleStore } from '../../../agent/bundles/store.ts'
import { uploadBundle } from '../../../cli/stack/bundle/upload.ts'
import { downloadBundle } from '../../../daemon/engine/bundles.ts'
import { serveEngineCall } from '../../../daemon/engine/serve.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { locateBundle } from '../../../manager/images/bundles.ts'
import { ContentKeeper } from '../../../manager/images/loop.ts'
import type { OpenStream } from '../../../manager/nodes/dispatcher/streams.ts'
import { imageHandler } from '../../../manager/nodes/engines/images.ts'
import { make } from '../../../proto/codec.ts'
import { FrameStream } from '../../../proto/frame-stream.ts'
import { MountType, type NodeState, type StreamFrame, v1 } from '../../../proto/index.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { BUNDLES_ROUTE } from '../../../services/project/bundle-transfer.ts'
import { bundleHash } from '../../../services/project/bundle.ts'
import { aNode, aSpec, bench, caller } from '../api/fixture.ts'

export const NODES = ['m1', 'n2', 'n3']

export function aBundle(...parts: readonly string[]) {
  const index = Buffer.from(parts.map(part => bundleHash(Buffer.from(part))).join(''), 'hex')
  const hash = bundleHash(index)
  const mounts = [{ type: MountType.TMPFS, target: '/site', readOnly: true, bundle: hash }]
  const spec = aSpec('shop_web', { task: { container: { image: 'nginx:1', mounts } } })
  return {
    index,
    hash,
    key: `shop/${hash}`,
    spec,
    chunk: async (position: number) => Buffer.from(parts[position] ?? ''),
  }
}
type TestBundle = ReturnType<typeof aBundle>

async function serveImages(
  engine: { images: Set<string>; isFull: boolean },
  path: string,
  stream: FrameStream,
): Promise<void> {
  stream.on('error', () => undefined)
  const respond = (status: number, body: string): void => {
    stream.sendHead({ status, headers: {} })
    stream.end(body)
  }
  const [, , id = '', action] = path.split('/')
  if (id.startsWith('load')) {
    const archive = await text(stream.iterator({ destroyOnReturn: false }))
    if (!engine.isFull) engine.images.add(archive)
    return respond(200, engine.isFull ? '{"error":"no space left"}\n' : '{}\n')
  }
  respond(engine.images.has(id) ? 200 : 404, action === 'get' ? id : JSON.stringify({ Id: id }))
}

export async function contentWorld(t: Test) {
  const openStream: OpenStream = async (nodeId, request) => {
    if (request.kind !== 'engine') throw new Error(`unexpected request ${request.kind}`)
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    const { engine: call } = request
    const serving = { socketPath: '', clock, hostPaths: systemHostPaths(), ...node(nodeId) }
    const served = call.path.startsWith(BUNDLES_ROUTE)
      ? serveEngineCall(call, far, serving)
      : serveImages(node(nodeId), call.path, new FrameStream(far, clock, 'answers'))
    served.catch(() => far.end())
    return near
  }
  const { store, clock, control } = await bench({ openStream })
  const hosts = NODES.map(id => {
    const fs = new MemoryFs()
    return {
      id,
      fs,
      bundles: new BundleStore({ fs, clock }, '/data'),
      images: new Set<string>(),
      isFull: false,
    }
  })
  const node = (id: string) => hosts[NODES.indexOf(id)] as (typeof hosts)[number]
  await store.update(tx => {
    for (const id of NODES) {
      const description = make(v1.NodeDescription, { hostname: id })
      const stored = tx.get('node', id)
      if (stored) tx.update('node', { ...stored, description })
      else tx.create('node', { ...aNode(id), description })
    }
  })
  const deps = {
    store,
    clock,
    random: seededRandom(1),
    log: silentLog,
    registry: new Registry(),
    openStream,
  }
  const handler = imageHandler({ ...deps, locateBundle })
  const signal = new AbortController().signal

  async function advance(ms: number, isDone = () => false): Promise<void> {
    const untilMs = clock.monotonic() + ms
    do await setImmediate()
    while (!isDone() && clock.step(untilMs))
    if (!isDone()) clock.advance(untilMs - clock.monotonic())
  }
  async function run<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    const finish = (): boolean => (isDone = true)
    work.then(finish, finish)
    await advance(600_000, () => isDone)
    return work
  }

  return {
    deps,
    store,
    control,
    signal,
    node,
    advance,
    run,
    upload: async (bundle: TestBundle) => {
      let calls = 0
      const putBundle: Parameters<typeof uploadBundle>[1]['control']['putBundle'] =
        async request => {
          calls += 1
          return make(
            v1.PutBundleResponse,
            await control.putBundle(make(v1.PutBundleRequest, request), caller),
          )
        }
      const result = await run(
        uploadBundle({ clock, interrupt: signal }, { control: { putBundle } }, 'shop', bundle),
      )
      return { ...result, calls }
    },
    /** Reads a bundle as a task on the node would. */
    read: (nodeId: string, { hash }: TestBundle): Promise<string> => {
      const open = () => {
        const [near, far] = duplexPair<StreamFrame, StreamFrame>()
        handler(far, { ...caller, nodeId })
        return near
      }
      const source = bundleSource(node(nodeId).bundles, key =>
        downloadBundle({ clock, open }, key, signal),
      )
      return run(text(source.read('shop', hash, signal)))
    },
    holders: async (key: string): Promise<string[]> => {
      const has = await Promise.all(
        hosts.map(async ({ bundles, images }) =>
          key.includes('/') ? bundles.has(key) : images.has(key),
        ),
      )
      return NODES.filter((_, i) => has[i])
    },
    setState: (ids: readonly string[], state: NodeState) =>
      store.update(tx => {
        for (const id of ids)
          tx.update('node', { ...tx.resolve('node', id), status: make(v1.NodeStatus, { state }) })
      }),
    startLoop: (current = async (): Promise<void> => undefined): ContentKeeper => {
      const loop = new ContentKeeper({
        ...loopDeps({ ...deps, isReachable: async () => true }),
        openStream,
        current,
      })
      loop.start()
      t.teardown(() => loop.stop())
      return loop
    },
  }
}
