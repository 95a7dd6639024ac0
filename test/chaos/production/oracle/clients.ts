// Clients on the outside host that use every application through every node, all the time. Requests
// to an application that stores data write numbered records.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Host } from '../../../lab/lab.ts'
import { type App, containerPortOf, hostNameOf } from '../plan.ts'
import type { Container, Period, Request } from './episode.ts'

/** Each tick sends one request to every route and port, through the next node in turn. */
const TICK_MS = 250
const PROGRAM = join(import.meta.dirname, 'client-process.mjs')
const CALL_TIMEOUT_MS = 60_000

interface Response extends Period {
  readonly id: number
  readonly body: string
  readonly error: string
}

export interface ClientOptions {
  readonly outside: Host
  readonly nodes: readonly Host[]
  /** Returns the applications that should be running. */
  readonly apps: () => readonly App[]
}

export function entrancesOf({ hasRoute, port }: App): readonly Request['via'][] {
  return (['route', 'port'] as const).filter(via => (via === 'route' ? hasRoute : port > 0))
}

export function readCall({ program }: App): object {
  return program === 'web' ? { path: '/cgi-bin/records' } : { sql: 'select id from records' }
}

export function writeCall({ program }: App, record: number): object {
  return program === 'web'
    ? { method: 'POST', path: `/cgi-bin/records?${record}` }
    : { sql: `insert into records values (${record}) returning 'stored'` }
}

export const recordsIn = (body: string): ReadonlySet<number> =>
  new Set(body.split('\n').map(Number))

/** Sends one request from a container's own network namespace, because a sealed copy has no ports. */
export async function callInside(
  app: App,
  container: Container,
  call: object,
): Promise<Pick<Response, 'body' | 'error'>> {
  const args = ['-n', '-t', String(container.process.pid), process.execPath, PROGRAM]
  const child = spawn('nsenter', args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  try {
    child.send({ id: 1, address: '127.0.0.1', port: containerPortOf(app), ...call })
    const [response] = await once(child, 'message', {
      signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
    })
    return response as Response
  } catch (error) {
    return { body: '', error: String(error) }
  } finally {
    child.kill()
  }
}

export class Clients {
  /** The finished requests, in the order of their completion. */
  readonly requests: Request[] = []
  /** The authority that signs the routes' certificates. It is created with the first route. */
  ca = ''
  readonly #records = new Map<string, Map<number, number>>()
  readonly #options: ClientOptions
  readonly #child: ChildProcess
  readonly #waiting = new Map<number, (response: Response) => void>()
  readonly #open = new Set<Promise<void>>()
  readonly #timer = setInterval(() => this.#tick(), TICK_MS)
  #ticks = 0
  #lastId = 0

  constructor(options: ClientOptions) {
    this.#options = options
    const { outside } = options
    const [file = '', ...args] = outside.command([process.execPath, PROGRAM])
    this.#child = spawn(file, args, {
      env: outside.env(),
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    this.#child.on('message', (response: Response) => {
      this.#waiting.get(response.id)?.(response)
      this.#waiting.delete(response.id)
    })
  }

  /** The application's acknowledged records, with the time of each acknowledgement. */
  recordsOf({ id }: App): Map<number, number> {
    const records = this.#records.get(id) ?? new Map<number, number>()
    this.#records.set(id, records)
    return records
  }

  /** Reads the records through the application. @returns undefined if no node serves it */
  async read(app: App): Promise<ReadonlySet<number> | undefined> {
    const call = readCall(app)
    for (const node of this.#options.nodes) {
      const { body, error } = await this.#send(app, node, app.port > 0 ? 'port' : 'route', call)
      if (error === '') return recordsIn(body)
    }
    return undefined
  }

  /** Waits for the requests that are in flight now. */
  async flush(): Promise<void> {
    await Promise.all(this.#open)
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#child.kill()
  }

  #tick(): void {
    const { nodes, apps } = this.#options
    const node = nodes[++this.#ticks % nodes.length]
    if (!node) return
    for (const app of apps()) {
      for (const via of entrancesOf(app)) {
        const request = this.#use(app, node, via).finally(() => this.#open.delete(request))
        this.#open.add(request)
      }
    }
  }

  async #use(app: App, node: Host, via: Request['via']): Promise<void> {
    const record = ++this.#lastId
    const call = app.storage === 'none' ? { path: '/' } : writeCall(app, record)
    const { fromMs, toMs, body, error } = await this.#send(app, node, via, call)
    this.requests.push({ app: app.id, node: node.name, via, fromMs, toMs, error })
    if (body === 'stored\n') this.recordsOf(app).set(record, toMs)
  }

  #send(app: App, { address }: Host, via: Request['via'], call: object): Promise<Response> {
    const id = ++this.#lastId
    const target = via === 'route' ? { hostName: hostNameOf(app), ca: this.ca } : { port: app.port }
    return new Promise(resolve => {
      this.#waiting.set(id, resolve)
      this.#child.send({ id, address, ...target, ...call })
    })
  }
}
