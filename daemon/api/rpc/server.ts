// Connects plain handlers to grpc-js: identifies and authorizes callers, converts errors to
// statuses, and records metrics. Neither a caller's data nor a handler's exception can crash the
// process.
import * as grpc from '@grpc/grpc-js'
import { Registry } from 'prom-client'
import { serverDuplex } from '../../../proto/duplex.ts'
import { resetIfUnread } from '../../../proto/grpc-internals/served-call.ts'
import { isRead, serviceDefinition } from '../../../proto/grpc.ts'
import { v1 } from '../../../proto/index.ts'
import type { ServiceName } from '../../../proto/handlers.ts'
import { TooManyItems, withItemLimit } from '../../../proto/plain-parts.ts'
import type { Caller, HandlersOf } from '../../../proto/service.ts'
import { LEADER } from '../../../proto/status.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { detach } from '../../../runtime/detach.ts'
import type { Duplex } from '../../../runtime/duplex.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { ResourcePool } from '../../../runtime/resources.ts'
import { LIMITS } from '../../../services/spec/limits.ts'
import { SMALL_BYTES } from '../byte-semaphore.ts'
import { tooManyValues } from '../http/request-values.ts'
import { authorize } from './authorize.ts'
import { encodeLongList, skipIfEncoded } from './long-list.ts'
import { serverMetrics, type MethodMetrics } from './metrics.ts'
import type { AnyCall } from './peer.ts'
import { writeInChunks } from '../../../proto/grpc-internals/pieces.ts'
import { limitRequestMemory } from './request-memory.ts'
import { toCallerError, grpcStatus, headerText } from './status.ts'
import { CallTrace, startWithTrace, withTrace } from './trace.ts'
import { widerWindows } from '../../../proto/grpc-internals/windows.ts'

/** Maximum request size in bytes. */
export const MAX_REQUEST_BYTES: number = LIMITS.requestBytes.most
const MEMORY_WAIT_MS = 5_000
const ARRIVAL_MS = 30_000
/** Methods that managers use to send each other large batches of log entries. */
const WIDE_PATHS = new Set(['/skein.v1.Raft/Messages'])
/**
 * Methods that occasionally send large messages over a long-lived stream. Every node keeps such a
 * stream open to the leader.
 */
const PIECE_PATHS = new Set(['/skein.v1.Dispatcher/Session'])

export interface RpcOptions {
  /** Delays a call until its caller can be identified. */
  readonly prepare?: (call: AnyCall) => Promise<void>
  /** Identifies the caller. Created by certificateIdentifier() or localIdentifier(). */
  readonly identify: (call: AnyCall) => Caller
  readonly log: Log
  readonly registry: Registry
  readonly clock: Clock
  /**
   * Returns the leader's address if it is another manager. Error responses include it as a trailer.
   */
  readonly leaderAddress?: () => string | undefined
  /** Called before a large request is decoded. It throws to reject the request. */
  readonly precheck?: (path: string, caller: Caller) => void
  /** Called when an identified caller's role is not allowed to call the method. */
  readonly onDenied?: (path: string, caller: Caller, error: unknown) => void
}

/**
 * Creates a gRPC server with the limits that apply to all of a node's listeners. Bind it with
 * ReplaceableCredentials, or on a Unix socket without TLS.
 * @param clock used to time how long large requests wait for memory
 * @param registry the registry for the metric that tracks memory used by large requests
 */
export function createRpcServer(
  clock: Clock = systemClock,
  registry = new Registry(),
): grpc.Server {
  const memoryLimit = limitRequestMemory({
    pool: new ResourcePool(registry, 'grpc_request_bytes'),
    maxBytes: MAX_REQUEST_BYTES,
    waitMs: MEMORY_WAIT_MS,
    arrivalMs: ARRIVAL_MS,
    clock,
  })
  return new grpc.Server({
    'grpc.max_receive_message_length': MAX_REQUEST_BYTES,
    'grpc.max_concurrent_streams': 4_096,
    // Keepalive pings are used only to clean up connections to failed hosts. Heartbeats detect an
    // unresponsive agent much earlier, and a busy agent may be slow to answer a ping. Pings are
    // infrequent because each one costs as much as a heartbeat.
    'grpc.keepalive_time_ms': 300_000,
    'grpc.keepalive_timeout_ms': 20_000,
    // Channelz is unused but must stay enabled. Without it, grpc-js does not track connections, so
    // forceShutdown() leaves them open.
    interceptors: [
      widerWindows(WIDE_PATHS, MAX_REQUEST_BYTES),
      writeInChunks(PIECE_PATHS),
      memoryLimit,
    ],
  })
}

