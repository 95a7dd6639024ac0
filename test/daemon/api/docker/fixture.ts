// Serves the Docker API on a real socket, backed by a control API with an in-memory store, so that
// requests and their effect on the cluster are tested together. The test creates the tasks.
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { type Distribution, backend } from '../../../../daemon/api/docker/backend.ts'
import type { CallScope } from '../../../../daemon/api/docker/call.ts'
import { dockerRoutes } from '../../../../daemon/api/docker/routes.ts'
import { Router } from '../../../../daemon/api/http/router.ts'
import { dockerServer } from '../../../../daemon/api/docker/server.ts'
import type { ControlDeps } from '../../../../manager/api/deps.ts'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import { make } from '../../../../proto/codec.ts'
import { type LocalInfoResponse, NodeRole, v1 } from '../../../../proto/index.ts'
import type { HandlersOf } from '../../../../proto/service.ts'
import { type Clock, systemClock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import type { HostFiles } from '../../../../runtime/host-files.ts'
import { MemoryLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { bench, type Bench } from '../../../manager/api/fixture.ts'
import { clientDirectory } from '../../../lab/engine-build.ts'

export interface Reply {
  readonly status: number
  readonly headers: NodeJS.Dict<string | string[]>
  readonly text: string
  /** The parsed response body, if it is JSON. */
  readonly json: unknown
}

export interface DockerApi extends Bench {
  readonly routes: ReturnType<typeof dockerRoutes>
  readonly path: string
  readonly log: MemoryLog
  readonly registry: Registry
  /** The node's description, which a test may change. */
  readonly self: { info: LocalInfoResponse }
  readonly local: Partial<HandlersOf<'Local'>>
  readonly ask: (method: string, url: string, body?: unknown) => Promise<Reply>
  /** Runs the real docker CLI. */
  readonly docker: (...args: string[]) => Promise<Run>
}

export interface Run {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export const manager = make(v1.LocalInfoResponse, {
  version: '9.9.9',
  state: 'active',
  nodeId: 'm1',
  clusterId: 'c1',
  role: NodeRole.MANAGER,
  address: '10.0.0.1',
  description: {
    hostname: 'host-m1',
    platform: { architecture: 'x86_64', os: 'linux' },
    engine: { version: '28.0.0', kernel: '6.1', operatingSystem: 'Debian' },
  },
})

const NO_ENGINES: EngineCalls = {
  call: async nodeId => {
    throw new StatusError('Unavailable', `node ${nodeId} is not connected`)
  },
}
const NO_FILES: HostFiles = {
  kind: async () => '',
  read: async () => undefined,
  overwrite: async () => undefined,
}

export async function dockerApi(
  t: Test,
  options: {
    readonly logs?: HandlersOf<'Logs'>
    readonly local?: Partial<HandlersOf<'Local'>>
    readonly distribution?: Distribution
    /** The nodes' engines. By default, all of them are unreachable. */
    readonly engines?: EngineCalls
    readonly hostFiles?: Partial<HostFiles>
    readonly isServed?: ControlDeps['isServed']
    readonly addresses?: ControlDeps['addresses']
    /** The caller's limits, which the HTTPS API derives from its permissions. */
    readonly scope?: CallScope
    /** The server's clock. */
    readonly clock?: Clock
  } = {},
): Promise<DockerApi> {
  const made = await bench({
    ...(options.isServed && { isServed: options.isServed }),
    ...(options.addresses && { addresses: options.addresses }),
  })
  const self = { info: manager }
  const log = new MemoryLog()
  const registry = new Registry()
  const local = { info: async () => self.info, ...options.local }
  const noLogs: HandlersOf<'Logs'> = { subscribe: (_request, outlet) => outlet.end() }
  const routes = dockerRoutes(
    backend({
      control: () => made.control,
      logs: () => options.logs ?? noLogs,
      local: local as HandlersOf<'Local'>,
      distribution: options.distribution ?? (async () => ({})),
      engines: options.engines ?? NO_ENGINES,
      hostFiles: { ...NO_FILES, ...options.hostFiles },
      nodeId: () => 'm1',
      clock: systemClock,
      random: seededRandom(3),
      version: '9.9.9',
    }),
  )
  const { scope = {} } = options
  const scoped: typeof routes = routes.map(route => ({
    ...route,
    handle: call => route.handle(call.with({ scope })),
  }))
  const server = dockerServer(new Router(options.scope ? scoped : routes), {
    clock: options.clock ?? systemClock,
    log,
    registry,
    version: '9.9.9',
  })
  const directory = mkdtempSync(join(tmpdir(), 'skein-docker-'))
  const path = join(directory, 's')
  await new Promise<void>(resolve => server.listen(path, resolve))
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
    rmSync(directory, { recursive: true })
  })
  return {
    ...made,
    routes,
    path,
    log,
    registry,
    self,
    local,
    ask: (method, url, body) => requestAt(path, method, url, body),
    docker: (...args) => dockerAt(path, args),
  }
}

/** Sends a request to a socket. */
export function requestAt(
  socketPath: string,
  method: string,
  url: string,
  body?: unknown,
  more: Readonly<Record<string, string>> = {},
): Promise<Reply> {
  const text =
    body === undefined ? undefined : typeof body === 'string' ? body : JSON.stringify(body)
  return new Promise((resolve, reject) => {
    const headers =
      text === undefined
        ? more
        : {
            'content-type': 'application/json',
            'content-length': Buffer.byteLength(text),
            ...more,
          }
    const sent = request({ socketPath, method, path: url, headers }, response => {
      const chunks: Buffer[] = []
      response.on('data', (chunk: Buffer) => chunks.push(chunk))
      response.on('error', reject)
      response.on('end', () => {
        const answer = Buffer.concat(chunks).toString('utf8')
        const isJson = response.headers['content-type'] === 'application/json'
        resolve({
          status: response.statusCode ?? 0,
          headers: response.headers,
          text: answer,
          json: isJson && answer !== '' ? parsed(answer) : undefined,
        })
      })
    })
    sent.on('error', reject)
    sent.end(text)
  })
}

/** Parses a JSON body. Streams contain a sequence of objects, which the test must parse itself. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text) as unknown
  } catch {
    return undefined
  }
}

const RUN_LIMIT_MS = 30_000

/** Runs the real docker CLI against a socket path or a URL. */
export async function dockerAt(path: string, args: readonly string[]): Promise<Run> {
  const PATH = await clientDirectory(console.error)
  return new Promise(resolve => {
    execFile(
      'docker',
      ['-H', path.includes('://') ? path : `unix://${path}`, ...args],
      // HOME does not exist, so that the user's Docker configuration has no effect.
      { timeout: RUN_LIMIT_MS, env: { PATH, HOME: '/nonexistent' } },
      (error, stdout, stderr) => {
        const code = error === null ? 0 : typeof error.code === 'number' ? error.code : -1
        resolve({ code, stdout, stderr })
      },
    )
  })
}
