// The server side of engine calls. It reads a manager's request from stream frames and forwards it
// to the engine's socket.
import { pipeline } from 'node:stream/promises'
import type { BundleStore } from '../../agent/bundles/store.ts'
import type { ImageTracker } from '../../agent/disk/tracker.ts'
import { type EngineFrames, FrameStream } from '../../proto/frame-stream.ts'
import type { EngineCall } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { NODE_FORWARD_ROUTE } from '../../services/docker/port-forward.ts'
import { BUNDLES_ROUTE } from '../../services/project/bundle-transfer.ts'
import { PATHS_ROUTE } from '../../services/data/paths-request.ts'
import { serveBundles } from './bundles.ts'
import { type EngineHttpResponse, requestEngine } from './http.ts'
import { KEPT_FILES_ROUTE, type KeptFilesPruner } from './kept-files.ts'
import { hostPathsResponse } from './paths.ts'
import type { PortForwarder } from './port-forward.ts'

export interface EngineServerDeps {
  readonly socketPath: string
  readonly clock: Clock
  readonly hostPaths: HostPaths
  /** If undefined, port forwarding requests are rejected. */
  readonly ports?: PortForwarder
  readonly pruneKeptFiles?: KeptFilesPruner
  /** If undefined, requests for bundles are rejected. */
  readonly bundles?: BundleStore
  /** Records the images that calls add to the engine. */
  readonly tracker?: Pick<ImageTracker, 'observe'>
  /** Rejects if the container must not be started or restarted. */
  beforeStart?(containerId: string): Promise<void>
}

const START = /^(?:\/v\d+\.\d+)?\/containers\/(\w+)\/(?:re)?start(?:\?|$)/

/**
 * The engine API routes that managers may call: containers, images, volumes, builds, and the
 * engine's predefined networks. Other networks and the swarm routes are handled by the cluster and
 * never forwarded to an engine.
 */
const SERVED =
  /^(?:\/v\d+\.\d+)?\/(?:(?:containers|exec|images|volumes|build|session|grpc|commit|events|system|info|version|auth|distribution)(?:[/?]|$)|networks\/(?:bridge|host|none)(?:\/(?:dis)?connect)?$)/

/** Serves one call, and resolves when it has finished. Either side can close the call. */
export async function serveEngineCall(
  call: EngineCall,
  frames: EngineFrames,
  serving: EngineServerDeps,
): Promise<void> {
  const stream = new FrameStream(frames, serving.clock, 'answers')
  const aborter = new AbortController()
  stream.once('close', () => aborter.abort())
  stream.on('error', () => aborter.abort())
  try {
    if (call.path.startsWith(PATHS_ROUTE)) {
      stream.sendHead({ status: 200, headers: { 'content-type': 'application/json' } })
      await pipeline([await hostPathsResponse(call.path, serving.hostPaths)], stream)
      return
    }
    const [, started] = START.exec(call.path) ?? []
    if (started) await serving.beforeStart?.(started)
    const watch = await serving.tracker?.observe(call.method, call.path)
    const response = await respond(call, stream, serving, aborter.signal)
    watch?.(response.output)
    stream.sendHead(response)
    // The call finishes when the output ends. At that point the engine also closes the input. That
    // must not fail the stream, or any output that is still being sent would be discarded.
    if (response.input) stream.pipe(response.input)
    await pipeline(response.output, stream)
  } catch (error) {
    if (!stream.destroyed) stream.fail(error)
  } finally {
    stream.destroy()
  }
}

function respond(
  call: EngineCall,
  stream: FrameStream,
  { socketPath, ports, pruneKeptFiles, bundles }: EngineServerDeps,
  signal: AbortSignal,
): Promise<EngineHttpResponse> {
  const { method, path, headers, upgrade } = call
  const request = { method, path, headers, upgrade }
  if (pruneKeptFiles && path.startsWith(KEPT_FILES_ROUTE)) return pruneKeptFiles(path)
  if (ports && path.startsWith(NODE_FORWARD_ROUTE)) return ports.serve(request, signal)
  if (bundles && path.startsWith(BUNDLES_ROUTE)) return serveBundles(bundles, call, stream)
  if (!SERVED.test(path)) {
    const message = `requests to ${path.slice(0, 100)} cannot be forwarded to a node's engine`
    throw new StatusError('PermissionDenied', message)
  }
  return upgrade
    ? requestEngine(socketPath, { ...request, body: call.body }, signal)
    : requestEngine(socketPath, request, signal, hasBody(call) ? stream : undefined)
}

function hasBody({ method, headers }: EngineCall): boolean {
  return method !== 'GET' && method !== 'HEAD' && headers['content-length'] !== '0'
}
