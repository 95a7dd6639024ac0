// A test manager with the real control loops, authorization and HTTP endpoint. It runs in memory on
// a virtual clock, so the seed determines the whole run. Agents and engines are fakes.
import { createServer, request as send } from 'node:http'
import { duplexPair as socketPair, Readable } from 'node:stream'
import { text as readAll } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { resolveConfig } from '../../../../../daemon/config.ts'
import { consoleSite } from '../../../../../daemon/api/console/site.ts'
import type { EngineCalls } from '../../../../../daemon/engine/calls.ts'
import { createHttpsApi } from '../../../../../daemon/api/https/api.ts'
import type { UserCalls } from '../../../../../daemon/api/https/site.ts'
import { ruleOf } from '../../../../../daemon/api/rpc/authorize.ts'
import { withAuthorization } from '../../../../../manager/access/authorizer.ts'
import { accessHandlers } from '../../../../../manager/access/handlers.ts'
import { controlHandlers } from '../../../../../manager/api/control.ts'
import type { OpenStream } from '../../../../../manager/nodes/dispatcher/streams.ts'
import { logsHandlers } from '../../../../../manager/nodes/logbroker/logs.ts'
import { type InitOf, make } from '../../../../../proto/codec.ts'
import {
  type StreamFrame,
  type StreamRequest,
  type Task,
  TaskState,
  v1,
} from '../../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../../proto/log-format.ts'
import { parseUserToken } from '../../../../../proto/user-token.ts'
import type { Caller, HandlersOf, ResponseStream } from '../../../../../proto/service.ts'
import { duplexPair } from '../../../../../runtime/duplex.ts'
import { toStatusError } from '../../../../../runtime/errors.ts'
import { silentLog } from '../../../../../runtime/log.ts'
import { FakeAgent } from '../../../../manager/fake-agent.ts'
import { settle, World } from '../../../../manager/world.ts'
import { ROOT } from '../fixture.ts'
import { documents } from '../../../../support/documents.ts'
import { containerId, logLine, StandInEngine } from './engine.ts'
import { bytes, HIDDEN_MARK, setUp } from './scene.ts'
import type { Method, Untyped } from './shapes.ts'

/** Virtual time after which the client closes a request or stream. */
const REQUEST_TIMEOUT_MS = 1_500

export interface HttpRequest {
  /** The method and path, for example `GET /info`. */
  readonly line: string
  readonly body?: string | undefined
  readonly type?: string | undefined
}

export interface Result {
  readonly isAccepted: boolean
  /** Everything that the client received, with bytes decoded as text. */
  readonly text: string
  readonly value?: unknown
}

