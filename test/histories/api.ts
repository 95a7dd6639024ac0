// Connects the CLI to the real control API of a simulated leader, without a socket.
import { Registry } from 'prom-client'
import type { Api } from '../../cli/connection.ts'
import { ruleOf } from '../../daemon/api/rpc/authorize.ts'
import { withAuthorization } from '../../manager/access/authorizer.ts'
import { controlHandlers } from '../../manager/api/control.ts'
import { explain } from '../../manager/scheduler/explain.ts'
import { make } from '../../proto/codec.ts'
import { callsOf } from '../../proto/handlers.ts'
import { type DeployStackResponse, v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import type { World } from '../manager/world.ts'
import type { VirtualTime } from './virtual-time.ts'

const CALLER = { nodeId: 'n1', role: 'local', address: 'local' } as const
/** The CLI polls these, and encoding their responses would take much of a run's time. */
const POLLED = /^(list(Tasks|Nodes|Services)|getService)$/

type Handlers = ReturnType<typeof controlHandlers>

export interface ApiOptions {
  readonly isRemote: boolean
  /** Returns the ID of the credential that the client uses, or '' for the local socket. */
  readonly credentialId: () => string
  /** Called with the response to each deploy or rollback that the managers accept. */
  readonly onDeployed: (response: DeployStackResponse, isDryRun: boolean) => void
}

export function simulatedApi(world: World, time: VirtualTime, options: ApiOptions): Api {
  const handlers = controlHandlers({
    ...world.deps,
    registry: new Registry(),
    nodeId: () => 'n1',
    openStream: (nodeId, request) => world.dispatcher.openStream(nodeId, request),
    explain: (tx, task, mayView) => explain(task, tx, world.clock.now(), mayView),
    addresses: () => world.parts.addresses,
    isServed: task => world.dispatcher.isServed(task),
    nodesLackingPorts: ids => world.dispatcher.nodesLackingPorts(ids),
    onServed: listener => world.dispatcher.onApplied(listener),
  })
  const authorized = withAuthorization('Control', handlers, { ...world.deps, ruleOf })
  const call = (key: string, request: unknown): Promise<unknown> => {
    const credentialId = options.credentialId()
    if (credentialId === '') return Reflect.get(handlers, key)(request, CALLER)
    const person = { credentialId, name: credentialId, via: 'console' } as const
    const caller: Caller = { ...CALLER, role: 'person', person }
    return Reflect.get(authorized, key)(request, caller)
  }
  const control = callsOf('Control', method => async request => {
    try {
      const sent = method.requestDeserialize(method.requestSerialize(request))
      const response = await time.waitFor(call(method.key, sent))
      if (/^(deploy|rollBack)Stack$/.test(method.key))
        options.onDeployed(response as DeployStackResponse, Reflect.get(sent as object, 'dryRun'))
      if (POLLED.test(method.key)) return response
      return method.responseDeserialize(method.responseSerialize(response))
    } catch (error) {
      throw toStatusError(error)
    }
  })
  const api = {
    control,
    local: { info: async () => make(v1.LocalInfoResponse, { nodeId: 'n1' }) },
    dockerHost: options.isRemote ? 'ssh://simulated' : 'unix:///simulated',
    docker: () => Promise.reject(new StatusError('Unavailable', 'no Docker API is simulated')),
    watch: (request: object, signal: AbortSignal) => watch(handlers, request, signal),
    close: () => undefined,
  }
  return api as unknown as Api
}

async function* watch(handlers: Handlers, request: object, signal: AbortSignal): AsyncGenerator {
  const [ours, theirs] = duplexPair<unknown, unknown>()
  const queue: unknown[] = []
  let wake = (): void => undefined
  let isOver = signal.aborted
  ours.onMessage(message => {
    queue.push(message)
    wake()
  })
  ours.onEnd(() => {
    isOver = true
    wake()
  })
  signal.addEventListener('abort', () => ours.end(), { once: true })
  handlers.watch(make(v1.WatchRequest, request), theirs, CALLER)
  try {
    while (!isOver) {
      if (queue.length > 0) yield queue.shift()
      else await new Promise<void>(resolve => (wake = resolve))
    }
  } finally {
    ours.end()
  }
}
