// Tasks and clients for the tests that run HAProxy under HaproxyProxy.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import type { Test } from 'tap'
import { WebSocket, WebSocketServer } from 'ws'
import type { EndpointEntry } from '../../../../proto/index.ts'
import { endpointEntry } from '../states.ts'
import { type DrivenProxy, PORTS } from './driven-proxy.ts'

export interface TestTask {
  readonly endpoint: EndpointEntry
  /** Waits for the requests in flight, and then closes all connections. */
  exit(): Promise<void>
}

/**
 * Responds with its name and echoes WebSocket messages. `/500` and `/reset` fail, and only `/`
 * keeps the connection open.
 */
export async function startTask(t: Test, ownerId: string, name: string): Promise<TestTask> {
  const server = http.createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    const { url } = request
    if (url !== '/') response.setHeader('connection', 'close')
    if (url === '/reset') request.socket.destroy()
    else request.resume().on('end', () => response.writeHead(url === '/500' ? 500 : 200).end(name))
  })
  const sockets = new WebSocketServer({ server })
  sockets.on('connection', socket => socket.on('message', data => socket.send(data)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const exit = async (): Promise<void> => {
    for (const socket of sockets.clients) socket.terminate()
    await new Promise(resolve => server.close(resolve))
  }
  t.teardown(exit)
  const { port } = server.address() as AddressInfo
  return { endpoint: endpointEntry(ownerId, port, { taskId: name }), exit }
}

export interface RequestParts {
  /** Replaces POST, to reach the backend for safe methods. */
  readonly method?: string
  readonly path?: string
  readonly port?: number
  /** An https.Agent selects HTTPS. By default, a new plain connection is used. */
  readonly agent?: http.Agent
}

/** Sends a POST request, which nothing repeats. Returns `200 BODY`, a status or an error code. */
export function post(proxy: DrivenProxy, host: string, parts: RequestParts = {}): Promise<string> {
  const isSecure = parts.agent instanceof https.Agent
  const { path = '/', port = isSecure ? PORTS.httpsPort : PORTS.httpPort, agent = false } = parts
  const { method = 'POST' } = parts
  const options = { host: proxy.address, port, path, agent, method, headers: { host } }
  return new Promise(resolve => {
    const fail = (error: NodeJS.ErrnoException): void => resolve(error.code ?? error.message)
    const request = (isSecure ? https : http).request({ ...options, timeout: 30_000 }, response => {
      const status = response.statusCode
      text(response).then(body => resolve(status === 200 ? `200 ${body}` : `${status}`), fail)
    })
    request.on('timeout', () => request.destroy(new Error('timeout')))
    request.on('error', fail).end(method === 'POST' ? 'body' : undefined)
  })
}

export function secureAgent(t: Test, keepAlive: boolean): https.Agent {
  const agent = new https.Agent({ keepAlive, rejectUnauthorized: false })
  t.teardown(() => agent.destroy())
  return agent
}

/** Returns the fingerprint of the certificate for a host, or '' if the handshake fails. */
export async function servedFingerprint(proxy: DrivenProxy, servername: string): Promise<string> {
  const port = PORTS.httpsPort
  const socket = connect({ host: proxy.address, port, servername, rejectUnauthorized: false })
  try {
    await once(socket, 'secureConnect')
    return createHash('sha256').update(socket.getPeerCertificate().raw).digest('hex')
  } catch {
    return ''
  } finally {
    socket.destroy()
  }
}

/** Opens a WebSocket, and returns a function that tests whether it still works. */
export async function openWebSocket(
  t: Test,
  proxy: DrivenProxy,
  host: string,
): Promise<() => Promise<boolean>> {
  const socket = new WebSocket(`ws://${proxy.address}:${PORTS.httpPort}`, { headers: { host } })
  t.teardown(() => socket.terminate())
  await once(socket, 'open')
  const closed = new Promise<boolean>(resolve => socket.on('close', () => resolve(false)))
  return () => {
    socket.send('ping', () => undefined)
    return Promise.race([closed, once(socket, 'message').then(() => true)])
  }
}

/** Sends POST and GET requests continuously, both on new and on reused connections. */
export class Load {
  readonly failures: string[] = []
  readonly #clients: readonly Promise<void>[]
  #sent: number[] = []
  #isStopped = false

  constructor(t: Test, proxy: DrivenProxy, host: string) {
    const clients = [
      { method: 'POST', keepAlive: true },
      { method: 'POST', keepAlive: true },
      { method: 'POST', keepAlive: false },
      { method: 'GET', keepAlive: true },
    ]
    this.#clients = clients.map(async ({ method, keepAlive }, client) => {
      const agent = secureAgent(t, keepAlive)
      for (this.#sent[client] = 0; !this.#isStopped; this.#sent[client]++) {
        const result = await post(proxy, host, { agent, method })
        if (!result.startsWith('200 ')) this.failures.push(result)
      }
    })
    t.teardown(() => this.stop())
  }

  /** Returns a condition that holds once every request that is now in flight has been answered. */
  drained(): () => boolean {
    const before = [...this.#sent]
    return () => this.#sent.every((sent, client) => sent > (before[client] ?? 0))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#clients)
  }
}
