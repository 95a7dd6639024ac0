import type { Registry } from 'prom-client'
import { make } from '../proto/codec.ts'
import {
  v1,
  type AccessLogQuery,
  type EngineCall,
  type StreamRequest,
  type UsageAnswer,
  type UsageQuestion,
  type VolumeOrder,
} from '../proto/index.ts'
import { errorFrame } from '../proto/status.ts'
import { StatusError, messageOf, toStatusError } from '../runtime/errors.ts'
import { ResourcePool, limitReached } from '../runtime/resources.ts'
import { serveLogs } from './logs/serve.ts'
import type { LogServerDeps } from './logs/task-lines.ts'
import type { NodeNetworks } from './network/types.ts'
import type { NodeProxy } from './proxy/types.ts'
import { type AgentFrameStream, reply } from './reply.ts'

const UNSUPPORTED = 'this node does not support this type of stream request'

export interface StreamServerDeps extends LogServerDeps {
  readonly registry: Registry
  readonly networks: NodeNetworks
  /** The node's HTTP proxy. If undefined, the node serves no routes. */
  readonly proxy?: NodeProxy | undefined
  /** Sends the proxy's recorded requests. If undefined, such queries are rejected. */
  readonly accessLog?: (
    request: StreamRequest,
    query: AccessLogQuery,
    stream: AgentFrameStream,
  ) => Promise<void>
  /** Opens a stream to the manager at `address`, which has requested one. */
  openStream(address: string): AgentFrameStream
  /** Serves an engine request until it completes. If undefined, engine requests are rejected. */
  readonly engineCall?: (call: EngineCall, stream: AgentFrameStream) => Promise<void>
  /** Executes volume operations. If undefined, volume requests are rejected. */
  readonly volumeOrder?:
    | ((request: StreamRequest, order: VolumeOrder, stream: AgentFrameStream) => Promise<void>)
    | undefined
  /** Returns the node's resource usage. If undefined, usage requests are rejected. */
  readonly usage?: ((query: UsageQuestion) => UsageAnswer) | undefined
}

/**
 * Serves the manager requests that need a dedicated stream: logs, engine calls, volume operations,
 * and queries about the node's networks, proxy and resource usage.
 */
export class StreamServer {
  readonly #deps: StreamServerDeps
  readonly #pools: Readonly<Record<'agent_streams' | 'engine_calls', ResourcePool>>

  constructor(deps: StreamServerDeps) {
    this.#deps = deps
    this.#pools = {
      agent_streams: new ResourcePool(deps.registry, 'agent_streams'),
      engine_calls: new ResourcePool(deps.registry, 'engine_calls'),
    }
  }

  serve(request: StreamRequest, address: string): void {
    const { log, engineCall } = this.#deps
    const stream = this.#deps.openStream(address)
    const isEngine = request.kind === 'engine'
    if (isEngine && !engineCall) return rejectRequest(request, stream, UNSUPPORTED)
    const name = isEngine ? 'engine_calls' : 'agent_streams'
    const release = this.#pools[name].tryAcquire()
    if (!release)
      return rejectRequest(request, stream, limitReached(name, this.#pools[name].limit).message)
    this.#work(request, stream)
      .catch((error: unknown) => {
        log.error(isEngine ? 'engine call failed' : 'stream failed', { error: messageOf(error) })
        stream.end(toStatusError(error))
      })
      .finally(release)
  }

  async #work(request: StreamRequest, stream: AgentFrameStream): Promise<void> {
    const { engineCall, volumeOrder, usage, networks, proxy, accessLog } = this.#deps
    if (request.kind === 'engine' && engineCall) {
      stream.send(make(v1.StreamFrame, { streamId: request.id }))
      return engineCall(request.engine, stream)
    }
    if (request.kind === 'logs') return serveLogs(request, request.logs, stream, this.#deps)
    if (request.kind === 'volume' && volumeOrder)
      return volumeOrder(request, request.volume, stream)
    if (request.kind === 'usage' && usage) {
      const response = usage(request.usage)
      return reply(request, stream, async () => ({ usage: response }))
    }
    if (request.kind === 'proxy' && proxy)
      return reply(request, stream, async () => ({ proxy: await proxy.answer(request.proxy) }))
    if (request.kind === 'accessLog' && accessLog)
      return accessLog(request, request.accessLog, stream)
    if (request.kind !== 'network') return rejectRequest(request, stream, UNSUPPORTED)
    return reply(request, stream, async () => ({ network: await networks.answer(request.network) }))
  }
}

function rejectRequest(request: StreamRequest, stream: AgentFrameStream, message: string): void {
  const frame = errorFrame(new StatusError('ResourceExhausted', message))
  stream.send(make(v1.StreamFrame, { streamId: request.id, ...frame }))
  stream.end()
}
