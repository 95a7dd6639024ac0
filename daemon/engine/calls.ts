// The client side of engine calls, which are requests to Docker Engine on any node. Requests to the
// local engine do not go through a manager.
import { Readable } from 'node:stream'
import type { BundleStore } from '../../agent/bundles/store.ts'
import type { ImageTracker } from '../../agent/disk/tracker.ts'
import { make } from '../../proto/codec.ts'
import { type EngineFrames, FrameStream } from '../../proto/frame-stream.ts'
import { v1 } from '../../proto/index.ts'
import { onAbort } from '../../runtime/abort.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { NODE_FORWARD_ROUTE } from '../../services/docker/port-forward.ts'
import { BUNDLES_ROUTE } from '../../services/project/bundle-transfer.ts'
import { PATHS_ROUTE } from '../../services/data/paths-request.ts'
import { readBundles } from './bundles.ts'
import { type EngineHttpRequest, type EngineHttpResponse, requestEngine } from './http.ts'
import { KEPT_FILES_ROUTE, type KeptFilesPruner } from './kept-files.ts'
import { hostPathsResponse } from './paths.ts'
import type { PortForwarder } from './port-forward.ts'

export interface EngineCalls {
  /**
   * @param body streamed to the engine
   * @throws StatusError Unavailable when the node or its engine cannot be reached, Cancelled when
   * `signal` is aborted
   */
  call(
    nodeId: string,
    request: EngineHttpRequest,
    signal: AbortSignal,
    body?: Readable,
  ): Promise<EngineHttpResponse>
}

export interface EngineCallsDeps {
  readonly clock: Clock
  readonly nodeId: () => string
  /** Socket of the engine on this host. */
  readonly socketPath: string
  readonly hostPaths: HostPaths
  /** Connects to the ports of containers on this host. */
  readonly ports?: PortForwarder
  readonly pruneKeptFiles?: KeptFilesPruner
  /** Only for reading, because the agent has another instance that removes bundles. */
  readonly bundles?: BundleStore
  /** Returns the local agent's image tracker, or undefined if the node is not in a cluster. */
  readonly tracker?: () => Pick<ImageTracker, 'observe'> | undefined
  /** Opens a call to the leader's Engines service. */
  readonly open: () => Promise<EngineFrames>
}

export function engineCalls(deps: EngineCallsDeps): EngineCalls {
  return {
    call: (nodeId, request, signal, body) =>
      nodeId === deps.nodeId()
        ? callLocal(deps, request, signal, body)
        : callRemote(deps, nodeId, request, signal, body),
  }
}

async function callLocal(
  { socketPath, hostPaths, ports, pruneKeptFiles, bundles, tracker }: EngineCallsDeps,
  request: EngineHttpRequest,
  signal: AbortSignal,
  body: Readable | undefined,
): Promise<EngineHttpResponse> {
  if (pruneKeptFiles && request.path.startsWith(KEPT_FILES_ROUTE))
    return pruneKeptFiles(request.path)
  if (bundles && request.path.startsWith(BUNDLES_ROUTE)) return readBundles(bundles, request.path)
  if (ports && request.path.startsWith(NODE_FORWARD_ROUTE)) return ports.serve(request, signal)
  if (!request.path.startsWith(PATHS_ROUTE)) {
    const watch = await tracker?.()?.observe(request.method, request.path)
    const forwarded = await requestEngine(socketPath, request, signal, body)
    watch?.(forwarded.output)
    return forwarded
  }
  const response = await hostPathsResponse(request.path, hostPaths)
  return { status: 200, headers: {}, output: Readable.from([Buffer.from(response)]) }
}

async function callRemote(
  deps: EngineCallsDeps,
  nodeId: string,
  request: EngineHttpRequest,
  signal: AbortSignal,
  body: Readable | undefined,
): Promise<EngineHttpResponse> {
  const frames = await deps.open()
  const { method, path, upgrade = false } = request
  const headers = {
    ...request.headers,
    ...(request.body && !upgrade && { 'content-length': String(request.body.length) }),
    ...(!request.body && !body && { 'content-length': '0' }),
  }
  const call = { method, path, headers, upgrade, body: upgrade ? request.body : undefined }
  frames.send(make(v1.StreamFrame, { order: { nodeId, call } }))
  const stream = new FrameStream(frames, deps.clock, 'asks')
  stream.on('error', () => undefined)
  const abort = (): void =>
    void stream.destroy(new StatusError('Cancelled', 'the request was cancelled'))
  stream.once('close', onAbort(signal, abort))
  if (body) body.pipe(stream)
  else if (!upgrade) stream.end(request.body)
  body?.on('error', error => stream.destroy(error))
  const head = await stream.head
  return { ...head, output: stream, input: head.status === 101 ? stream : undefined }
}
