// Goal: an agent maintains one session with the leader, finds a new leader quickly, and never loses
// a task status report.
// Method: run the real session, status reporter and manager address list against simulated
// in-memory managers, in virtual time.
import { Metadata } from '@grpc/grpc-js'
import t from 'tap'
import { fromServiceError } from '../../proto/call.ts'
import { Remotes } from '../../agent/remotes.ts'
import { leaderOf } from '../../agent/session-loop.ts'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { LEADER } from '../../proto/status.ts'
import { StatusError } from '../../runtime/errors.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { advance, anAssignment } from './builders.ts'
import { setUp, welcome } from './session-fixture.ts'

const running = make(v1.Task, { id: 't1', status: { state: TaskState.RUNNING } })

t.test('hello is sent first, then each status until it is acknowledged', async t => {
  const on = setUp()
  on.reporter.report(running)
  on.behaviour.onDial = ({ manager }) => manager.send(welcome())
  on.session.start()
  await advance(on.clock, 100)
  const [first] = on.dialled
  t.equal(first?.received[0]?.message, 'hello')
  t.equal(first?.received[1]?.message, 'report')
  t.equal(on.reporter.queueLength, 1)
  first?.manager.send({ message: 'reportAck', reportAck: { sequence: 1 } })
  await advance(on.clock, 10)
  t.equal(on.reporter.queueLength, 0)
  t.ok(on.session.status().connected)
})

t.test(
  'a node staggers its reconnection to a new leader, unless reconnecting is urgent',
  async t => {
    const isBackSoon = async (isUrgent: boolean): Promise<boolean> => {
      const on = setUp()
      on.behaviour.isUrgent = isUrgent
      on.behaviour.onDial = ({ manager }) => manager.send(welcome(1_000, 3_600_000))
      on.session.start()
      await advance(on.clock, 100)
      on.dialled[0]?.manager.end()
      await advance(on.clock, 500)
      return on.dialled.length === 2
    }
    t.same([await isBackSoon(false), await isBackSoon(true)], [false, true])
  },
)

t.test('a new session resends unacknowledged statuses', async t => {
  const on = setUp()
  on.behaviour.onDial = ({ manager }) => manager.send(welcome())
  on.session.start()
  on.reporter.report(running)
  await advance(on.clock, 100)
  on.dialled[0]?.manager.end(new StatusError('Unavailable', 'gone'))
  await advance(on.clock, 300)
  t.equal(on.dialled.length, 2)
  t.equal(on.dialled[1]?.received[1]?.message, 'report')
})

t.test('connects immediately to the leader specified in a rejection', async t => {
  const on = setUp()
  on.behaviour.onDial = ({ address, manager }) => {
    if (address === 'm3:1') manager.send(welcome())
    else manager.end(new StatusError('FailedPrecondition', 'm does not lead', { leader: 'm3:1' }))
  }
  on.session.start()
  await advance(on.clock, 100, 1)
  t.equal(on.session.status().address, 'm3:1')
  t.equal(on.dialled.length, 2)
})

t.test(
  'after a leader change the first retry comes within 100 ms, the others within a second',
  async t => {
    const on = setUp()
    on.behaviour.onDial = ({ manager }) => {
      if (on.dialled.length === 1) manager.send(welcome())
      else manager.end(new StatusError('FailedPrecondition', 'no leader is elected'))
    }
    on.session.start()
    await advance(on.clock, 2_000)
    on.dialled[0]?.manager.end(new StatusError('Unavailable', 'connection lost'))
    const lostMs = on.clock.monotonic()
    await advance(on.clock, 10_000)
    const times = on.dialled.slice(1).map(({ atMs }) => atMs)
    t.ok((times[0] ?? Infinity) - lostMs <= 110, `first retry after ${(times[0] ?? 0) - lostMs} ms`)
    for (const [at, time] of times.entries()) t.ok(time - (times[at - 1] ?? lostMs) <= 1_010)
    t.not(on.dialled[1]?.address, on.dialled[0]?.address, 'a different manager is tried first')
  },
)

t.test('managers that redirect to each other do not cause a tight loop', async t => {
  const on = setUp()
  on.behaviour.onDial = ({ address, manager }) =>
    manager.end(
      new StatusError('FailedPrecondition', 'not me', {
        leader: address === 'm1:1' ? 'm2:1' : 'm1:1',
      }),
    )
  on.session.start()
  await advance(on.clock, 10_000)
  t.ok(on.dialled.length < 60, `${on.dialled.length} dials in 10 s`)
})

t.test('abandons an unresponsive manager after 5 s', async t => {
  const on = setUp()
  on.session.start()
  await advance(on.clock, 4_900, 100)
  t.equal(on.dialled.length, 1)
  await advance(on.clock, 300)
  t.equal(on.dialled.length, 2)
  t.not(on.dialled[1]?.address, on.dialled[0]?.address)
})

