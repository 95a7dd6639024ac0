// Goal: every kind of stream is closed on both the client side and the engine side within 5 s after
// the user's permission for it is revoked, and stays open otherwise.
// Method: a user opens every kind of stream over HTTP, on a manager with a simulated clock and an
// engine whose streams never end. Then the user's access is changed.
import assert from 'node:assert'
import { once } from 'node:events'
import { connect } from 'node:net'
import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { consoleSite } from '../../../../daemon/api/console/site.ts'
import { FramePosition, framed } from '../../../../services/docker/output-frames.ts'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import { make } from '../../../../proto/codec.ts'
import { type ListEventsResponse, TaskState, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { aSpec, aTask } from '../../../manager/api/fixture.ts'
import { ROOT, startHttpsApi } from './fixture.ts'

const ID = 'c'.repeat(64)
const EXEC = 'e'.repeat(64)
const DAILY = ['view', 'logs', 'deploy', 'exec']
const TCP = 'Connection: Upgrade\r\nUpgrade: tcp\r\n'
const WEBSOCKET = `Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${'A'.repeat(22)}==\r\n`
const CONTAINER = `/v1.44/containers/${ID}`

/**
 * For each stream: the request line, additional headers, and whether the protocol can report why
 * the stream was closed.
 */
const STREAMS = {
  exec: [`POST /v1.44/exec/${EXEC}/start`, TCP, true],
  attach: [`POST ${CONTAINER}/attach?stream=1&stdin=1`, TCP, true],
  websocket: [`GET ${CONTAINER}/attach/ws?stream=1&stdin=1`, WEBSOCKET, false],
  logs: [`GET ${CONTAINER}/logs?follow=1&stdout=1`, '', true],
  stats: [`GET ${CONTAINER}/stats`, '', false],
  wait: [`POST ${CONTAINER}/wait`, '', true],
  download: [`GET ${CONTAINER}/archive?path=/`, '', false],
  upload: [`PUT ${CONTAINER}/archive?path=/`, 'Transfer-Encoding: chunked\r\n', false],
  export: [`GET ${CONTAINER}/export`, '', false],
  build: ['POST /v1.44/build?t=shop_web', '', true],
  serviceLogs: ['GET /v1.44/services/shop_web/logs?follow=1&stdout=1', '', true],
  consoleShell: [`GET /api/shell?container=${ID}`, WEBSOCKET, true],
  consoleLogs: ['GET /api/logs?of=shop_web&follow', WEBSOCKET, true],
  consoleChanges: ['GET /api/stream', '', false],
} as const
type Name = keyof typeof STREAMS
const ALL = Object.keys(STREAMS) as Name[]

/** An engine whose streams stay open until the request's signal aborts. */
function endlessEngine(open: Set<object>): EngineCalls {
  return {
    async call(_nodeId, { method, path, upgrade }, signal) {
      const output = new PassThrough()
      const json = (status: number, value: object) => {
        output.end(JSON.stringify(value))
        return { status, headers: {}, output }
      }
      if (/\/(?:json|resize)/.test(path)) return json(200, { ContainerID: ID })
      if (path.endsWith('/exec')) return json(201, { Id: EXEC })
      open.add(output)
      signal.addEventListener('abort', () => open.delete(output.destroy()))
      if (method === 'PUT') await once(signal, 'abort')
      const isOutput = upgrade || path.includes('/logs')
      const type = isOutput ? 'application/vnd.docker.multiplexed-stream' : 'application/json'
      const input = upgrade ? new PassThrough().resume() : undefined
      return { status: upgrade ? 101 : 200, headers: { 'content-type': type }, output, input }
    },
  }
}

async function openStreams(t: Test) {
  const clock = new SimClock(Date.now())
  const cluster = { hasLeader: true }
  const sources = new Set<object>()
  const at = await startHttpsApi(
    t,
    undefined,
    calls => consoleSite({ calls, clock, log: silentLog, registry: new Registry() }),
    {},
    {
      clock,
      hasLeader: () => cluster.hasLeader,
      engines: endlessEngine(sources),
      logs: {
        subscribe(_request, outlet) {
          sources.add(outlet)
          outlet.onEnd(() => sources.delete(outlet))
        },
      },
    },
  )
  const labels = { 'com.docker.stack.namespace': 'shop' }
  const spec = aSpec('shop_web', { annotations: { name: 'shop_web', labels } })
  const { service } = await at.control.createService({ spec }, ROOT)
  await at.store.update(tx => {
    const container = { containerId: ID }
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING, container })
    tx.create('task', aTask('t1', { serviceId: service?.id ?? '', slot: 1, nodeId: 'm1', status }))
  })
  await at.roleOf('team', DAILY, ['shop', 'crm'])
  const token = await at.tokenOf('dev', 'team')

  const received = new Map<Name, string>()
  const ended = new Set<Name>()
  for (const name of ALL) {
    const [line, headers] = STREAMS[name]
    const socket = connect(at.port, '127.0.0.1')
    t.teardown(() => void socket.destroy())
    socket.write(`${line} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer ${token}\r\n${headers}\r\n`)
    socket.on('data', chunk => {
      received.set(name, (received.get(name) ?? '') + chunk.toString('latin1'))
      // Matches the final chunk of an HTTP response or a WebSocket close frame.
      if (/\r\n0\r\n\r\n$|\x88.$/s.test(received.get(name) ?? '')) ended.add(name)
    })
    socket.on('error', () => undefined).on('close', () => ended.add(name))
  }
  // The console's change stream is fed by the store, so it is the only stream without an entry in
  // `sources`.
  const areOpen = (): boolean => sources.size >= ALL.length - 1 && received.has('consoleChanges')
  for (let turn = 0; turn < 5_000 && !areOpen(); turn++) await nextTurn()
  t.match(received.get('consoleChanges'), /^HTTP\/1.1 200 /)
  t.equal(sources.size, ALL.length - 1, 'all streams are open')

  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 250) {
      clock.advance(250)
      for (let turn = 0; turn < 5; turn++) await nextTurn()
    }
  }
  const changeRole = (rights: string[], stacks: string[]): Promise<void> =>
    at.store.update(tx => {
      const role = tx.resolve('role', 'team')
      tx.update('role', { ...role, spec: { ...role.spec!, rights, stacks } })
    })
  const stillOpen = (): Name[] => ALL.filter(name => !ended.has(name))
  return { ...at, clock, cluster, sources, received, pass, changeRole, stillOpen }
}

