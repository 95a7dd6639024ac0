// Serves a manager's APIs in a separate process, backed by an in-memory store with thousands of
// services.
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ChannelCredentials, ServerCredentials } from '@grpc/grpc-js'
import { Registry } from 'prom-client'
import { backend } from '../../../daemon/api/docker/backend.ts'
import type { DockerRoute } from '../../../daemon/api/docker/router.ts'
import { dockerRoutes } from '../../../daemon/api/docker/routes.ts'
import { Router } from '../../../daemon/api/http/router.ts'
import { dockerServer } from '../../../daemon/api/docker/server.ts'
import { parseTrustedClients } from '../../../daemon/api/monitoring/access.ts'
import { clusterMetrics } from '../../../daemon/api/monitoring/cluster-metrics.ts'
import { discoverTargets } from '../../../daemon/api/monitoring/discovery.ts'
import { HTTP_PATHS, httpServer } from '../../../daemon/api/monitoring/server.ts'
import { processMetrics } from '../../../daemon/process/metrics.ts'
import { LeaderProxy } from '../../../daemon/api/rpc/leader-proxy.ts'
import { addService, createRpcServer } from '../../../daemon/api/rpc/server.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import type { HandlersOf } from '../../../proto/service.ts'
import { systemClock, yieldToEventLoop } from '../../../runtime/clock.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { bench } from '../../manager/api/fixture.ts'
import { serveParent } from '../child.ts'
import { watchBlocks } from './blocks.ts'
import { engines, fill } from './content.ts'

/**
 * Requests from the parent process. `serve` creates the sockets `control`, `docker` and `http` in
 * `dir` and returns the paths of all list requests. A follower forwards calls to the leader's
 * `control` socket. `end` returns a duration in milliseconds.
 */
export type Question =
  | { readonly ask: 'serve'; readonly dir: string; readonly leader?: string }
  | { readonly ask: 'begin' }
  | { readonly ask: 'end' }

/** Streaming requests, which never complete unless the client closes them. */
const STREAMS = new Set(['/events'])

let end: (() => number) | undefined

serveParent<Question>(async question => {
  if (question.ask === 'serve') return serve(question.dir, question.leader)
  if (question.ask === 'end') return end?.()
  // Collect garbage now, so that garbage from earlier requests does not affect this measurement.
  collectGarbage()
  end = watchBlocks()
  return undefined
})

function collectGarbage(): void {
  setFlagsFromString('--expose_gc')
  ;(runInNewContext('gc') as () => void)()
}

export interface Paths {
  readonly docker: readonly string[]
  readonly http: readonly string[]
}

async function serve(dir: string, leader: string | undefined): Promise<Paths> {
  const { store, control: own } = await bench({
    // Handlers divide long work into slices by this clock. The fixture's own clock never advances.
    clock: systemClock,
    // A leader waits for the other managers to confirm its leadership before each read. Without
    // that wait, a request that makes one read per service would count as a single stall.
    current: () => yieldToEventLoop(systemClock),
  })
  await fill(store)
  const control = leader === undefined ? own : following(leader, own)
  const registry = new Registry()
  processMetrics(registry)
  const info = make(v1.LocalInfoResponse, {
    state: 'active',
    nodeId: 'm1',
    role: v1.NodeRole.MANAGER,
  })
  const local = { info: async () => info } as Partial<HandlersOf<'Local'>> as HandlersOf<'Local'>
  const common = { clock: systemClock, log: silentLog, registry, version: '1.0.0' }

  const rpc = createRpcServer()
  const identify = () => ({ nodeId: 'm1', role: 'local', address: 'local' }) as const
  addService(rpc, 'Control', control, { ...common, identify })
  await new Promise<void>((resolve, reject) => {
    rpc.bindAsync(`unix:${join(dir, 'control')}`, ServerCredentials.createInsecure(), error =>
      error ? reject(error) : resolve(),
    )
  })

  const engineOf = engines(store)
  const routes = dockerRoutes(
    backend({
      ...common,
      control: () => control,
      local,
      logs: () => ({ subscribe: (_request, outlet) => outlet.end() }),
      distribution: async () => ({}),
      engines: {
        // Each node's response arrives in a separate event loop iteration.
        call: async (nodeId, { path }) => {
          await yieldToEventLoop(systemClock)
          const output = Readable.from([Buffer.from(engineOf(nodeId, path))])
          return { status: 200, headers: {}, output }
        },
      },
      hostFiles: {
        kind: async () => '',
        read: async () => undefined,
        overwrite: async () => undefined,
      },
      nodeId: () => 'm1',
      random: seededRandom(3),
    }),
  )
  const docker = dockerServer(new Router(routes), common)
  const http = httpServer({
    clock: systemClock,
    trusted: parseTrustedClients('loopback'),
    membership: () => undefined,
    registry: () => registry,
    clusterMetrics: clusterMetrics(() => ({ store, problems: async () => [] }), systemClock),
    targets: () =>
      discoverTargets(
        store.view(tx => tx.list('node')),
        'default',
      ),
    notReady: () => undefined,
  })
  // The benchmark connects through a Unix socket, which has no addresses.
  const loopback = { value: '127.0.0.1' }
  http.prependListener('connection', socket =>
    Object.defineProperties(socket, { remoteAddress: loopback, localAddress: loopback }),
  )
  await new Promise<void>(resolve => docker.listen(join(dir, 'docker'), resolve))
  await new Promise<void>(resolve => http.listen(join(dir, 'http'), resolve))
  const isList = ({ method, path }: DockerRoute): boolean =>
    method === 'GET' && !path.includes('{') && !STREAMS.has(path)
  return { docker: routes.filter(isList).map(({ path }) => path), http: HTTP_PATHS }
}

/** Returns handlers that forward calls to the manager that listens on the given socket. */
function following(leader: string, own: HandlersOf<'Control'>): HandlersOf<'Control'> {
  const proxy = new LeaderProxy({
    registry: new Registry(),
    leadership: {
      isLeader: () => false,
      leaderAddress: () => `unix:${leader}`,
      onChange: () => () => undefined,
    },
    credentials: ChannelCredentials.createInsecure(),
    clock: systemClock,
    log: silentLog,
    timeoutMs: 120_000,
  })
  return proxy.wrap('Control', own)
}
