// A proxy between a daemon and its real engine. Requests that use API version STAND_IN_VERSION
// never modify the engine: the proxy responds to writes itself, and serves reads by replaying
// recent responses. The daemon forwards the client's API version, so each request can choose
// between the real engine and this stand-in, while all of Skein's own code runs as usual.
import { randomBytes } from 'node:crypto'
import {
  Agent,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  createServer,
  request as httpRequest,
} from 'node:http'
import { type Socket, connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { upgradeBody } from '../../../daemon/api/docker/wire/upgrade.ts'
import { splice } from './splice.ts'

/**
 * This API version is older than that of any engine in the lab, so the daemon never chooses it for
 * any other request.
 */
export const STAND_IN_VERSION = '1.40'

/**
 * If a request has this query string, the mock engine responds with 204 regardless of the method
 * and path.
 */
export const NO_CONTENT = '?no-content=1'

const REPLAY_MS = 20_000

interface Recorded {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer | string
}

const json = (status: number, value: unknown): Recorded => ({
  status,
  headers: { 'content-type': 'application/json' },
  body: `${JSON.stringify(value)}\n`,
})
const empty = (status: number): Recorded => ({ status, headers: {}, body: '' })
const TAR = {
  status: 200,
  headers: { 'content-type': 'application/x-tar' },
  body: Buffer.alloc(4_096),
}

/** Canned responses by request pattern. The first matching pattern is used. */
const RESPONSES: readonly (readonly [RegExp, Recorded])[] = [
  [/^GET .*\/(export|get)$/, TAR],
  [/^GET \/images\/search$/, json(200, [])],
  [/^POST \/auth$/, json(200, { Status: 'Login Succeeded' })],
  [/^POST \/commit$/, json(201, { Id: `sha256:${'0'.repeat(64)}` })],
  [/^POST .*\/exec$/, json(201, { Id: 'EXEC_ID' })],
  [/^POST .*\/wait$/, json(200, { StatusCode: 0 })],
  [/^POST .*\/update$/, json(200, { Warnings: [] })],
  [/^POST .*\/prune$/, json(200, { SpaceReclaimed: 0 })],
  [/^POST .*\/tag$/, empty(201)],
  [/^POST \/(build|images\/.*)$/, json(200, { status: 'done' })],
  [/^POST .*\/(resize|connect|disconnect|cancel)$/, empty(200)],
  [/^PUT /, empty(200)],
  [/^DELETE \/images\//, json(200, [{ Untagged: 'stand-in' }])],
  [/^(POST|DELETE) /, empty(204)],
]

/** Creates the proxy server, but does not start listening. */
export function standInEngine(engineSocket: string): Server {
  const agent = new Agent({ keepAlive: true })
  const recent = new Map<string, Promise<Recorded>>()
  // Like a real engine, the mock engine accepts only exec sessions that it created. It recognizes
  // them by this ID prefix.
  const execPrefix = randomBytes(8).toString('hex')
  let execs = 0
  let execContainer = ''

  const replay = ({ method, url }: IncomingMessage): Promise<Recorded> => {
    const key = `${method} ${url}`
    const known = recent.get(key)
    if (known) return known
    const recorded = new Promise<IncomingMessage>((resolve, reject) => {
      httpRequest({ socketPath: engineSocket, agent, method, path: url }, resolve)
        .on('error', reject)
        .end()
    }).then(async real => ({
      status: real.statusCode ?? 500,
      headers: real.headers,
      body: await buffer(real),
    }))
    recent.set(key, recorded)
    setTimeout(() => recent.delete(key), REPLAY_MS).unref()
    return recorded
  }

  const standIn = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    await buffer(request)
    if (request.url?.endsWith(NO_CONTENT)) return void response.writeHead(204).end()
    const line = `${request.method} ${pathOf(request)}`
    execContainer = /^POST \/containers\/(\w+)\/exec$/.exec(line)?.[1] ?? execContainer
    if (line.startsWith('GET /exec/'))
      return void response
        .writeHead(line.includes(execPrefix) ? 200 : 404)
        .end(JSON.stringify({ ContainerID: execContainer }))
    const [, fixed] = RESPONSES.find(([pattern]) => pattern.test(line)) ?? []
    const { status, headers, body } = fixed ?? (await replay(request))
    const newId = (): string => execPrefix + (execs += 1).toString(16).padStart(48, '0')
    response.writeHead(status, headers)
    response.end(typeof body === 'string' ? body.replace('EXEC_ID', newId) : body)
  }

  const server = createServer({ requestTimeout: 0, keepAliveTimeout: 0 }, (request, response) => {
    // Handle registry queries here, because the daemon sends them without an API version and the
    // soak test has no registry.
    if (pathOf(request).startsWith('/distribution/')) {
      const { status, headers, body } = json(200, { Descriptor: {}, Platforms: [] })
      response.writeHead(status, headers).end(body)
    } else if (isForStandIn(request)) standIn(request, response).catch(() => response.destroy())
    else forward(request, response, engineSocket, agent)
  })
  server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    socket.on('error', () => socket.destroy())
    if (isForStandIn(request)) return hijack(request, socket)
    if (head.length > 0) socket.unshift(head)
    forwardUpgrade(request, socket, engineSocket).catch(() => socket.destroy())
  })
  return server
}

const isForStandIn = ({ url = '' }: IncomingMessage): boolean =>
  url.startsWith(`/v${STAND_IN_VERSION}/`)

const pathOf = ({ url = '' }: IncomingMessage): string =>
  url.replace(/^\/v[\d.]+/, '').replace(/\?.*/, '')

/** Simulates a container stream or build session that prints one line and closes. */
function hijack({ headers }: IncomingMessage, socket: Socket): void {
  socket.resume()
  socket.end(
    `HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: ${headers.upgrade}\r\n\r\nstand-in\n`,
  )
}

async function forwardUpgrade(
  request: IncomingMessage,
  socket: Socket,
  path: string,
): Promise<void> {
  const body = await buffer(upgradeBody(request))
  if (socket.destroyed) return
  const engine = connect({ path, allowHalfOpen: true })
  const headers = Object.entries(request.headers).map(
    ([name, value]) => `${name}: ${String(value)}\r\n`,
  )
  engine.write(`${request.method} ${request.url} HTTP/1.1\r\n${headers.join('')}\r\n`)
  engine.write(body)
  splice(socket, engine)
}

function forward(
  request: IncomingMessage,
  response: ServerResponse,
  socketPath: string,
  agent: Agent,
): void {
  const { method, url: path, headers } = request
  const sent = httpRequest({ socketPath, agent, method, path, headers }, real => {
    response.writeHead(real.statusCode ?? 500, real.headers)
    // Callers wait for the response headers of a stream, such as /events, before any data arrives.
    if (real.headers['content-length'] === undefined) response.flushHeaders()
    real.on('error', () => response.destroy()).pipe(response)
  })
  sent.on('error', () => response.destroy())
  response.on('close', () => {
    if (!response.writableFinished) sent.destroy()
  })
  request.pipe(sent)
}
