// Serves a manager's HTTPS API over plain HTTP, backed by in-memory state. The test supplies fake
// engines.
import { createServer, request as send } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { Readable } from 'node:stream'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import type { Audit, AuditCall } from '../../../../daemon/api/audit/audit.ts'
import { resolveConfig } from '../../../../daemon/config.ts'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import { createHttpsApi } from '../../../../daemon/api/https/api.ts'
import type { UserCalls, ConsoleSite } from '../../../../daemon/api/https/site.ts'
import { ruleOf } from '../../../../daemon/api/rpc/authorize.ts'
import { withAuthorization } from '../../../../manager/access/authorizer.ts'
import { accessHandlers } from '../../../../manager/access/handlers.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import type { ServiceName } from '../../../../proto/handlers.ts'
import { parseUserToken } from '../../../../proto/user-token.ts'
import type { Caller, HandlersOf, ResponseStream } from '../../../../proto/service.ts'
import { type Clock, systemClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { bench } from '../../../manager/api/fixture.ts'

export const ROOT: Caller = { nodeId: 'm1', role: 'local', address: 'local' }

export interface Reply {
  readonly status: number
  readonly text: string
  readonly headers: Readonly<Record<string, unknown>>
}

/** Dependencies that the stream tests override. */
interface Parts {
  /** The clock used for authorization checks. */
  readonly clock?: Clock
  readonly hasLeader?: () => boolean
  readonly catchUp?: () => Promise<void>
  readonly engines?: EngineCalls
  readonly logs?: HandlersOf<'Logs'>
  readonly control?: Partial<HandlersOf<'Control'>>
}

/**
 * @param engine handles requests such as `GET /containers/x/json` for every node, and returns
 * undefined for 404
 */
export async function startHttpsApi(
  t: Test,
  engine: (line: string) => unknown = () => undefined,
  site?: (calls: UserCalls) => ConsoleSite,
  flags: Readonly<Record<string, unknown>> = {},
  parts: Parts = {},
) {
  const { store, control } = await bench({ clock: systemClock })
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT })
  })
  const random = seededRandom(9)
  const gate = { store, clock: parts.clock ?? systemClock, ruleOf }
  const plain = {
    ...accessHandlers({ registry: new Registry(), store, clock: systemClock, random }),
    listAudit: async () => ({ entries: [] }),
  }
  const access = withAuthorization('Access', plain, gate)
  const logs = withAuthorization(
    'Logs',
    parts.logs ?? ({ subscribe: (_request, outlet) => outlet.end() } as HandlersOf<'Logs'>),
    gate,
  )
  const handlers = {
    Access: access,
    Control: withAuthorization('Control', { ...control, ...parts.control }, gate),
    Logs: logs,
  }
  const info = make(v1.LocalInfoResponse, { state: 'active', nodeId: 'm1', role: 1 })
  const asked: string[] = []
  const noted: AuditCall[] = []
  const audit: Audit = {
    around: (call, work) => {
      noted.push(call)
      return work()
    },
  }
  const engines: EngineCalls = {
    async call(_nodeId, { method, path }) {
      const line = `${method} ${path.replace(/^\/v[\d.]+/, '')}`
      asked.push(line)
      const json = engine(line)
      const body = JSON.stringify(json ?? { message: `No such thing: ${line}` })
      return {
        status: json === undefined ? 404 : 200,
        headers: { 'content-type': 'application/json' },
        output: Readable.from([Buffer.from(body)]),
      }
    },
  }
  let calls: UserCalls | undefined
  const {
    dispatcher: people,
    command,
    close,
  } = createHttpsApi({
    config: resolveConfig(flags, {}, undefined),
    clock: gate.clock,
    log: silentLog,
    registry: new Registry(),
    nodeId: () => 'm1',
    audit,
    store: () => store,
    hasLeader: parts.hasLeader ?? (() => true),
    catchUp: parts.catchUp ?? (async () => undefined),
    handlers: service => (handlers as unknown as Record<string, object>)[service] ?? {},
    backend: {
      control: () => handlers.Control,
      logs: () => logs,
      local: { info: async () => info } as unknown as HandlersOf<'Local'>,
      distribution: async () => ({}),
      engines: parts.engines ?? engines,
      hostFiles: {
        kind: async () => '',
        read: async () => undefined,
        overwrite: async () => undefined,
      },
      nodeId: () => 'm1',
      clock: systemClock,
      random,
      version: '9.9.9',
    },
    site: given => {
      calls = given
      return site?.(given) ?? { request: () => undefined, upgrade: () => undefined }
    },
  })
  const server = createServer((request, response) => people.request(request, response))
  server.on('upgrade', (request, socket: Socket, head) => people.upgrade(request, socket, head))
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  const { port } = server.address() as AddressInfo

  const ask = (
    line: string,
    given: { token?: string; body?: unknown; headers?: Record<string, string> } = {},
  ): Promise<Reply> =>
    new Promise((resolve, reject) => {
      const [method = '', path = ''] = line.split(' ')
      const { token, body, headers = {} } = given
      const text = body === undefined ? '' : JSON.stringify(body)
      const request = send({
        port,
        method,
        path,
        headers: {
          'content-type': 'application/json',
          'content-length': Buffer.byteLength(text),
          ...(token !== undefined && { authorization: `Bearer ${token}` }),
          ...headers,
        },
      })
      request.on('error', reject)
      request.on('upgrade', (answer, socket) => {
        socket.destroy()
        resolve({ status: 101, text: '', headers: answer.headers })
      })
      request.on('response', answer => {
        let said = ''
        answer.on('data', chunk => (said += String(chunk)))
        answer.on('end', () =>
          resolve({ status: answer.statusCode ?? 0, text: said, headers: answer.headers }),
        )
        answer.on('error', reject)
      })
      request.end(text)
    })

  /** Creates a token with the given roles. */
  const tokenOf = async (name: string, ...roles: string[]): Promise<string> => {
    const spec = make(v1.CredentialSpec, { annotations: { name }, roles })
    const made = await access.createCredential({ spec, csrPem: '' }, ROOT)
    return made.secret ?? ''
  }
  const roleOf = async (name: string, rights: string[], stacks: string[]): Promise<void> => {
    const spec = make(v1.RoleSpec, { annotations: { name }, rights, stacks })
    await access.createRole({ spec }, ROOT)
  }
  const callerOf = (token: string): Caller => {
    const { id: credentialId = '' } = parseUserToken(token) ?? {}
    const person = { credentialId, name: 'x', via: 'console' } as const
    return { nodeId: 'm1', role: 'person', address: '127.0.0.1:1', person }
  }
  /** Makes a console call as the owner of the token. */
  const call = (token: string, service: ServiceName, method: string, request: unknown) =>
    calls!.unary(service, method, request, callerOf(token))
  /** Opens a stream and then closes it. Rejects if access to the stream is denied. */
  const openStream = async (
    token: string,
    service: ServiceName,
    method: string,
    request: unknown,
  ) => {
    const listeners: (() => void)[] = []
    let failure: unknown
    const outlet: ResponseStream<unknown> = {
      backlog: 0,
      send: () => undefined,
      end: error => void (failure ??= error),
      onEnd: listener => void listeners.push(() => listener(undefined)),
    }
    calls!.stream(service, method, request, outlet, callerOf(token))
    for (const listener of listeners) listener()
    if (failure !== undefined) throw failure
  }
  return {
    store,
    control,
    access,
    engines,
    ask,
    asked,
    noted,
    call,
    openStream,
    tokenOf,
    roleOf,
    command,
    close,
    port,
  }
}
