// Starts real HAProxy on loopback from the files of a plan, with applications and clients for it.
import type { Test } from 'tap'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { type AddressInfo, connect, type Server, type Socket } from 'node:net'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { filesOf } from '../../../../../agent/proxy/haproxy/plan/files.ts'
import { pairOf } from '../../../../../agent/proxy/haproxy/plan/pairs.ts'
import { planProxy } from '../../../../../agent/proxy/haproxy/plan/plan.ts'
import {
  CONFIG_FILE,
  type HaproxyHost,
  type HaproxyPlan,
  MASTER_SOCKET,
  PASSWORD_SOCKET,
  RUNTIME_SOCKET,
} from '../../../../../agent/proxy/haproxy/types.ts'
import { checkerCommand } from '../../../../../daemon/proxy/password-checker.ts'
import { freePort } from '../../../../daemon/node-fixture.ts'
import {
  HAPROXY_VERSIONS,
  haproxyBinary,
  haproxyRelease,
  type HaproxyVersion,
} from '../../../../lab/haproxy.ts'
import { until } from '../../../../support/cluster.ts'
import { proxyState, type ProxyStateParts } from '../../states.ts'

export interface ProbeOptions {
  readonly method?: string
  readonly headers?: http.OutgoingHttpHeaders
  readonly body?: string
  /** The loopback address from which to connect. */
  readonly from?: string
  readonly agent?: http.Agent
}

export interface ProbeResponse {
  readonly status: number
  readonly headers: http.IncomingHttpHeaders
  readonly body: string
}

/** What an application from `echoApp` received. */
export interface EchoedRequest {
  readonly app: string
  readonly url: string
  readonly headers: http.IncomingHttpHeaders
  readonly bytes: number
  readonly peerPort: number
}

export interface PlannedProxy {
  readonly httpPort: number
  readonly httpsPort: number
  readonly plan: HaproxyPlan
  readonly dir: string
  /** Sends the host and path of the URL exactly as they are written. */
  get(url: string, options?: ProbeOptions): Promise<ProbeResponse>
  echo(url: string, options?: ProbeOptions): Promise<EchoedRequest>
  /** Returns the name of the application that responded, or else the status. */
  reach(url: string, options?: ProbeOptions): Promise<string | number>
  command(line: string): Promise<string>
  /** Sends a command for a backend, and then for its twin. */
  commandPair(backend: string, line: (name: string) => string): Promise<string>
  /** Writes the files of another state and waits for a new worker. */
  reload(parts: ProxyStateParts): Promise<void>
  output(): string
}

/** Runs the test against all versions concurrently. */
export function testEachVersion(
  t: Test,
  name: string,
  run: (t: Test, version: HaproxyVersion) => Promise<void>,
): void {
  t.jobs = HAPROXY_VERSIONS.length
  for (const version of HAPROXY_VERSIONS)
    void t.test(`${name} (HAProxy ${version})`, { timeout: 180_000 }, t => run(t, version))
}

export async function listen(t: Test, server: Server): Promise<number> {
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => sockets.add(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return (server.address() as AddressInfo).port
}

export function echoApp(t: Test, app: string): Promise<number> {
  const server = http.createServer({ maxHeaderSize: 65_536 }, (request, response) => {
    let bytes = 0
    request.on('data', (chunk: Buffer) => (bytes += chunk.length))
    request.on('end', () => {
      const { url, headers, socket } = request
      response.setHeader('server', 'echo').setHeader('x-app', app)
      response.end(JSON.stringify({ app, url, headers, bytes, peerPort: socket.remotePort }))
    })
  })
  return listen(t, server)
}

export async function startProxy(
  t: Test,
  version: HaproxyVersion,
  parts: ProxyStateParts,
): Promise<PlannedProxy> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-plan-'))
  const ports = { httpPort: await freePort(), httpsPort: await freePort() }
  const binary = await haproxyBinary(version, line => t.comment(line))
  const host: HaproxyHost = {
    dir,
    version: await haproxyRelease(binary),
    user: userInfo(),
    bindAddress: '127.0.0.1',
    hasIpv6: false,
  }
  const write = (next: ProxyStateParts, previous?: HaproxyPlan): HaproxyPlan => {
    const plan = planProxy(
      proxyState({ ...next, frame: { ...next.frame, ...ports } }),
      host,
      previous,
    )
    for (const [file, content] of filesOf(plan)) writeFileSync(join(dir, file), content)
    return plan
  }
  let plan = write(parts)
  if (parts.routes?.some(({ route }) => route?.basicAuth)) await runChecker(t, dir)
  const output = runHaproxy(t, binary, dir)
  const command = (line: string): Promise<string> => send(join(dir, RUNTIME_SOCKET), line)
  const workerAfter = (former?: string): Promise<string> =>
    until(
      async () => {
        const pid = /^Pid: (\d+)/m.exec(await command('show info'))?.[1]
        return pid !== former && pid
      },
      5000,
      output,
    )
  let worker = await workerAfter()
  const get: PlannedProxy['get'] = (url, options) => probe(ports, url, options)
  return {
    ...ports,
    dir,
    get plan() {
      return plan
    },
    get,
    echo: async (url, options) => JSON.parse((await get(url, options)).body) as EchoedRequest,
    reach: async (url, options) => {
      const { status, headers } = await get(url, options)
      return headers['x-app']?.toString() ?? status
    },
    command,
    commandPair: (backend, line) => command(pairOf(backend).map(line).join('; ')),
    reload: async next => {
      plan = write(next, plan)
      await send(join(dir, MASTER_SOCKET), 'reload').catch(() => '')
      worker = await workerAfter(worker)
    },
    output,
  }
}

/** Returns a function that returns HAProxy's output so far. */
function runHaproxy(t: Test, binary: string, dir: string): () => string {
  const args = ['-W', '-db', '-S', join(dir, MASTER_SOCKET), '-f', join(dir, CONFIG_FILE)]
  const child = spawn(binary, args, { stdio: ['ignore', 'ignore', 'pipe'] })
  const closed = once(child, 'close')
  let output = ''
  child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()))
  t.teardown(async () => {
    child.kill()
    await closed
    rmSync(dir, { recursive: true })
  })
  return () => output
}

async function runChecker(t: Test, dir: string): Promise<void> {
  const [program = '', ...args] = checkerCommand(dir)
  const child = spawn(program, args, { stdio: 'ignore', env: { PATH: process.env['PATH'] } })
  t.teardown(() => void child.kill())
  await until(
    async () => existsSync(join(dir, PASSWORD_SOCKET)),
    30_000,
    () => 'no password checker',
  )
}

function send(path: string, line: string): Promise<string> {
  return text(connect(path).end(`${line}\n`))
}

async function probe(
  ports: Pick<PlannedProxy, 'httpPort' | 'httpsPort'>,
  url: string,
  { method = 'GET', headers, body, from, agent }: ProbeOptions = {},
): Promise<ProbeResponse> {
  const [, scheme, host = '', path] = /^(https?):\/\/([^/]*)(.*)$/s.exec(url) ?? []
  const request = (scheme === 'https' ? https : http).request({
    host: '127.0.0.1',
    port: scheme === 'https' ? ports.httpsPort : ports.httpPort,
    servername: host.replace(/\.?(:\d+)?$/, ''),
    rejectUnauthorized: false,
    path: path || '/',
    method,
    headers: { host, ...headers },
    agent: agent ?? false,
    localAddress: from,
  })
  const [response] = (await once(request.end(body), 'response')) as [http.IncomingMessage]
  return { status: response.statusCode ?? 0, headers: response.headers, body: await text(response) }
}
