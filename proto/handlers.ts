// Builds a service's handlers and client calls generically, so that its methods need not be listed
// individually.
import { type GrpcClient, type GrpcMethod, type UnaryCall, serviceDefinition } from './grpc.ts'
import { v1 } from './index.ts'
import type { Caller, HandlersOf, ResponseStream } from './service.ts'

type V1 = typeof v1
export type ServiceName =
  'Access' | 'CA' | 'Control' | 'Dispatcher' | 'Engines' | 'Health' | 'Local' | 'Logs' | 'Raft'

/**
 * Runs before the handler of each call. `next` invokes the handler, optionally with a modified
 * request.
 */
export interface Interceptor {
  unary(
    method: GrpcMethod,
    request: unknown,
    caller: Caller,
    next: (request?: unknown) => Promise<unknown>,
  ): Promise<unknown>
  /** Intercepts a streaming call. @param request undefined for a bidirectional stream */
  stream(
    method: GrpcMethod,
    request: unknown,
    outlet: ResponseStream<unknown>,
    caller: Caller,
    next: (request?: unknown, outlet?: ResponseStream<unknown>) => void,
  ): void
}

type UnaryHandler = (request: unknown, caller: Caller) => Promise<unknown>
type OutletHandler = (request: unknown, outlet: unknown, caller: Caller) => void
type StreamHandler = (stream: unknown, caller: Caller) => void

/**
 * Returns service handlers that pass each call through `interceptor`.
 * @param find returns the underlying handlers; it is invoked for each call because they may change
 */
export function interceptHandlers<K extends ServiceName>(
  name: K,
  find: () => HandlersOf<K>,
  interceptor: Interceptor,
): HandlersOf<K> {
  const handlers: Record<string, UnaryHandler | OutletHandler | StreamHandler> = {}
  for (const [key, method] of Object.entries(serviceDefinition(v1[name], v1))) {
    const handlerOf = <H>(): H => (find() as Record<string, unknown>)[key] as H
    if (!method.responseStream)
      handlers[key] = (request: unknown, caller: Caller) =>
        interceptor.unary(method, request, caller, async (changed = request) =>
          handlerOf<UnaryHandler>()(changed, caller),
        )
    else if (!method.requestStream)
      handlers[key] = (request: unknown, outlet: unknown, caller: Caller) =>
        interceptor.stream(
          method,
          request,
          outlet as ResponseStream<unknown>,
          caller,
          (changed = request, to = outlet as ResponseStream<unknown>) =>
            handlerOf<OutletHandler>()(changed, to, caller),
        )
    else
      handlers[key] = (stream: unknown, caller: Caller) =>
        interceptor.stream(method, undefined, stream as ResponseStream<unknown>, caller, () =>
          handlerOf<StreamHandler>()(stream, caller),
        )
  }
  return handlers as unknown as HandlersOf<K>
}

export type ClientOf<K extends ServiceName> = V1[K] extends { prototype: infer S }
  ? GrpcClient<S, V1>
  : never

/**
 * A service's unary methods, exposed as functions that return a promise and reject with
 * StatusError.
 */
export type CallsOf<K extends ServiceName> = {
  readonly [M in keyof ClientOf<K> as ClientOf<K>[M] extends UnaryCall<infer _Q, infer _R>
    ? M
    : never]: ClientOf<K>[M] extends UnaryCall<infer Q, infer R>
    ? (request: Q) => Promise<R>
    : never
}

/**
 * Builds the call functions for a service's unary methods.
 * @param createCall creates the function that calls one method
 */
export function callsOf<K extends ServiceName>(
  name: K,
  createCall: (method: GrpcMethod) => (request: unknown) => Promise<unknown>,
): CallsOf<K> {
  const methods = Object.entries(serviceDefinition(v1[name], v1))
  const unary = methods.filter(([, method]) => !method.requestStream && !method.responseStream)
  return Object.fromEntries(unary.map(([key, method]) => [key, createCall(method)])) as CallsOf<K>
}