/** A fake agent that reports its version, container IDs and networks, as a real agent does. */
class Agent extends FakeAgent {
  #sequence = 0
  override send(init: InitOf<typeof v1.AgentMessage>): void {
    const { hello, report } = init as { hello?: Untyped; report?: { tasks: readonly Untyped[] } }
    if (hello) hello.description.logFormat = LOG_FORMAT
    if (!report) return super.send(init)
    const tasks = report.tasks.map(({ taskId, status }) => {
      const task = this.tasks.get(taskId)
      const networkIds = task?.networks.map(({ networkId }) => networkId)
      const container = task && { containerId: containerId(task), state: 'running', networkIds }
      return { taskId, status: { ...status, container } }
    })
    super.send({ report: { sequence: ++this.#sequence, tasks } })
  }
}

export class TestCluster extends World {
  readonly engine = new StandInEngine(this.store)
  /** The volume operation steps that were sent to nodes. */
  readonly orders: StreamRequest[] = []
  readonly #server = createServer()
  #calls!: UserCalls
  #close = (): void => undefined
  #token = ''

  static async create(): Promise<TestCluster> {
    const cluster = new TestCluster()
    await cluster.start(['n1', 'n2'])
    await cluster.#serve()
    return cluster
  }

  override connect(id: string): FakeAgent {
    const agent = new Agent(this, id)
    agent.onStream = request => queueMicrotask(() => this.#respond(id, request))
    this.agents.set(id, agent)
    agent.connect()
    return agent
  }

  override async stop(): Promise<void> {
    this.#close()
    // A pass that is waiting for a timer needs the virtual clock to finish, and one that is
    // generating a key needs real time.
    const stopped = super.stop().then(() => true)
    for (let attempt = 0; attempt < 1_000; attempt++) {
      if (await this.#wait(stopped)) return
      await sleep(10)
    }
    throw new Error('the control loops did not stop')
  }

  /**
   * Calls a method as the role under test. A streaming call stays open and passes its messages to
   * `onMessage`.
   */
  async call(
    method: Omit<Method, 'request'>,
    request: unknown,
    onMessage?: (text: string) => void,
  ) {
    const { service, name, isStream } = method
    const { id: credentialId = '' } = parseUserToken(this.#token) ?? {}
    const person = { credentialId, name: 'dev', via: 'console' } as const
    const caller: Caller = { nodeId: 'n1', role: 'person', address: '127.0.0.1:1', person }
    const rejected = (error: unknown): Result => {
      const { code, message } = toStatusError(error)
      return { isAccepted: false, text: `${code}: ${message}` }
    }
    if (!isStream) {
      const response = this.#calls.unary(service, name, request, caller)
      const result = response.then(value => ({ isAccepted: true, text: textOf(value), value }))
      return (await this.#wait<Result>(result.catch(rejected))) ?? rejected(new Error('timeout'))
    }
    let result: Result = { isAccepted: true, text: '' }
    const outlet: ResponseStream<unknown> = {
      backlog: 0,
      send: message => onMessage?.(textOf(message)),
      end: error => void (error && (result = rejected(error))),
      onEnd: () => undefined,
    }
    this.#calls.stream(service, name, request, outlet, caller)
    await settle()
    return result
  }

  /** Sends an HTTP request as the role under test. */
  async http({ line, body = '', type = 'application/json' }: HttpRequest): Promise<Result> {
    const [method, path] = line.split(' ')
    const [ours, theirs] = socketPair()
    this.#server.emit('connection', Object.assign(theirs, { remoteAddress: '127.0.0.1' }))
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': type,
      'content-length': Buffer.byteLength(body),
    }
    let [status, text] = [0, '']
    const ended = new Promise(resolve => {
      const request = send({ createConnection: () => ours, method, path, headers }, response => {
        status = response.statusCode ?? 0
        text = `${status} ${JSON.stringify(response.headers)} `
        response.on('data', chunk => (text += String(chunk)))
        response.on('end', resolve).on('error', resolve)
      })
      request.on('error', resolve).end(body)
    })
    await this.#wait(ended)
    for (const socket of [ours, theirs]) socket.destroy()
    return { isAccepted: status >= 200 && status < 300, text }
  }

  /** Advances time until the promise settles. Returns undefined after REQUEST_TIMEOUT_MS. */
  async #wait<T>(promise: Promise<T>): Promise<T | undefined> {
    let isSettled = false
    const settled = promise.finally(() => (isSettled = true))
    settled.catch(() => undefined)
    const untilMs = this.clock.awakeMs + REQUEST_TIMEOUT_MS
    for (;;) {
      await Promise.race([settled, settle()])
      if (isSettled) return settled
      if (!this.clock.step(untilMs)) return undefined
    }
  }

  #respond(nodeId: string, request: StreamRequest): void {
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const frame = (init: InitOf<typeof v1.StreamFrame>): StreamFrame => make(v1.StreamFrame, init)
    ours.onMessage(() => undefined)
    this.dispatcher.attachStream({ nodeId }, frame({ streamId: request.id }), theirs)
    if (request.kind === 'engine') {
      const [status, text] = this.engine.respond(nodeId, request.engine.method, request.engine.path)
      ours.send(frame({ httpStatus: status }))
      ours.send(frame({ data: bytes(text) }))
    } else if (request.kind === 'logs')
      for (const taskId of request.logs.taskIds) {
        const task = this.store.view(tx => tx.get('task', taskId)) as Task
        ours.send(frame({ log: { taskId, data: bytes(`${logLine(task)}\n`) } }))
      }
    else if (request.kind === 'volume') this.orders.push(request)
    ours.send(frame({ end: true }))
    ours.end()
  }

  async #serve(): Promise<void> {
    const { store, clock, random, registry } = this
    const openStream: OpenStream = (nodeId, request) => this.dispatcher.openStream(nodeId, request)
    const nodeId = (): string => 'n1'
    const deps = { store, clock, random, registry, log: silentLog, nodeId, openStream }
    const gate = { store, clock, ruleOf }
    const access = { ...accessHandlers(deps), listAudit: async () => ({ entries: [] }) }
    const control = controlHandlers({ ...deps, addresses: () => this.parts.addresses })
    const handlers = {
      Access: withAuthorization('Access', access, gate),
      Control: withAuthorization('Control', control, gate),
      Logs: withAuthorization('Logs', logsHandlers(deps), gate),
    }
    const engines: EngineCalls = {
      call: async (node, { method, path, headers, body }, _signal, stream) => {
        const sent = stream ? await readAll(stream) : Buffer.from(body ?? []).toString()
        const [status, text] = this.engine.respond(
          node,
          method,
          path,
          sent,
          headers['content-type'],
        )
        const output = Readable.from(status === 204 ? [] : [Buffer.from(text)])
        return { status, headers: { 'content-type': 'application/json' }, output }
      },
    }
    const info = make(v1.LocalInfoResponse, { state: 'active', nodeId: 'n1', role: 1 })
    const { dispatcher: people } = createHttpsApi({
      ...deps,
      config: resolveConfig({}, {}, undefined),
      audit: { around: (_call, work) => work() },
      store: () => store,
      hasLeader: () => true,
      catchUp: async () => undefined,
      handlers: service => (handlers as Record<string, object>)[service] ?? {},
      backend: {
        ...deps,
        control: () => handlers.Control,
        logs: () => handlers.Logs,
        local: { info: async () => info } as unknown as HandlersOf<'Local'>,
        distribution: async () => ({}),
        engines,
        hostFiles: {
          kind: async () => 'file',
          read: async () => ({ data: bytes(HIDDEN_MARK), mode: 0o600 }) as never,
          overwrite: async () => undefined,
        },
        version: '9.9.9',
      },
      site: calls => {
        this.#calls = calls
        const site = consoleSite({ documents, ...deps, calls })
        this.#close = () => site.close()
        return site
      },
    })
    this.#server.on('request', (request, response) => people.request(request, response))

    const asAdmin = async (service: 'Access' | 'Control', name: string, init: object) => {
      const type = (v1 as Untyped)[`${name.replace(/^./, first => first.toUpperCase())}Request`]
      const response = (handlers[service] as Untyped)[name](make(type, init as never), ROOT)
      return this.#wait<Untyped>(response)
    }
    await setUp(asAdmin)
    const annotations = { name: 'shop' }
    const rights = ['view', 'logs', 'deploy', 'exec']
    const role = { annotations, rights, stacks: ['shop'], domains: ['shop.test'] }
    await asAdmin('Access', 'createRole', { spec: role })
    const spec = { annotations: { name: 'dev' }, roles: ['shop'] }
    this.#token = (await asAdmin('Access', 'createCredential', { spec })).secret
    await this.until(
      tx => tx.list('task').every(({ status }) => (status?.state ?? 0) >= TaskState.RUNNING),
      20_000,
    )
    this.engine.hasOwnVolumes = true
    this.engine.received.length = 0
  }
}

export function textOf(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key, each: unknown) {
    const raw = this[key]
    return raw instanceof Uint8Array ? Buffer.from(raw).toString() : each
  })
}
