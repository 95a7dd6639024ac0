// Service handlers are plain functions that take a message and its caller. The server
// (daemon/api/rpc) wraps them in grpc-js handlers that first authenticate and authorize the caller.
import type { Duplex } from '../runtime/duplex.ts'
import type { InitOf, PlainOf } from './codec.ts'
import type { v1 } from './index.ts'

/**
 * The caller, as authenticated by its certificate or by the local socket. The role is `none` if it
 * has no valid certificate.
 */
export interface Caller {
  readonly nodeId: string
  readonly role: 'manager' | 'worker' | 'none' | 'local' | 'person'
  /**
   * Set if the role is `person` (a user). `nodeId` is then the manager that the user connected to.
   */
  readonly person?: UserClaim
  /** The caller's address (host:port) as seen by the server. Used for logging and rate limiting. */
  readonly address: string
  /** ID of the manager that forwarded the call. */
  readonly forwardedFrom?: string
  /** Set if that manager cannot reach the leader, so the call may be forwarded once more. */
  readonly wantsRelay?: true
  /**
   * The reason why the caller's certificate was rejected, if it presented one and its role is
   * `none`.
   */
  readonly doubt?: string
  /** Set if the server can pass through a response that another manager has already encoded. */
  readonly takesEncoded?: true
}

/**
 * A user's identity, as verified by a manager. Permissions are looked up by the manager that
 * handles the call.
 */
export interface UserClaim {
  readonly credentialId: string
  readonly name: string
  readonly via: 'cli' | 'console' | 'docker'
}

/** The response side of a server-streaming call. */
export type ResponseStream<Out> = Pick<Duplex<never, Out>, 'send' | 'backlog' | 'end' | 'onEnd'>

type V1 = typeof v1
interface Method {
  readonly requestType: keyof V1
  readonly responseType: keyof V1
  readonly requestStream: true | undefined
  readonly responseStream: true | undefined
}
type Request<M extends Method> = PlainOf<V1[M['requestType']]>
/** A handler may return a complete message or omit fields. */
type Response<M extends Method> = PlainOf<V1[M['responseType']]> | InitOf<V1[M['responseType']]>

type Handler<M extends Method> = M['requestStream'] extends true
  ? (stream: Duplex<Request<M>, Response<M>>, caller: Caller) => void
  : M['responseStream'] extends true
    ? (request: Request<M>, outlet: ResponseStream<Response<M>>, caller: Caller) => void
    : (request: Request<M>, caller: Caller) => Promise<Response<M>>

/** Handlers of a service in skein.v1, such as `HandlersOf<'Control'>`. */
export type HandlersOf<K extends keyof V1> = V1[K] extends { prototype: infer S }
  ? {
      readonly [M in keyof S as S[M] extends Method ? M : never]: S[M] extends Method
        ? Handler<S[M]>
        : never
    }
  : never
