// Goal: agents in a large cluster connect to every manager in advance, and do not all connect at
// the same time.
// Method: run the real connection schedule in virtual time, and the real dialer against grpc-js
// servers on loopback.
import * as grpc from '@grpc/grpc-js'
import { type Socket, createServer } from 'node:net'
import t, { type Test } from 'tap'
import { SpareConnections } from '../../agent/spare-connections.ts'
import { Dialer } from '../../daemon/member/dialer.ts'
import { SimClock, sleep, systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { advance } from './builders.ts'

function agentOn(clock: SimClock, seed = 1) {
  const calledMs: number[] = []
  const spares = new SpareConnections({
    clock,
    random: seededRandom(seed),
    log: silentLog,
    remotes: { addresses: () => ['m1:1', 'm2:1'] },
    keepConnected: () => calledMs.push(clock.monotonic()),
  })
  return { spares, calledMs }
}

t.test(
  'agents open standby connections once the cluster is large, and follow manager changes',
  async t => {
    const clock = new SimClock()
    const { spares, calledMs } = agentOn(clock)
    spares.managersChanged(0)
    spares.sized(400)
    await advance(clock, 60_000, 1_000)
    t.same(calledMs, [])
    for (const _ of [1, 2, 3]) {
      spares.sized(500)
      await advance(clock, 60_000, 1_000)
    }
    t.equal(calledMs.length, 1)
    spares.managersChanged(500)
    await advance(clock, 60_000, 1_000)
    t.equal(calledMs.length, 2)
    await advance(clock, 300_000, 10_000)
    t.equal(calledMs.length, 3, 'broken connections are replaced')
  },
)

t.test('agents spread their connections over 20 s', async t => {
  const clock = new SimClock()
  const agents = Array.from({ length: 200 }, (_, seed) => agentOn(clock, seed))
  for (const { spares } of agents) spares.managersChanged(900)
  await advance(clock, 60_000, 1_000)
  const times = agents.flatMap(({ calledMs }) => calledMs)
  t.equal(times.length, 200)
  const early = times.filter(ms => ms < 10_000).length
  t.ok(early > 70 && early < 130, `${early} agents connected in the first half`)
})

/** Listens on a port and counts its connections. */
async function listening(t: Test, serve: (socket: Socket) => void) {
  const sockets: Socket[] = []
  const server = createServer(socket => {
    sockets.push(socket)
    serve(socket)
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const { port } = server.address() as { port: number }
  const reached = async (count: number): Promise<void> => {
    while (sockets.length < count) await sleep(systemClock, 10)
  }
  return { address: `127.0.0.1:${port}`, sockets, reached }
}

t.test(
  'a session reuses the standby connection, and a former manager is no longer dialled',
  async t => {
    const injector = new grpc.Server().createConnectionInjector(
      grpc.ServerCredentials.createInsecure(),
    )
    const manager = await listening(t, socket => injector.injectConnection(socket))
    const former = await listening(t, socket => socket.destroy())
    const dialer = new Dialer(grpc.credentials.createInsecure())
    t.teardown(() => {
      dialer.close()
      injector.destroy()
    })
    dialer.keepConnected([manager.address, former.address])
    await Promise.all([manager.reached(1), former.reached(2)])
    const error = await new Promise(resolve => dialer.session(manager.address).onEnd(resolve))
    t.match(error, { code: 'Unimplemented' }, 'the server responded')
    t.equal(manager.sockets.length, 1)
    dialer.keepConnected([manager.address])
    const attempts = former.sockets.length
    await sleep(systemClock, 2_500)
    t.ok(former.sockets.length <= attempts + 1, 'at most one in-flight attempt arrives')
  },
)

t.test('a session with another manager stops the attempts to reach a former one', async t => {
  const former = await listening(t, socket => socket.destroy())
  const next = await listening(t, () => undefined)
  const dialer = new Dialer(grpc.credentials.createInsecure())
  t.teardown(() => dialer.close())
  await new Promise(resolve => dialer.session(former.address).onEnd(resolve))
  await former.reached(2)
  const session = dialer.session(next.address)
  t.teardown(() => session.end(new StatusError('Cancelled', 'the test is over')))
  const attempts = former.sockets.length
  await sleep(systemClock, 1_500)
  t.ok(former.sockets.length <= attempts + 1, 'at most one in-flight attempt arrives')
})
