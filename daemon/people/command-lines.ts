import type { Duplex } from 'node:stream'
import { ServerCredentials } from '@grpc/grpc-js'
import type { Registry } from 'prom-client'
import type { HandlersOf } from '../../proto/service.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { type Audit, auditedHandlers } from '../audit/audit.ts'
import { delegate } from '../rpc/delegate.ts'
import { addService, createRpcServer, type RpcOptions } from '../rpc/server.ts'

const SERVICES = ['Access', 'Control', 'Health', 'Local', 'Logs'] as const
type Served = (typeof SERVICES)[number]

export interface CommandLineDeps {
  readonly identify: RpcOptions['identify']
  readonly handlers: (service: Served) => object
  readonly clock: Clock
  readonly log: Log
  readonly registry: Registry
  readonly audit: Audit
}

/**
 * Serves the skein command line of people on other machines. The server exists from the first
 * connection on.
 * @returns takes a connection whose TLS is done
 */
export function commandLines(deps: CommandLineDeps): (connection: Duplex) => void {
  let take: ((connection: Duplex) => void) | undefined
  return connection => {
    take ??= started(deps)
    take(connection)
  }
}

function started(deps: CommandLineDeps): (connection: Duplex) => void {
  const server = createRpcServer(deps.clock, deps.registry)
  const add = <K extends Served>(name: K): void => {
    const handlers = delegate(name, () => deps.handlers(name) as HandlersOf<K>)
    addService(server, name, auditedHandlers(name, handlers, deps.audit), deps)
  }
  for (const name of SERVICES) add(name)
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure())
  return connection => injector.injectConnection(connection)
}