t.test('an agent waits for the manager to admit it, but not indefinitely', async t => {
  const on = setUp()
  on.behaviour.onDial = ({ manager }) =>
    manager.send({ message: 'received', received: { repeats: true } })
  on.session.start()
  await advance(on.clock, 9_000, 500)
  on.dialled[0]?.manager.send({ message: 'received', received: { repeats: true } })
  await advance(on.clock, 9_000, 500)
  t.equal(on.dialled.length, 1)
  await advance(on.clock, 2_000, 100)
  t.equal(on.dialled.length, 2)
})

t.test(
  'a gap in the assignments ends the session; a new one starts with a complete set',
  async t => {
    const on = setUp()
    on.behaviour.onDial = ({ manager }) => {
      manager.send(welcome())
      manager.send({
        message: 'assignments',
        assignments: anAssignment({ appliesTo: 5, revision: 6 }),
      })
    }
    on.behaviour.takes = false
    on.session.start()
    await advance(on.clock, 50, 1)
    on.behaviour.takes = true
    await advance(on.clock, 1_500)
    t.ok(on.dialled.length >= 2)
    t.ok(on.session.status().connected)
  },
)

t.test('the list of managers is kept across restarts, and never becomes empty', async t => {
  const on = setUp(['m1:1'])
  on.behaviour.onDial = ({ manager }) => {
    manager.send(welcome())
    manager.send({ message: 'managers', managers: { addresses: ['m5:1', 'm6:1'] } })
    manager.send({ message: 'managers', managers: { addresses: [] } })
  }
  on.session.start()
  await advance(on.clock, 50)
  t.strictSame(on.remotes.addresses(), ['m5:1', 'm6:1'])
  const later = new Remotes({
    fs: on.fs,
    log: silentLog,
    random: seededRandom(1),
    path: '/managers',
    addresses: [],
  })
  await later.load()
  t.strictSame(later.addresses(), ['m5:1', 'm6:1'])
  on.fs.files.set('/managers', new TextEncoder().encode('{"x":'))
  await t.resolves(later.load(), 'a corrupt list does not cause a crash')
})

t.test('concurrent changes to the list are written sequentially', async t => {
  const [fs, log, random] = [new MemoryFs(), silentLog, seededRandom(1)]
  let writing = 0
  const write = fs.write.bind(fs)
  fs.write = async (...given) => {
    writing += 1
    t.equal(writing, 1)
    await Promise.resolve()
    await write(...given)
    writing -= 1
  }
  const remotes = new Remotes({ fs, log, random, path: '/managers', addresses: [] })
  await Promise.all([['a:1'], ['a:1', 'b:1']].map(list => remotes.replace(list)))
  t.equal(new TextDecoder().decode(await fs.read('/managers')), '["a:1","b:1"]')
})

t.test('goodBye is sent when the agent stops', async t => {
  const on = setUp()
  on.behaviour.onDial = ({ manager }) => manager.send(welcome())
  on.session.start()
  await advance(on.clock, 50)
  await on.session.stop('upgrade')
  t.strictSame(on.dialled[0]?.received.at(-1), {
    message: 'goodBye',
    goodBye: { reason: 'upgrade' },
  })
  await advance(on.clock, 5_000, 500)
  t.equal(on.dialled.length, 1, 'the agent does not reconnect')
})

t.test('only a FailedPrecondition error carries a leader address', async t => {
  t.equal(
    leaderOf(new StatusError('FailedPrecondition', 'no', { leader: '10.0.0.2:2377' })),
    '10.0.0.2:2377',
  )
  t.equal(leaderOf(new StatusError('Unavailable', 'no', { leader: '10.0.0.2:2377' })), undefined)
  t.equal(leaderOf(undefined), undefined)
})

t.test('the empty address is never dialled, wherever it comes from', async t => {
  const fs = new MemoryFs()
  await fs.write('/managers', JSON.stringify(['', 'm2:1']))
  const on = setUp(['m1:1', ''], fs)
  await on.remotes.load()
  on.behaviour.onDial = ({ manager }) =>
    manager.end(new StatusError('FailedPrecondition', 'no leader yet', { leader: '' }))
  on.session.start()
  await advance(on.clock, 5_000, 50)
  t.same(new Set(on.dialled.map(({ address }) => address)), new Set(['m1:1', 'm2:1']))
  t.same(on.remotes.addresses(), ['m1:1', 'm2:1'])
  await on.remotes.replace([''])
  t.same(on.remotes.addresses(), ['m1:1', 'm2:1'])
})

t.test('an empty leader trailer means that no leader is known', async t => {
  const metadata = new Metadata()
  metadata.set(LEADER, '')
  const error = Object.assign(new Error('no leader'), { code: 9, metadata })
  t.equal(fromServiceError(error).leader, undefined)
})
