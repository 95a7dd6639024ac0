// Goal: every method and route allows exactly the users who have its documented permission.
// Method: expected-access.ts lists the permissions independently of the code. Each call is made
// with every built-in role, with all permissions except the required one, and with a minimal set
// that includes it.
import t, { type Test } from 'tap'
import { WebSocket } from 'ws'
import { Registry } from 'prom-client'
import { SOCKETS, consoleSite, routesOf } from '../../../../daemon/api/console/site.ts'
import { backend } from '../../../../daemon/api/docker/backend.ts'
import { requestOf } from '../../../../daemon/api/docker/parse.ts'
import { Router } from '../../../../daemon/api/http/router.ts'
import { dockerRoutes } from '../../../../daemon/api/docker/routes.ts'
import type { UserCalls } from '../../../../daemon/api/https/site.ts'
import { METHODS, ROUTES } from '../../../../daemon/api/rpc/rules.ts'
import { make } from '../../../../proto/codec.ts'
import { serviceDefinition } from '../../../../proto/grpc.ts'
import type { ServiceName } from '../../../../proto/handlers.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { hasCode } from '../../../../runtime/errors.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { aTask } from '../../../manager/api/fixture.ts'
import { documents } from '../../../support/documents.ts'
import {
  CONSOLE_ACCESS,
  METHOD_ACCESS,
  EXPECTED_PERMISSIONS,
  type ExpectedPermission,
  type Requirement,
  ROLES,
  ROUTE_ACCESS,
} from './expected-access.ts'
import { startHttpsApi, ROOT } from './fixture.ts'

const ID = 'c0ffee'.padEnd(64, '0')
const deps = { clock: systemClock, log: silentLog }

interface User {
  readonly role: string
  readonly token: string
  readonly isAllowed: boolean
}

/**
 * Starts a manager with one running container, and provides the users needed to test each access
 * requirement.
 */
async function managerFor(t: Test) {
  const manager = await startHttpsApi(
    t,
    line => (line.startsWith('GET /exec/') ? { ContainerID: ID } : undefined),
    calls => {
      const site = consoleSite({ documents, registry: new Registry(), calls, ...deps })
      t.teardown(() => site.close())
      return site
    },
  )
  await manager.store.update(tx => {
    const container = make(v1.ContainerStatus, { containerId: ID })
    const status = { ...make(v1.TaskStatus, { state: TaskState.RUNNING }), container }
    tx.create('task', aTask('t1', { serviceName: 'web', slot: 1, nodeId: 'm1', status }))
  })
  const roles = new Map(Object.entries(ROLES))
  for (const permission of EXPECTED_PERMISSIONS) {
    // Objects are looked up before they are used, which requires the `view` permission.
    roles.set(`only-${permission}`, [...new Set<ExpectedPermission>(['view', permission])])
    roles.set(
      `no-${permission}`,
      EXPECTED_PERMISSIONS.filter(each => each !== permission),
    )
  }
  const tokens = new Map<string, string>()
  for (const [role, permissions] of roles) {
    if (!(role in ROLES)) await manager.roleOf(role, [...permissions], ['*'])
    tokens.set(role, await manager.tokenOf(role, role))
  }
  /** @param also an additional permission that the call requires */
  const usersFor = (required: Requirement, also?: ExpectedPermission): readonly User[] =>
    [...roles]
      .filter(([role]) => role in ROLES || role.endsWith(`-${required}`))
      .map(([role, permissions]) => ({
        role,
        token: tokens.get(role) ?? '',
        isAllowed:
          required === 'anyone' ||
          [required, also ?? required].every(each => permissions.some(own => own === each)),
      }))
  return { ...manager, usersFor }
}

const requirementOf = (rule: string | readonly string[]): unknown =>
  typeof rule === 'string' ? rule : rule[0]

