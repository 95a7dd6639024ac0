// Goal: every route and every method lets exactly those roles pass that have its right, by HTTP and
// by upgrade; what has no rule fails here.
// Method: calls generated from the table of rules, by one token for each shipped role.
import t from 'tap'
import { WebSocket } from 'ws'
import { Registry } from 'prom-client'
import { SOCKETS, consoleSite, routesOf } from '../../../daemon/console/site.ts'
import { backend } from '../../../daemon/docker/backend.ts'
import { dockerRoutes } from '../../../daemon/docker/routes.ts'
import type { PersonCalls } from '../../../daemon/people/site.ts'
import { METHODS, ROUTES, routeRuleOf } from '../../../daemon/rpc/rules.ts'
import { SHIPPED_ROLES } from '../../../manager/access/rights.ts'
import { make } from '../../../proto/codec.ts'
import { serviceDefinition } from '../../../proto/grpc.ts'
import type { ServiceName } from '../../../proto/handlers.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { silentLog } from '../../../runtime/log.ts'
import { aTask } from '../../manager/controlapi/fixture.ts'
import { peopleAt } from './fixture.ts'

const ID = 'c0ffee'.padEnd(64, '0')
const routes = dockerRoutes(backend({ clock: systemClock, local: {}, nodeId: () => '' } as never))

t.test('every route has a rule, and every rule a route', async t => {
  const keys = routes.map(({ method, path }) => `${method} ${path}`)
  const wide = (key: string): string => key.replace(/^\S+/, '*')
  t.same(
    keys.filter(key => !Object.hasOwn(ROUTES, key) && !Object.hasOwn(ROUTES, wide(key))),
    [],
    'add it to daemon/rpc/rules.ts',
  )
  const known = new Set([...keys, ...keys.map(wide)])
  t.same(
    Object.keys(ROUTES).filter(key => !known.has(key)),
    [],
  )
})

t.test('Docker API', async t => {
  const { ask, tokenOf, control } = await peopleAt(t, line =>
    line.startsWith('GET /exec/') ? { ContainerID: ID } : undefined,
  )
  void control
  for (const { spec } of SHIPPED_ROLES) {
    const role = spec?.annotations?.name ?? ''
    const token = await tokenOf(role, role)
    const wrong: string[] = []
    for (const { method, path } of routes) {
      const rule = routeRuleOf({ method, path })
      // An upgrade without input shows what the logs show.
      const right = path.endsWith('/attach') ? 'logs' : typeof rule === 'string' ? rule : rule[0]
      const isAllowed = right === 'anyone' || (spec?.rights ?? []).includes(right)
      const line = `${method} ${path.replace(/\{\w+\+?\}/g, ID)}`
      const upgrade = { connection: 'Upgrade', upgrade: 'tcp' }
      for (const headers of method === 'POST' ? [{}, upgrade] : [{}]) {
        // A request that would be answered for long is only made by those whom it must refuse.
        if (isAllowed && /events|\/auth|search|prune|create|swarm/.test(path)) continue
        const { status } = await ask(line, {
          token,
          headers,
          body: method === 'POST' ? {} : undefined,
        })
        const isRefused = status === 403 || status === 404
        if (isAllowed ? status === 403 || status === 401 : !isRefused)
          wrong.push(`${line} ${'upgrade' in headers ? 'upgrade' : ''}: ${status}`)
      }
    }
    t.same(wrong, [], role)
  }
})

/** The right that each route of the console needs. With `call` the method decides. */
const CONSOLE: Readonly<Record<string, string>> = {
  'GET /': 'anyone',
  'GET /assets/…': 'anyone',
  'POST /api/call/…': 'call',
  'GET /api/stream': 'view',
  'GET /api/logs': 'logs',
  'GET /api/day': 'view',
  'GET /api/drain/…': 'view',
  'GET /api/history/…': 'view',
  'GET /api/networks/check': 'nodes',
  'GET /api/stack/…': 'view',
  'POST /api/stack': 'deploy',
  'GET /api/docker/…': 'call',
  'POST /api/docker/…': 'call',
  'DELETE /api/docker/…': 'call',
  'WS /api/logs': 'logs',
  'WS /api/shell': 'exec',
}

t.test('the console, by HTTP and by WebSocket', async t => {
  const deps = { clock: systemClock, log: silentLog }
  const { ask, tokenOf, port, store } = await peopleAt(
    t,
    () => undefined,
    calls => {
      const site = consoleSite({ registry: new Registry(), calls, ...deps })
      t.teardown(() => site.close())
      return site
    },
  )
  await store.update(tx => {
    const container = make(v1.ContainerStatus, { containerId: ID })
    const status = { ...make(v1.TaskStatus, { state: TaskState.RUNNING }), container }
    tx.create('task', aTask('t1', { serviceName: 'web', slot: 1, nodeId: 'm1', status }))
  })
  const routes = Object.keys(routesOf({ calls: {} as PersonCalls, ...deps }))
  const sockets = Object.keys(SOCKETS).map(path => `WS ${path}`)
  t.same([...routes, ...sockets], Object.keys(CONSOLE), 'each route has a right here')
  const said = (path: string, token: string): Promise<string> =>
    new Promise(resolve => {
      const headers = { authorization: `Bearer ${token}` }
      const socket = new WebSocket(`ws://127.0.0.1:${port}${path}?of=x&container=${ID}`, {
        headers,
      })
      socket.on('message', (data: Buffer) => {
        resolve(data.toString())
        socket.terminate()
      })
      socket.on('close', () => resolve(''))
      socket.on('error', error => resolve(error.message))
    })
  const isRefusal = (text: string): boolean => /takes the right/.test(text)
  for (const { spec } of SHIPPED_ROLES) {
    const role = spec?.annotations?.name ?? ''
    const token = await tokenOf(role, role)
    const wrong: string[] = []
    for (const [route, right] of Object.entries(CONSOLE)) {
      if (['anyone', 'call', 'view'].includes(right)) continue
      const [method = '', path = ''] = route.split(' ')
      const body = { text: 'name: x\nservices: { a: { image: x } }', dryRun: true }
      const text =
        method === 'WS'
          ? await said(path, token)
          : (await ask(route, { token, ...(method === 'POST' && { body }) })).text
      if (isRefusal(text) === (spec?.rights ?? []).includes(right)) wrong.push(`${route}: ${text}`)
    }
    t.same(wrong, [], role)
  }
  for (const path of Object.keys(SOCKETS)) t.match(await said(path, 'SKNUSR-1-x'), /401/)
})

t.test('methods of the managers', async t => {
  const { call, tokenOf } = await peopleAt(t)
  for (const { spec } of SHIPPED_ROLES) {
    const role = spec?.annotations?.name ?? ''
    const token = await tokenOf(role, role)
    const wrong: string[] = []
    for (const [key, { people }] of Object.entries(METHODS)) {
      const [service, method] = key.split('.') as [ServiceName, string]
      if (!['Access', 'Control'].includes(service)) continue
      const definition = serviceDefinition(v1[service], v1)[method]
      if (definition?.responseStream) continue
      const right = typeof people === 'string' ? people : people[0]
      const isAllowed = right === 'anyone' || (spec?.rights ?? []).includes(right)
      const error = await call(token, service, method, {}).then(
        () => undefined,
        (thrown: unknown) => thrown,
      )
      const isRefused = hasCode(error, 'PermissionDenied', 'NotFound')
      if (isAllowed ? hasCode(error, 'PermissionDenied') : !isRefused)
        wrong.push(`${key}: ${String(error)}`)
    }
    t.same(wrong, [], role)
  }
})
