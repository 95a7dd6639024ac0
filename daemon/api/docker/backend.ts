// The Docker API uses the same control API as the CLI. The handlers are looked up for each call,
// because the node's role can change while the listener is running. On a follower, the handlers
// forward calls to the leader.
import { make } from '../../../proto/codec.ts'
import { type CallsOf, callsOf } from '../../../proto/handlers.ts'
import { v1, type LogsMessage, type LogsRequestInit } from '../../../proto/index.ts'
import type { Caller, HandlersOf, ResponseStream } from '../../../proto/service.ts'
import { type Clock, yieldToEventLoop } from '../../../runtime/clock.ts'
import type { Random } from '../../../runtime/random.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { HostFiles } from '../../../runtime/host-files.ts'
import type { EngineCalls } from '../../engine/calls.ts'
import { ImageIdCache } from './images/known.ts'
import { hasLongList } from '../http/json-slices.ts'
import { authorize } from '../rpc/authorize.ts'

export type Control = CallsOf<'Control'>
export type LocalNodeApi = CallsOf<'Local'>

/** Dependencies that the backend passes through to routes unchanged. */
interface SharedBackendDeps {
  readonly distribution: Distribution
  /** Sends requests to the Docker Engine of any node. */
  readonly engines: EngineCalls
  readonly hostFiles: HostFiles
  /** Whether the socket files persist across daemon restarts. Default: false. */
  readonly keepsSockets?: boolean
  readonly clock: Clock
  readonly random: Random
  readonly version: string
}

export interface Backend extends SharedBackendDeps {
  readonly control: Control
  readonly local: LocalNodeApi
  readonly logs: (request: LogsRequestInit, outlet: ResponseStream<LogsMessage>) => void
  /**
   * Returns the ID of the node on which the client runs, or an empty string for a remote client.
   */
  readonly clientNodeId: () => string
  /** Returns a line of an engine's event stream as the client may see it, if at all. */
  readonly filterEvent: (line: string) => Promise<string | undefined>
  readonly knownImages: ImageIdCache
}

/**
 * Queries a registry for an image's digest and platforms, and returns them in the engine's JSON
 * format.
 * @param auth base64 credentials as in X-Registry-Auth, or '' for none
 */
export type Distribution = (image: string, auth: string, signal: AbortSignal) => Promise<unknown>

export interface BackendDeps extends SharedBackendDeps {
  /**
   * Returns the control API handlers.
   * @throws StatusError if this node is not a manager; the message lists the managers to contact
   * instead
   */
  readonly control: () => HandlersOf<'Control'>
  readonly logs: () => HandlersOf<'Logs'>
  readonly local: HandlersOf<'Local'>
  readonly nodeId: () => string
  /**
   * Returns the caller's identity. By default, the caller has the same permissions as a client on
   * the local sockets.
   */
  readonly caller?: () => Caller
  /** Event filter. By default, all events are visible. */
  readonly filterEvent?: Backend['filterEvent']
}

/**
 * Callers are authenticated by the socket's file permissions or by their TLS certificate.
 * Authorization is the same as for any other call.
 */
export function backend(deps: BackendDeps): Backend {
  const local = (): Caller => ({ nodeId: deps.nodeId(), role: 'local', address: 'local' })
  const caller = deps.caller ?? local
  const { clock } = deps
  return {
    ...deps,
    control: inProcess('Control', deps.control, caller, clock),
    local: inProcess('Local', () => deps.local, caller, clock),
    logs: (request, outlet) => {
      const from = caller()
      authorize('/skein.v1.Logs/Subscribe', from)
      deps.logs().subscribe(make(v1.LogsRequest, request), outlet, from)
    },
    clientNodeId: () => (caller().role === 'local' ? deps.nodeId() : ''),
    filterEvent: deps.filterEvent ?? (async line => line),
    knownImages: new ImageIdCache(),
  }
}

type Unary = (request: unknown, caller: Caller) => Promise<unknown>

/**
 * Wraps in-process handlers in a client interface. Control handlers return complete messages. Local
 * handlers return partial messages, which are filled in with defaults.
 */
function inProcess<K extends 'Control' | 'Local'>(
  service: K,
  find: () => HandlersOf<K>,
  caller: () => Caller,
  clock: Clock,
): CallsOf<K> {
  return callsOf(service, ({ key, path, request, response }) => async input => {
    const from = caller()
    authorize(path, from)
    const handler = (find() as Record<string, Unary | undefined>)[key]
    if (!handler) throw new StatusError('Unimplemented', `${path} is not implemented on this node`)
    const result = await handler(make(request, input as never), from)
    // Yield to the event loop before the caller processes a long list.
    if (hasLongList(result)) await yieldToEventLoop(clock)
    return service === 'Local' ? make(response, result as never) : result
  })
}