t.test('the rule tables contain exactly the documented permissions', async t => {
  const methods = Object.entries(METHODS).map(([key, { users: people }]) => [
    key,
    requirementOf(people),
  ])
  t.strictSame(Object.fromEntries(methods), Object.fromEntries(METHOD_ACCESS))
  const routes = Object.entries(ROUTES).map(([key, rule]) => [key, requirementOf(rule)])
  t.strictSame(Object.fromEntries(routes), Object.fromEntries(ROUTE_ACCESS))
})

t.test('manager methods enforce their permissions', async t => {
  const { call, openStream, usersFor } = await managerFor(t)
  for (const [key, required] of METHOD_ACCESS) {
    const [service, method] = key.split('.') as [ServiceName, string]
    // Local.info is served by the node's sockets; users reach it only through GET /info.
    if (key === 'Local.info') continue
    const isStream = serviceDefinition(v1[service], v1)[method]?.responseStream
    const wrong: string[] = []
    for (const { role, token, isAllowed } of usersFor(required)) {
      const error = await (isStream ? openStream : call)(token, service, method, {}).then(
        () => undefined,
        (thrown: unknown) => thrown,
      )
      if (hasCode(error, 'PermissionDenied', 'Unauthenticated') === isAllowed)
        wrong.push(`${role}: ${String(error)}`)
    }
    t.strictSame(wrong, [], key)
  }
})

t.test('Docker API routes enforce their permissions for plain and upgrade requests', async t => {
  const { ask, usersFor, control, store } = await managerFor(t)
  const ensureVolume = async (): Promise<void> => {
    if (store.view(tx => tx.byName('volume', ID).length) > 0) return
    const spec = make(v1.VolumeSpec, { annotations: { name: ID } })
    await control.createVolume(make(v1.CreateVolumeRequest, { spec }), ROOT)
  }
  const check = async (line: string, users: readonly User[]): Promise<void> => {
    const isPost = line.startsWith('POST ')
    const body = isPost ? (line.includes('connect') ? { Container: ID } : {}) : undefined
    const wrong: string[] = []
    for (const { role, token, isAllowed } of users)
      for (const headers of isPost ? [{}, { connection: 'Upgrade', upgrade: 'tcp' }] : [{}]) {
        // Make sure that the volume exists. Otherwise a denied request would be indistinguishable
        // from a normal 404.
        if (line.includes(`/volumes/${ID}`)) await ensureVolume()
        const { status, text } = await ask(line, { token, headers, body })
        // Objects are hidden from users who may not view them.
        const isDenied = status === 403 || (status === 404 && role === 'no-view')
        if (status === 401 || isDenied === isAllowed)
          wrong.push(`${role} ${JSON.stringify(headers)}: ${status} ${text}`)
      }
    t.strictSame(wrong, [], line)
  }
  const unused = new Set(ROUTE_ACCESS.keys())
  const local = { clock: systemClock, local: {}, nodeId: () => '' }
  const routes = dockerRoutes(backend(local as never))
  const router = new Router(routes)
  for (const { method, path } of routes) {
    const key = [`${method} ${path}`, `* ${path}`].find(each => ROUTE_ACCESS.has(each)) ?? ''
    const required = ROUTE_ACCESS.get(key)
    if (required === undefined) {
      t.fail(`add ${method} ${path} to expected-access.ts and daemon/api/rpc/rules.ts`)
      continue
    }
    unused.delete(key)
    // `until` makes the event stream terminate.
    const declared = requestOf({ method, path })?.query ?? {}
    const given = Object.entries({ stdin: '1', stdout: '1', until: '1', container: ID })
    const query = `?${new URLSearchParams(given.filter(([name]) => name in declared)).toString()}`
    const target = path.replace(/\{id\+?\}/, ID).replace('{rest+}', 'x/unknown')
    // `docker commit` reads the container's files, so it also requires the `exec` permission.
    const also = path === '/commit' ? 'exec' : undefined
    // Skip wildcard routes that are shadowed by an earlier route. For example, DELETE /images/{id+}
    // matches every path under its prefix.
    if (key.startsWith('*') && router.find(method, target).route.path !== path) continue
    // The `deploy` permission also allows builds, but only for image names that belong to the
    // user's stacks.
    const isBuild = /^\/(?:build|build\/cancel|session|grpc)$/.test(path)
    const deployers = new Set(['deployer', 'no-images'])
    const users = usersFor(required, also).map(user =>
      isBuild && deployers.has(user.role) ? { ...user, isAllowed: true } : user,
    )
    await check(`${method} ${target}${query}`, users)
  }
  t.strictSame([...unused], [], 'every entry is a route')
  await check(`POST /containers/${ID}/attach?stdout=1`, usersFor('logs'))
  await check(`GET /v1.42/containers/${ID}/attach/ws?stdout=1`, usersFor('logs'))
  await check(`GET /v1.41/containers/${ID}/attach/ws?stdout=1`, usersFor('exec'))
  await check('POST /images/create?fromSrc=-', usersFor('images'))
})

