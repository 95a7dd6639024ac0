import type { Duplex } from 'node:stream'
import { ServerCredentials } from '@grpc/grpc-js'
import type { HandlersOf } from '../../../proto/service.ts'
import { auditRejection, auditedHandlers, callAt } from '../audit/audit.ts'
import type { ListenerDeps } from '../deps.ts'
import { delegate } from '../rpc/delegate.ts'
import { addService, createRpcServer, type RpcOptions } from '../rpc/server.ts'
import type { Precheck } from './precheck.ts'

/** The gRPC services that users may call, subject to the authorization rules in rpc/rules.ts. */
const SERVICES = ['Access', 'Control', 'Health', 'Local', 'Logs'] as const
export type RemoteServiceName = (typeof SERVICES)[number]

export interface RemoteCliDeps extends Omit<ListenerDeps, 'random'> {
  readonly prepare: NonNullable<RpcOptions['prepare']>
  readonly identify: RpcOptions['identify']
  readonly precheck: Precheck
  readonly handlers: (service: RemoteServiceName) => object
}

interface RemoteCliServer {
  /** Serves a connection whose TLS handshake is complete. */
  readonly accept: (connection: Duplex) => void
  /**
   * Shuts down the server. grpc-js keeps a reference to the server in a global list until this is
   * called.
   */
  readonly close: () => void
}

/** Serves remote skein CLI clients. The gRPC server is created when the first client connects. */
export function remoteCliServer(deps: RemoteCliDeps): RemoteCliServer {
  let server: RemoteCliServer | undefined
  return {
    accept: connection => (server ??= startServer(deps)).accept(connection),
    close: () => server?.close(),
  }
}

function startServer(deps: RemoteCliDeps): RemoteCliServer {
  const server = createRpcServer(deps.clock, deps.registry)
  const onDenied: RpcOptions['onDenied'] = (path, caller, error) =>
    auditRejection(deps.audit, callAt(path, undefined, caller), error)
  const add = <K extends RemoteServiceName>(name: K): void => {
    const handlers = delegate(name, () => deps.handlers(name) as HandlersOf<K>)
    addService(server, name, auditedHandlers(name, handlers, deps.audit), { ...deps, onDenied })
  }
  for (const name of SERVICES) add(name)
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure())
  return {
    accept: connection => injector.injectConnection(connection),
    close: () => server.forceShutdown(),
  }
}
