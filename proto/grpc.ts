// Derives types for grpc-js calls from the static services that pbjs generates, so that handlers
// and clients only see plain objects (see plain.ts).
import * as grpc from '@grpc/grpc-js'
import { codec } from './codec.ts'
import type { MessageType } from './codec.ts'
import { READ_METHODS } from './gen/messages.js'
import type { Init, Plain } from './plain.ts'

/**
 * A method descriptor in the static services that pbjs generates. It is available both at compile
 * time (as a type) and at run time.
 */
export interface MethodInfo {
  readonly path: string
  readonly requestType: string
  readonly responseType: string
  readonly requestStream: true | undefined
  readonly responseStream: true | undefined
}
type Methods<S> = { [K in keyof S as S[K] extends MethodInfo ? K : never]: S[K] & MethodInfo }

/**
 * A generated namespace, such as `typeof skein.v1`. The `Shape` type uses it to look up a message's
 * $Shape type by name.
 */
type Messages = Record<string, unknown>
type Shape<N extends Messages, K extends string> = N[K] extends {
  create: { (p: infer S): unknown; (p?: infer _): unknown }
}
  ? S
  : never

/** A typed client for a service. Requests may omit any field. */
export type GrpcClient<S, N extends Messages> = grpc.Client & {
  [K in keyof Methods<S>]: Methods<S>[K] extends infer M extends MethodInfo
    ? Call<M, Init<Shape<N, M['requestType']>>, Plain<Shape<N, M['responseType']>>>
    : never
}
type Call<M extends MethodInfo, Req, Res> = M['requestStream'] extends true
  ? M['responseStream'] extends true
    ? (metadata?: grpc.Metadata, options?: grpc.CallOptions) => grpc.ClientDuplexStream<Req, Res>
    : (metadata: grpc.Metadata, done: grpc.requestCallback<Res>) => grpc.ClientWritableStream<Req>
  : M['responseStream'] extends true
    ? (
        request: Req,
        metadata?: grpc.Metadata,
        options?: grpc.CallOptions,
      ) => grpc.ClientReadableStream<Res>
    : UnaryCall<Req, Res>

/**
 * A callback-based unary call, as in grpc-js. For a promise-based call with a deadline, use unary()
 * in call.ts.
 */
export type UnaryCall<Req, Res> = (
  request: Req,
  metadata: grpc.Metadata,
  options: grpc.CallOptions,
  done: grpc.requestCallback<Res>,
) => grpc.ClientUnaryCall

/**
 * Whether the .proto file declares a method (such as `/skein.v1.Control/GetNode`) free of side
 * effects. Such calls are safe to retry.
 */
export function isRead(path: string): boolean {
  return READ_METHODS.has(path)
}

/** A grpc-js method definition, extended with the method's name and message classes. */
export interface GrpcMethod extends grpc.MethodDefinition<unknown, unknown> {
  /**
   * The method's name in handlers and clients, such as `getNode`. This field is not called `name`
   * because grpc-js copies all fields onto function objects, whose `name` property is read-only.
   */
  readonly key: string
  readonly request: MessageType
  readonly response: MessageType
}

/**
 * Builds the grpc-js service definition from a generated service class. Handlers receive plain
 * objects, never Long values.
 */
export function serviceDefinition(
  service: { prototype: object },
  messages: Messages,
): Readonly<Record<string, GrpcMethod>> {
  const definition: Record<string, GrpcMethod> = {}
  for (const [name, method] of Object.entries<MethodInfo>({ ...service.prototype })) {
    const requestType = messages[method.requestType] as MessageType
    const responseType = messages[method.responseType] as MessageType
    const [request, response] = [codec(requestType), codec(responseType)]
    definition[name] = {
      key: name,
      request: requestType,
      response: responseType,
      path: method.path,
      requestStream: method.requestStream === true,
      responseStream: method.responseStream === true,
      requestSerialize: value => bufferOf(request.encode(value as never)),
      requestDeserialize: bytes => request.decode(bytes),
      responseSerialize: value => bufferOf(response.encode(value as never)),
      responseDeserialize: bytes => response.decode(bytes),
    }
  }
  return definition
}

/** Returns the same bytes as a Buffer, without copying them. */
function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length)
}

/**
 * Creates a client for `service` at `address` (host:port or unix:path). Close it with
 * client.close().
 */
export function clientFor<S extends object, N extends Messages>(
  service: { prototype: S },
  messages: N,
  address: string,
  credentials: grpc.ChannelCredentials,
  options: grpc.ClientOptions = {},
): GrpcClient<S, N> {
  const ClientClass = grpc.makeGenericClientConstructor(
    serviceDefinition(service, messages),
    'client',
  )
  return new ClientClass(address, credentials, options) as unknown as GrpcClient<S, N>
}