/** Registers `handlers` as the gRPC service `skein.v1.<name>`. */
export function addService<K extends ServiceName>(
  server: grpc.Server,
  name: K,
  handlers: HandlersOf<K>,
  options: RpcOptions,
): void {
  const definition = serviceDefinition(v1[name], v1)
  const metricsOf = serverMetrics(options.registry)
  const implementation: Record<string, grpc.UntypedHandleCall> = {}
  const tolerant: Record<string, grpc.MethodDefinition<unknown, unknown>> = {}
  for (const [method, info] of Object.entries(definition)) {
    const metrics = metricsOf(typeOf(info), info.path)
    const handler = (handlers as Record<string, unknown>)[method]
    implementation[method] = prepared(wrap(info, handler, metrics, options), options)
    tolerant[method] = {
      ...info,
      requestDeserialize: bytes => (info.requestStream ? decode(info, bytes) : bytes),
      responseSerialize: skipIfEncoded(info.responseSerialize),
    }
  }
  server.addService(tolerant, implementation)
}

type MethodInfo = grpc.MethodDefinition<unknown, unknown>
type UnaryHandler = (request: unknown, caller: Caller) => Promise<unknown>
type OutletHandler = (request: unknown, outlet: object, caller: Caller) => void
type BidiHandler = (stream: object, caller: Caller) => void

/**
 * Represents a message that could not be decoded. The client receives InvalidArgument instead of
 * the Internal status that grpc-js would send.
 */
class Malformed {
  readonly error: StatusError

  constructor(path: string, cause: unknown) {
    this.error = new StatusError(
      'InvalidArgument',
      `cannot decode the message sent to ${path}; check that the client and server versions are compatible`,
      { cause },
    )
  }
}

function decode(info: MethodInfo, bytes: Buffer): unknown {
  try {
    return info.requestDeserialize(bytes)
  } catch (cause) {
    return new Malformed(info.path, cause)
  }
}

function prepared(
  handle: grpc.UntypedHandleCall,
  { prepare, log }: RpcOptions,
): grpc.UntypedHandleCall {
  if (!prepare) return handle
  return (call: AnyCall & { readonly cancelled: boolean }, reply?: unknown): void => {
    const start = (): void => {
      if (!call.cancelled) handle(call as never, reply as never)
    }
    detach(log, call.getPath(), prepare(call).then(start, start))
  }
}

function wrap(
  info: MethodInfo,
  handler: unknown,
  metrics: MethodMetrics,
  options: RpcOptions,
): grpc.UntypedHandleCall {
  const admit = (call: AnyCall): Caller => {
    const caller = options.identify(call)
    try {
      authorize(info.path, caller)
    } catch (error) {
      options.onDenied?.(info.path, caller, error)
      throw error
    }
    return caller
  }
  const run = { info, metrics, options, admit }
  if (!info.responseStream) return unaryCall(run, handler as UnaryHandler)
  return info.requestStream
    ? bidiCall(run, handler as BidiHandler)
    : outletCall(run, handler as OutletHandler)
}

interface MethodContext {
  readonly info: MethodInfo
  readonly metrics: MethodMetrics
  readonly options: RpcOptions
  readonly admit: (call: AnyCall) => Caller
}

/** Decodes a request after its caller has been admitted, because decoding can be expensive. */
function requestOf({ info, options }: MethodContext, bytes: Buffer, caller: Caller): unknown {
  if (bytes.length > SMALL_BYTES) options.precheck?.(info.path, caller)
  const request = withItemLimit(LIMITS.requestValues.most, () => decode(info, bytes))
  if (!(request instanceof Malformed)) return request
  throw request.error.cause instanceof TooManyItems ? tooManyValues() : request.error
}

