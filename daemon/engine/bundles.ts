// Transfers bundles over the same streams as images.
import { Readable } from 'node:stream'
import type { BundleStore } from '../../agent/bundles/store.ts'
import { make } from '../../proto/codec.ts'
import { transferFrames } from '../../proto/frame-transfer.ts'
import { type EngineCall, v1 } from '../../proto/index.ts'
import { BUNDLES_ROUTE } from '../../services/project/bundle-transfer.ts'
import type { EngineHttpResponse } from './http.ts'
import type { ImageDeps } from './image.ts'

/** Serves a manager's request for this node's bundles. */
export async function serveBundles(
  store: BundleStore,
  { method, path }: EngineCall,
  body: Readable,
): Promise<EngineHttpResponse> {
  const key = path.slice(BUNDLES_ROUTE.length)
  // The response is sent on the stream that carries the body.
  if (method === 'POST')
    return json(await store.add(key, body.iterator({ destroyOnReturn: false })))
  if (method === 'DELETE') return store.remove(key).then(() => json({}))
  return readBundles(store, path)
}

/** Lists bundles or exports one, depending on the path. */
export async function readBundles(store: BundleStore, path: string): Promise<EngineHttpResponse> {
  const key = path.slice(BUNDLES_ROUTE.length)
  if (!key.includes('/')) return json(await store.list(key))
  return {
    status: 200,
    headers: {},
    output: Readable.from(store.export(key), { objectMode: false }),
  }
}

/** Requests a bundle that one of this node's tasks mounts. */
export function downloadBundle(
  { clock, open }: Pick<ImageDeps, 'clock' | 'open'>,
  key: string,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const frames = open()
  frames.send(make(v1.StreamFrame, { image: { bundle: key } }))
  return transferFrames(frames, clock, signal)
}

function json(value: unknown): EngineHttpResponse {
  return { status: 200, headers: {}, output: Readable.from([Buffer.from(JSON.stringify(value))]) }
}