t.test('console routes enforce their permissions over HTTP and WebSocket', async t => {
  const { usersFor, port, ask } = await managerFor(t)
  const routes = Object.keys(
    routesOf({ documents, calls: {} as UserCalls, launches: {} as never, ...deps }),
  )
  const sockets = Object.keys(SOCKETS)
  t.strictSame([...routes, ...sockets].toSorted(), [...CONSOLE_ACCESS.keys()].toSorted())
  const examples: Readonly<Record<string, string>> = {
    'POST /api/call/{method+}': 'Control/getJoinTokens',
    'GET /api/history/{kind}/{name}': 'service/x',
    'GET /api/docker/{path+}': 'images/json',
    'POST /api/docker/{path+}': 'images/prune',
    'DELETE /api/docker/{path+}': 'images/x',
  }
  /** Returns only the first message or chunk of the response, because streams do not end. */
  const firstOutput = (route: string, token: string): Promise<string> => {
    const [method = '', path = ''] = route.replace(/\{.*/, examples[route] ?? 'x').split(' ')
    const query = path.startsWith('/api/docker/') ? '' : `?of=x&container=${ID}`
    const url = `//127.0.0.1:${port}${path}${query}`
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    const stack = { text: 'name: x\nservices: { a: { image: x } }', dryRun: true }
    const body = method === 'POST' ? JSON.stringify(path === '/api/stack' ? stack : {}) : null
    return method === 'WS'
      ? firstMessage(`ws:${url}`, headers)
      : firstChunk(`http:${url}`, { method, headers, body })
  }
  for (const [route, required] of CONSOLE_ACCESS) {
    const wrong: string[] = []
    for (const { role, token, isAllowed } of usersFor(required)) {
      const text = await firstOutput(route, token)
      if (/^40[13] |requires the "\w+" permission|permission denied/.test(text) === isAllowed)
        wrong.push(`${role}: ${text}`)
    }
    t.strictSame(wrong, [], route)
  }
  for (const route of sockets) t.match(await firstOutput(route, 'SKNUSR-1-x'), /401/)
  for (const dots of ['..', '%2e%2e'])
    t.match(await ask(`GET /assets/${dots}/api/day`), { status: 404 }, 'a page is not an API route')
})

async function firstChunk(url: string, init: RequestInit): Promise<string> {
  const response = await fetch(url, init)
  const reader = response.body?.getReader()
  const chunk = (await reader?.read())?.value as Uint8Array | undefined
  await reader?.cancel()
  return `${response.status} ${Buffer.from(chunk ?? []).toString()}`
}

function firstMessage(url: string, headers: Record<string, string>): Promise<string> {
  return new Promise(resolve => {
    const socket = new WebSocket(url, { headers })
    socket.on('message', (data: Buffer) => {
      resolve(data.toString())
      socket.terminate()
    })
    socket.on('close', () => resolve(''))
    socket.on('error', error => resolve(error.message))
  })
}
