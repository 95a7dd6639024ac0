// Uses a simulated cluster through each interface that users have, and records the API calls.
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { Registry } from 'prom-client'
import { CheckoutFiles } from '../../../cli/git-deploy/checkout.ts'
import { DOCUMENT_JOBS } from '../../../daemon/api/console/documents/jobs.ts'
import type { DocumentQueue } from '../../../daemon/api/console/documents/queue.ts'
import { routesOf } from '../../../daemon/api/console/site.ts'
import { type BackendDeps, backend } from '../../../daemon/api/docker/backend.ts'
import { DockerApiCall } from '../../../daemon/api/docker/call.ts'
import { dockerRoutes } from '../../../daemon/api/docker/routes.ts'
import { MAX_VERSION } from '../../../daemon/api/docker/wire/versions.ts'
import type { HttpResponse } from '../../../daemon/api/http/response.ts'
import { Router, splitTarget } from '../../../daemon/api/http/router.ts'
import type { UserCalls } from '../../../daemon/api/https/site.ts'
import type { GrpcMethod } from '../../../proto/grpc.ts'
import { callsOf } from '../../../proto/handlers.ts'
import type { WatchMessage } from '../../../proto/index.ts'
import { silentLog } from '../../../runtime/log.ts'
import { ResourcePool } from '../../../runtime/resources.ts'
import type { SimulatedCluster } from '../../histories/cluster.ts'
import { manager } from '../../daemon/api/docker/fixture.ts'
import { caller } from '../../manager/api/fixture.ts'
import { engines } from '../lists/content.ts'

/** The token of a user whose role is limited to some stacks, so that responses are filtered. */
export const USER = 'user'

export type Interface = 'CLI' | 'remote CLI' | 'Git' | 'Docker API' | 'console'

export class Clients {
  /** The calls of the control API since the list was last emptied. */
  readonly calls: { readonly method: GrpcMethod; readonly response: unknown }[] = []
  /** The number of changes that watches have delivered. */
  events = 0
  readonly #cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    const { control } = cluster.api
    const watch = cluster.api.watch.bind(cluster.api)
    const recording = callsOf('Control', method => async request => {
      const response: unknown = await Reflect.get(control, method.key)(request)
      this.calls.push({ method, response })
      return response
    })
    Object.assign(cluster.api, {
      control: recording,
      watch: (...args: Parameters<typeof watch>) => this.#counted(watch(...args)),
    })
  }

  /**
   * Returns a function that runs a command, or sends a request such as `GET /services`.
   * It throws if that fails.
   */
  prepare(via: Interface, line: string, body?: object): () => Promise<unknown> {
    const cluster = this.#cluster
    cluster.credentialId = via === 'CLI' || via === 'Docker API' ? '' : USER
    const files = new CheckoutFiles(cluster.project, [])
    cluster.attempt = via === 'Git' ? { variables: {}, files, builds: new Map() } : undefined
    if (via === 'Docker API' || via === 'console') {
      const handle = via === 'console' ? this.#console() : this.#docker()
      return () => cluster.during(handle(requestOf(line, body)).then(bodyOf))
    }
    return async () => {
      const { exit, output } = await cluster.skein(...line.split(' '))
      // `status` has its own exit code for warnings.
      if (exit !== 0 && line !== 'status')
        throw new Error(`skein ${line} exited with ${exit}: ${output.slice(-1_000)}`)
    }
  }

  async *#counted(messages: AsyncIterable<WatchMessage>): AsyncGenerator<WatchMessage> {
    for await (const message of messages) {
      this.events += message.events.length
      yield message
    }
  }

  #docker(): (call: DockerApiCall) => Promise<HttpResponse> {
    const { api, store, clock, random } = this.#cluster
    const engineOf = engines(store)
    const deps: Partial<BackendDeps> = {
      clock,
      random,
      version: '1.0.0',
      nodeId: () => 'n1',
      control: () => api.control as never,
      local: { info: async () => ({ ...manager, nodeId: 'n1' }) } as never,
      distribution: async () => ({}),
      engines: {
        async call(nodeId, { path }) {
          const output = Readable.from([Buffer.from(engineOf(nodeId, path))])
          return { status: 200, headers: {}, output }
        },
      },
    }
    const router = new Router(dockerRoutes(backend(deps as BackendDeps)))
    return call => {
      const { route, params } = router.find(call.method, call.path)
      return route.handle(call.with({ params }))
    }
  }

  #console(): (call: DockerApiCall) => Promise<HttpResponse | void> {
    const { api, clock } = this.#cluster
    const calls: Partial<UserCalls> = {
      precheck: () => undefined,
      unary: (_service, method, request) => Reflect.get(api.control, method)(request),
    }
    // The jobs run in this process, so that their CPU time is included.
    const run = (job: string, ...args: unknown[]): unknown =>
      Reflect.get(DOCUMENT_JOBS, job)(...args)
    const routes = routesOf({
      calls: calls as UserCalls,
      clock,
      log: silentLog,
      directory: '',
      documents: { runnerFor: () => run } as unknown as DocumentQueue,
      launches: new ResourcePool(new Registry(), 'console_launches'),
    })
    return call => {
      const { route, params } = Router.of(routes).find(call.method, call.path)
      return route.handle(call.with({ params }), caller, undefined as never)
    }
  }
}

function requestOf(line: string, body: object | undefined): DockerApiCall {
  const [method = '', target] = line.split(' ')
  return new DockerApiCall({
    ...splitTarget(target),
    method,
    version: MAX_VERSION,
    params: [],
    headers: { 'content-type': 'application/json' },
    signal: new AbortController().signal,
    body: Readable.from(body ? [Buffer.from(JSON.stringify(body))] : []),
  })
}

async function bodyOf(response: HttpResponse | void): Promise<unknown> {
  if (!response || response.status >= 300) throw new Error(JSON.stringify(response))
  return 'stream' in response ? text(response.stream) : JSON.stringify(response)
}
