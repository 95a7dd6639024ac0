// Serves the console's pages and API calls. The HTTPS listener has already authenticated the
// caller, and UserCalls authorizes each call.
import type { ServerResponse } from 'node:http'
import type { Registry } from 'prom-client'
import type { Caller } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { asObject } from '../../../runtime/json.ts'
import type { Log } from '../../../runtime/log.ts'
import { ResourcePool } from '../../../runtime/resources.ts'
import { ByteSemaphore } from '../byte-semaphore.ts'
import type { Control } from '../docker/backend.ts'
import {
  type HttpResponse,
  UNCACHED,
  errorWithCode,
  rawRejection,
  respond,
} from '../http/response.ts'
import { DockerApiCall, parseRequestJson } from '../docker/call.ts'
import { closeSocket } from '../docker/wire/socket-end.ts'
import { MAX_VERSION, splitVersion } from '../docker/wire/versions.ts'
import { withBodyReader } from '../http/request-body.ts'
import { Router, splitTarget } from '../http/router.ts'
import type { UserCalls, ConsoleSite } from '../https/site.ts'
import { ShutdownGuard } from '../shutdown-guard.ts'
import { bytesFromJson, bytesToJson, callMethod, controlOf } from './bridge.ts'
import { streamChanges } from './changes.ts'
import { InternalDockerClient } from './containers/client.ts'
import { launchContainer } from './containers/launch.ts'
import { ServiceActivityReader } from './day-reader.ts'
import { DocumentProcess } from './documents/process.ts'
import { type DocumentContext, DocumentQueue } from './documents/queue.ts'
import { exportStack } from './export.ts'
import { listHistory } from './history.ts'
import { logFile, showLogs } from './logs.ts'
import { checkNetworks } from './network-check.ts'
import { assetOf, pageOf, pagesDirectory } from './pages.ts'
import { recentRequests } from './requests.ts'
import { openShell } from './shell.ts'
import { ConsoleSocketServer } from './sockets.ts'
import { deployText } from './stack.ts'

export interface ConsoleDeps {
  readonly calls: UserCalls
  readonly clock: Clock
  readonly log: Log
  readonly registry: Registry
  /**
   * The directory that contains the built web console. Defaults to the build that ships with Skein.
   */
  readonly directory?: string
  /** A queue that the caller owns and closes. By default, the site has its own. */
  readonly documents?: DocumentQueue
  readonly shutdown?: ShutdownGuard
}

interface RouteDeps extends Omit<ConsoleDeps, 'registry'> {
  readonly documents: DocumentQueue
  readonly launches: ResourcePool
  readonly days?: ServiceActivityReader
}

/** WebSocket handlers by path. */
export const SOCKETS: Readonly<Record<string, typeof showLogs>> = {
  'WS /api/logs': showLogs,
  'WS /api/shell': openShell,
}

/** A route handler. Returns nothing if it has written the response directly. */
type Handle = (
  call: DockerApiCall,
  caller: Caller,
  response: ServerResponse,
) => Promise<HttpResponse | void>

/**
 * Creates the web console's site, which serves `/`, `/assets/…` and `/api/…`. Call `close` to stop
 * its timers and its document process.
 */
export function consoleSite(deps: ConsoleDeps): ConsoleSite & { close(): void } {
  const { clock, log, registry } = deps
  const days = new ServiceActivityReader(deps.calls, clock)
  days.start()
  const documents = deps.documents ?? new DocumentQueue(new DocumentProcess(clock), registry)
  const launches = new ResourcePool(registry, 'console_launches')
  const router = Router.of(routesOf({ ...deps, days, documents, launches }))
  const sockets = new ConsoleSocketServer(clock, new ResourcePool(registry, 'console_sockets'))
  const bodies = new ByteSemaphore(new ResourcePool(registry, 'console_request_bytes'))
  return {
    request(request, response, caller) {
      const { method = '', headers } = request
      const { path, query } = splitTarget(request.url)
      const disconnect = (): void => void response.destroy()
      const given = { method, version: MAX_VERSION, path, query, headers, disconnect }
      const handle = (signal: AbortSignal): Promise<HttpResponse | void> =>
        withBodyReader(bodies, { clock, signal, disconnect }, reader => {
          const { route, params } = router.find(method, path)
          const call = new DockerApiCall({ ...given, params, signal, reader, body: request })
          return route.handle(call, caller, response)
        })
      respond(response, clock, handle, thrown => {
        if (!(thrown instanceof StatusError)) {
          const error = toStatusError(thrown).stack
          log.error('console request failed unexpectedly', { method, path, error })
        }
        return errorWithCode(thrown)
      })
    },
    upgrade(request, socket, head, caller) {
      const { path, query } = splitTarget(request.url)
      const serve = SOCKETS[`WS ${path}`]
      if (!serve) return closeSocket(socket, clock, rawRejection(404, 'page not found'))
      sockets.accept(request, socket, head, client => serve(deps.calls, client, query, caller))
    },
    close() {
      days.close()
      if (!deps.documents) documents.close()
    },
  }
}