t.test(
  'removing a token closes all streams, with the reason where the protocol allows it',
  async t => {
    const { store, sources, received, pass, stillOpen } = await openStreams(t)
    await store.update(tx => tx.delete('credential', tx.resolve('credential', 'dev').id))
    await pass(1_000)
    t.same(stillOpen(), [])
    t.equal(sources.size, 0)
    for (const name of ALL.filter(each => STREAMS[each][2]))
      t.match(received.get(name), /log in again/, name)
    t.notMatch(
      received.get('export'),
      /\r\n0\r\n\r\n$/,
      'a truncated archive is not marked as complete',
    )
  },
)

t.test('all streams are closed when the token expires', async t => {
  const { store, clock, sources, pass, stillOpen } = await openStreams(t)
  await store.update(tx => {
    const token = tx.resolve('credential', 'dev')
    tx.update('credential', { ...token, spec: { ...token.spec!, expiresAtMs: clock.now() + 500 } })
  })
  await pass(1_500)
  t.same(stillOpen(), [])
  t.equal(sources.size, 0)
})

t.test('restricting a role closes only the streams that it no longer permits', async t => {
  const { sources, received, pass, changeRole, stillOpen } = await openStreams(t)
  await changeRole(DAILY, ['shop'])
  await pass(1_000)
  t.same(stillOpen(), ALL, 'losing access to another stack closes no stream')
  await changeRole(['view', 'logs'], ['shop', 'crm'])
  await pass(1_000)
  t.same(stillOpen(), ['logs', 'stats', 'wait', 'serviceLogs', 'consoleLogs', 'consoleChanges'])
  t.match(received.get('exec'), /start requires the "exec" permission on shop/)
  await changeRole(DAILY, ['crm'])
  await pass(1_000)
  t.same(
    stillOpen(),
    ['consoleChanges'],
    'permissions for another stack do not keep the streams open',
  )
  t.equal(sources.size, 0)
})

t.test('streams are closed when their service is moved to another stack', async t => {
  const { store, sources, pass, stillOpen } = await openStreams(t)
  await store.update(tx => {
    tx.update('service', { ...tx.resolve('service', 'shop_web'), owner: 'bank' })
  })
  await pass(1_000)
  t.same(stillOpen(), ['build', 'consoleChanges'], 'streams unrelated to the service stay open')
  t.equal(sources.size, 1)
})

t.test(
  'events of removed objects reach their owner, even after many events of other stacks',
  async t => {
    const { control, call, roleOf, tokenOf } = await startHttpsApi(t)
    await roleOf('team', DAILY, ['shop'])
    const token = await tokenOf('dev', 'team')
    for (const name of ['bank', 'shop']) {
      await control.createService({ spec: aSpec(name) }, ROOT)
      await control.removeService(make(v1.RemoveServiceRequest, { id: name }), ROOT)
    }
    const shown: string[] = []
    for (let afterVersion = 0, more = true; more;) {
      const request = { afterVersion, afterPosition: 99, limit: 1 }
      const page = (await call(token, 'Control', 'listEvents', request)) as ListEventsResponse
      const [event] = page.events
      assert(event, 'an empty page leaves the client at the same position')
      if (event.kind === 'service') shown.push(`${event.action} ${event.name}`)
      more = page.more
      afterVersion = event.version
    }
    t.same(shown, ['create shop', 'remove shop'])
  },
)

t.test(
  'streams survive the removal of their object and an election, but not a prolonged loss of the leader',
  async t => {
    const { store, cluster, received, pass, stillOpen } = await openStreams(t)
    await store.update(tx => {
      tx.delete('task', 't1')
      tx.delete('service', tx.resolve('service', 'shop_web').id)
    })
    for (const hasLeader of [false, true, false, true]) {
      cluster.hasLeader = hasLeader
      await pass(2_000)
    }
    t.same(stillOpen(), ALL)
    cluster.hasLeader = false
    await pass(3_500)
    t.same(
      stillOpen(),
      ['serviceLogs', 'consoleLogs', 'consoleChanges'],
      'only the streams that depend on the leader remain',
    )
    t.match(received.get('exec'), /has had no leader/)
  },
)

t.test('a reason is inserted only between frames', async t => {
  const frames = [300, 0, 2].map(length => framed(1, Buffer.alloc(length, 1)))
  const bytes = Buffer.concat(frames)
  for (let split = 0; split <= bytes.length; split++) {
    const position = new FramePosition()
    position.advance(bytes.subarray(0, split))
    if (position.isBetweenFrames !== [0, 308, 316, 326].includes(split)) t.fail(`at ${split}`)
    position.advance(bytes.subarray(split))
    if (!position.isBetweenFrames) t.fail(`at the end, after a split at ${split}`)
  }
})
