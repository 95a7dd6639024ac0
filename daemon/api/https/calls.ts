import { make } from '../../../proto/codec.ts'
import { type GrpcMethod, serviceDefinition } from '../../../proto/grpc.ts'
import type { ServiceName } from '../../../proto/handlers.ts'
import { v1 } from '../../../proto/index.ts'
import type { Caller, ResponseStream } from '../../../proto/service.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { type Audit, auditStream, callOf } from '../audit/audit.ts'
import { authorize } from '../rpc/authorize.ts'
import type { RemoteDockerApi } from './docker.ts'
import type { Precheck } from './precheck.ts'
import type { UserCalls } from './site.ts'

type Unary = (request: unknown, caller: Caller) => Promise<unknown>
type Streaming = (request: unknown, outlet: ResponseStream<unknown>, caller: Caller) => void

/**
 * Passes users' calls to this manager's handlers, which forward them to the leader.
 * @param handlers returns the handlers of a service; throws a StatusError if this node is not a
 * manager
 */
export function userCalls(
  handlers: (service: ServiceName) => object,
  docker: RemoteDockerApi,
  audit: Audit,
  precheck: Precheck,
): UserCalls {
  const authorizedHandler = (
    service: ServiceName,
    name: string,
    isStream: boolean,
    caller: Caller,
  ): { method: GrpcMethod; handler: unknown } => {
    const methods = serviceDefinition(v1[service], v1)
    const method = Object.hasOwn(methods, name) ? methods[name] : undefined
    if (!method) throw new StatusError('Unimplemented', `unknown method ${service}.${name}`)
    const handler = (handlers(service) as Record<string, unknown>)[name]
    authorize(method.path, caller)
    if (method.requestStream || method.responseStream !== isStream)
      throw new StatusError(
        'Unimplemented',
        `${service}.${name} is ${isStream ? 'not a' : 'a'} streaming method`,
      )
    return { method, handler }
  }
  return {
    precheck,
    async unary(service, name, request, caller) {
      const invoke = async (): Promise<unknown> => {
        const { method, handler } = authorizedHandler(service, name, false, caller)
        const response = await (handler as Unary)(make(method.request, request as never), caller)
        return make(method.response, response as never)
      }
      return audit.around(callOf(service, name, request, caller), invoke)
    },
    stream(service, name, request, outlet, caller) {
      auditStream(audit, callOf(service, name, request, caller), outlet, audited => {
        const { method, handler } = authorizedHandler(service, name, true, caller)
        ;(handler as Streaming)(make(method.request, request as never), audited, caller)
      })
    },
    docker: (call, caller) => docker.response(call, caller),
  }
}
