import * as grpc from '@grpc/grpc-js'
import { unary } from './call.ts'
import type { GrpcMethod, UnaryCall } from './grpc.ts'
import { type CallsOf, type ServiceName, callsOf } from './handlers.ts'

/**
 * Returns the unary methods of the service at `address`. Each call opens a new connection, so use
 * this only for infrequent calls.
 */
export function oneOff<K extends ServiceName>(
  name: K,
  address: string,
  credentials: grpc.ChannelCredentials,
  timeoutMs: number,
  options: grpc.ClientOptions = {},
): CallsOf<K> {
  const unshared = { 'grpc.use_local_subchannel_pool': 1, ...options }
  return callsOf(name, method => async request => {
    const client = new grpc.Client(address, credentials, unshared)
    return callOn(client, method, request, timeoutMs).finally(() => client.close())
  })
}

/** Returns the unary methods of a service, on a client that the caller closes. */
export function unaryCalls<K extends ServiceName>(
  name: K,
  client: grpc.Client,
  timeoutMs: number,
): CallsOf<K> {
  return callsOf(name, method => request => callOn(client, method, request, timeoutMs))
}

function callOn(
  client: grpc.Client,
  { path, requestSerialize, responseDeserialize }: GrpcMethod,
  request: unknown,
  timeoutMs: number,
): Promise<unknown> {
  const method: UnaryCall<unknown, unknown> = (...call) =>
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, ...call)
  return unary(client, method, request, { timeoutMs })
}