function unaryCall(
  run: MethodContext,
  handler: UnaryHandler,
): grpc.handleUnaryCall<unknown, unknown> {
  const { info, metrics, options } = run
  return (call, reply) => {
    let trace: CallTrace | undefined
    const handle = async (): Promise<unknown> => {
      const caller: Caller = { ...run.admit(call), takesEncoded: true }
      const request = requestOf(run, call.request as Buffer, caller)
      trace = traceFor(info, caller)
      const response = await withTrace(trace, () => handler(request, caller))
      return encodeLongList(info.responseSerialize, response, options.clock)
    }
    const startedMs = options.clock.monotonic()
    const finish = (code: string): void =>
      metrics.handled(code, (options.clock.monotonic() - startedMs) / 1000)
    metrics.started()
    const handled = handle().then(
      response => {
        finish('OK')
        reply(null, response, trace && metadataOf(trace.trailers()))
      },
      (thrown: unknown) => {
        const error = toCallerError(thrown, info.path, options.log)
        finish(error.code)
        reply(grpcStatus(error, trailers(options, trace)))
      },
    )
    detach(options.log, info.path, handled)
  }
}

function outletCall(
  run: MethodContext,
  handler: OutletHandler,
): grpc.handleServerStreamingCall<unknown, unknown> {
  return call => {
    // Cast the writable call to the duplex stream that serverDuplex expects. It provides the
    // sending half of that stream.
    const half = call as unknown as grpc.ServerDuplexStream<unknown, unknown>
    open(run, call, half, (stream, caller) => {
      handler(requestOf(run, call.request as Buffer, caller), stream, caller)
    })
  }
}

function bidiCall(
  run: MethodContext,
  handler: BidiHandler,
): grpc.handleBidiStreamingCall<unknown, unknown> {
  return call => open(run, call, call, handler)
}

function open(
  run: MethodContext,
  call: AnyCall,
  transport: grpc.ServerDuplexStream<unknown, unknown>,
  start: BidiHandler,
): void {
  let trace: CallTrace | undefined
  const stream = counted(
    run,
    serverDuplex<unknown, unknown>(transport, () => trailers(run.options, trace)),
  )
  // A client that has finished sending is still waiting for the server to close its side.
  transport.on('end', () => {
    if (!transport.writableEnded) transport.end()
  })
  if (run.info.requestStream)
    stream.onEnd(error => error && resetIfUnread(transport, run.options.clock))
  try {
    const caller = run.admit(call)
    trace = traceFor(run.info, caller)
    startWithTrace(trace, () => start(stream, caller))
  } catch (thrown) {
    stream.end(toCallerError(thrown, run.info.path, run.options.log))
  }
}

/**
 * Records metrics for a stream's messages and completion. A malformed message or an exception in a
 * listener closes only this stream.
 */
function counted(run: MethodContext, inner: Duplex<unknown, unknown>): Duplex<unknown, unknown> {
  const { info, metrics, options } = run
  let hasEnded = false
  let code: string | undefined

  const end = (error?: StatusError): void => {
    code ??= error?.code ?? 'OK'
    inner.end(error?.withMessage(headerText(error.message)))
  }
  metrics.started()
  inner.onEnd(error => {
    hasEnded = true
    metrics.handled(code ?? error?.code ?? (info.requestStream ? 'OK' : 'Cancelled'), 0)
  })
  return {
    get backlog() {
      return inner.backlog
    },
    send(message) {
      if (hasEnded) return
      metrics.sent()
      inner.send(message)
    },
    pause() {
      inner.pause?.()
    },
    resume() {
      inner.resume?.()
    },
    end,
    onMessage(listener) {
      inner.onMessage(message => {
        metrics.received()
        try {
          if (message instanceof Malformed) throw message.error
          listener(message)
        } catch (thrown) {
          end(toCallerError(thrown, info.path, options.log))
        }
      })
    },
    onEnd: listener => inner.onEnd(listener),
  }
}

/**
 * Creates a trace for a forwarded call, which the forwarding manager may record in its audit log.
 */
function traceFor({ path }: MethodInfo, { role, forwardedFrom }: Caller): CallTrace | undefined {
  const isAudited = role === 'person' || (role === 'local' && !isRead(path))
  return forwardedFrom !== undefined && isAudited ? new CallTrace() : undefined
}

function trailers(options: RpcOptions, trace: CallTrace | undefined): Record<string, string> {
  return { [LEADER]: options.leaderAddress?.() ?? '', ...trace?.trailers() }
}

function metadataOf(values: Record<string, string>): grpc.Metadata {
  const metadata = new grpc.Metadata()
  for (const [key, value] of Object.entries(values)) metadata.set(key, value)
  return metadata
}

function typeOf(info: MethodInfo): string {
  if (info.requestStream) return info.responseStream ? 'bidi_stream' : 'client_stream'
  return info.responseStream ? 'server_stream' : 'unary'
}