/** Returns the console's route handlers, keyed by method and path. */
export function routesOf({
  calls,
  clock,
  documents,
  launches,
  shutdown = new ShutdownGuard(),
  directory = pagesDirectory(),
  days = new ServiceActivityReader(calls, clock),
}: RouteDeps): Readonly<Record<string, Handle>> {
  const control = (caller: Caller): Control => controlOf(calls, caller)
  const context = ({ signal }: DockerApiCall, caller: Caller): DocumentContext => ({
    control: control(caller),
    run: documents.runnerFor(caller.person?.name ?? '', signal),
    clock,
    signal,
  })
  return {
    'GET /': call => pageOf(call, directory),
    'GET /assets/{file}': call => assetOf(call, directory),
    'POST /api/call/{method+}': async (call, caller) => {
      const result = await callMethod(calls, call.id, await jsonOf(call, bytesFromJson), caller)
      const content = JSON.stringify(result, bytesToJson)
      return { status: 200, type: 'application/json', content, headers: UNCACHED }
    },
    'GET /api/stream': (call, caller, response) =>
      streamChanges({ calls, clock }, response, caller, Number(call.text('since')) || 0),
    'GET /api/logs': async ({ query, signal }, caller) => ({
      status: 200,
      type: 'text/plain; charset=utf-8',
      headers: { 'Content-Disposition': 'attachment; filename="skein.log"' },
      stream: logFile(calls, query, signal, caller),
    }),
    'GET /api/requests': json((call, caller) => recentRequests(calls, call, caller)),
    'GET /api/day': json((_call, caller) => days.activityFor(caller)),
    'GET /api/history/{kind}/{name}': json((call, caller) =>
      listHistory(context(call, caller), call.params),
    ),
    'GET /api/networks/check': json((_call, caller) => checkNetworks(control(caller))),
    'GET /api/stack/{name}': json((call, caller) => exportStack(context(call, caller), call.id)),
    'POST /api/stack': json(async (call, caller) => {
      const body = asObject(await jsonOf(call))
      calls.precheck(
        '/skein.v1.Control/DeployStack',
        caller,
        typeof body['name'] === 'string' ? body['name'] : '',
      )
      return deployText(context(call, caller), body)
    }),
    'POST /api/containers': json(async (call, caller) => {
      calls.precheck('/skein.v1.Control/CreateContainer', caller)
      const body = asObject(await jsonOf(call))
      const docker = new InternalDockerClient(each => calls.docker(each, caller), clock)
      const release = launches.acquire()
      const launched = launchContainer({ docker, control: control(caller), clock, shutdown }, body)
      return { warning: await launched.finally(release) }
    }),
    // Image and disk usage information is available only through the Docker API.
    'GET /api/docker/{path+}': forwardToDocker,
    'POST /api/docker/{path+}': forwardToDocker,
    'DELETE /api/docker/{path+}': forwardToDocker,
  }

  async function forwardToDocker(call: DockerApiCall, caller: Caller): Promise<HttpResponse> {
    // Use the raw path rather than the decoded parameter, because the Docker router decodes it and
    // it must be decoded only once.
    const { version, rest } = splitVersion(call.path.slice('/api/docker'.length))
    return calls.docker(call.with({ version, path: rest }), caller)
  }
}

function json(read: (call: DockerApiCall, caller: Caller) => Promise<unknown>): Handle {
  return async (call, caller) => ({
    status: 200,
    json: await read(call, caller),
    headers: UNCACHED,
  })
}

/**
 * @throws StatusError InvalidArgument if the body is not JSON, ResourceExhausted if it is too large
 */
async function jsonOf(call: DockerApiCall, reviver?: typeof bytesFromJson): Promise<unknown> {
  // Cross-site HTML forms cannot send this content type, so requiring it prevents CSRF.
  if (!/^application\/json\b/.test(call.headers['content-type'] ?? ''))
    throw new StatusError(
      'InvalidArgument',
      'the Content-Type of the request must be application/json',
    )
  return parseRequestJson(await call.bodyText(), reviver)
}
