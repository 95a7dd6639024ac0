// Goal: a follower relays the leader's streams, and leaks none of them.
// Method: run two managers over real TLS, and end, fail and cancel a log stream.
import t from 'tap'
import { Registry } from 'prom-client'
import { OutletQueue } from '../../../../daemon/api/docker/swarm/outlet-queue.ts'
import { resourcesInUse } from '../../../support/resources.ts'
import { trustOf } from '../../../../agent/identity/identity.ts'
import { LeaderProxy, type LeaderView } from '../../../../daemon/api/rpc/leader-proxy.ts'
import { addService } from '../../../../daemon/api/rpc/server.ts'
import { make } from '../../../../proto/codec.ts'
import { clientFor } from '../../../../proto/grpc.ts'
import { v1 } from '../../../../proto/index.ts'
import type { Caller, HandlersOf } from '../../../../proto/service.ts'
import { clientCredentials } from '../../../../proto/tls.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { until } from '../../../support/cluster.ts'
import { clock, serve } from './fixture.ts'
import { cluster, HandMoved, registry } from './members.ts'

t.test('a follower relays a stream from the leader until it ends or fails', async t => {
  const identity = await cluster.node('manager')
  const [leads, follows] = [new HandMoved(), new HandMoved()]
  let cancelled = false
  const logs: HandlersOf<'Logs'> = {
    subscribe(request, outlet) {
      outlet.onEnd(() => {
        cancelled = true
      })
      for (const warning of ['one', 'two']) outlet.send({ warning })
      if (request.targets.includes('bad')) outlet.end(new StatusError('NotFound', 'no bad'))
      else if (!request.query?.follow) outlet.end()
    },
  }
  const start = (leadership: LeaderView) => {
    const credentials = clientCredentials(() => trustOf(identity))
    const proxy = new LeaderProxy({
      registry,
      leadership,
      credentials,
      clock,
      log: silentLog,
    })
    t.teardown(() => proxy.close())
    return serve(identity, server =>
      addService(server, 'Logs', proxy.wrap('Logs', logs), cluster.rpcOptions()),
    )
  }
  const [leader, follower] = [await start(leads), await start(follows)]
  t.teardown(() => leader.stop())
  t.teardown(() => follower.stop())
  leads.move(true)
  follows.move(false, leader.address)
  const client = clientFor(
    v1.Logs,
    v1,
    follower.address,
    clientCredentials(() => trustOf(identity)),
  )
  t.teardown(() => client.close())
  const read = (request: object) =>
    new Promise<unknown[]>(resolve => {
      const seen: unknown[] = []
      const call = client.subscribe(request)
      call.on('data', (message: { warning: string }) => {
        seen.push(message.warning)
        if (message.warning === 'two' && 'query' in request) call.cancel()
      })
      call.on('error', (error: { code: number }) => resolve([...seen, error.code]))
      call.on('end', () => resolve(seen))
    })
  t.same(await read({ targets: ['web'] }), ['one', 'two'])
  t.same(await read({ targets: ['bad'] }), ['one', 'two', 5])
  cancelled = false
  t.same(await read({ targets: ['web'], query: { follow: true } }), ['one', 'two', 1])
  for (let i = 0; i < 50 && !cancelled; i += 1)
    await new Promise(resolve => setTimeout(resolve, 20))
  t.equal(cancelled, true)
})

t.test('the gauge of forwarded calls returns to zero', async t => {
  t.same(await resourcesInUse(registry), {})
})

t.test(
  'cancelling while the follower is connecting does not leak a stream on the leader',
  async t => {
    const identity = await cluster.node('manager')
    const open = new Set<string>()
    const logs: HandlersOf<'Logs'> = {
      subscribe({ targets: [name = ''] }, outlet) {
        open.add(name)
        outlet.onEnd(() => open.delete(name))
      },
    }
    const leader = await serve(identity, server =>
      addService(server, 'Logs', logs, cluster.rpcOptions()),
    )
    t.teardown(() => leader.stop())
    const leadership = new HandMoved()
    leadership.move(false, leader.address)
    const credentials = clientCredentials(() => trustOf(identity))
    const proxy = new LeaderProxy({
      registry: new Registry(),
      leadership,
      credentials,
      clock,
      log: silentLog,
    })
    t.teardown(() => proxy.close())
    const caller: Caller = { nodeId: identity.nodeId, role: 'local', address: 'local' }
    const subscribe = (name: string): OutletQueue<never> => {
      const outlet = new OutletQueue<never>()
      proxy.wrap('Logs', logs).subscribe(make(v1.LogsRequest, { targets: [name] }), outlet, caller)
      return outlet
    }
    const stillOpen = (): string => `open on the leader: ${[...open].join(', ')}`
    subscribe('first')
    await until(async () => open.has('first'), 2_000, stillOpen)
    subscribe('abandoned').end()
    subscribe('last')
    await until(async () => open.has('last') && open.size === 2, 1_000, stillOpen)
    t.same([...open], ['first', 'last'])
  },
)
