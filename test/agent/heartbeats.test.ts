// Goal: an agent gives up a silent manager, but not one whose silence it has caused itself.
// Method: the real session with simulated managers in memory, in virtual time.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { advance } from './builders.ts'
import { setUp, welcome } from './session-fixture.ts'

/** @returns a function that lets time pass in which the agent's process does not run */
function stalling(clock: SimClock): (ms: number) => void {
  let stalledMs = 0
  clock.monotonic = () => SimClock.prototype.monotonic.call(clock) + stalledMs
  return ms => {
    stalledMs += ms
  }
}

t.test('a session ends after three periods without a message', async t => {
  const on = setUp()
  on.behaviour.onDial = one => {
    one.manager.send(welcome(1_000))
    one.respond = message => {
      if (message.message !== 'heartbeat' || on.clock.monotonic() > 15_000) return
      const { sequence } = message.heartbeat
      one.manager.send({
        message: 'heartbeatAck',
        heartbeatAck: { sequence, heartbeatMs: 1_000, tablesVersion: 0, returnWithinMs: 0 },
      })
    }
  }
  on.session.start()
  await advance(on.clock, 10_000, 50)
  t.equal(on.dialled.length, 1, 'acknowledged: it goes on')
  await advance(on.clock, 2_500, 50)
  t.equal(on.dialled.length, 1, 'two missing: it goes on')
  await advance(on.clock, 1_100, 50)
  t.equal(on.dialled.length, 2, 'three missing: it is over')
})

t.test('with long periods every second heartbeat needs an answer, with a lease each', async t => {
  const asked = async (periodMs: number, isUrgent: boolean): Promise<readonly boolean[]> => {
    const on = setUp()
    const needs: boolean[] = []
    on.behaviour.isUrgent = isUrgent
    on.behaviour.onDial = one => {
      const { manager } = one
      one.respond = ({ heartbeat }) => {
        if (!heartbeat) return
        needs.push(!heartbeat.needsNoAck)
        if (heartbeat.needsNoAck) return
        manager.send(make(v1.ManagerMessage, { heartbeatAck: { sequence: heartbeat.sequence } }))
      }
      manager.send(welcome(periodMs))
    }
    on.session.start()
    await advance(on.clock, 6.5 * periodMs, 100)
    t.equal(on.dialled.length, 1)
    return needs
  }
  t.same(await asked(4_000, false), [true, false, true, false, true, false])
  t.same(await asked(4_000, true), Array(6).fill(true))
  t.same(await asked(1_000, false), Array(6).fill(true))
})

t.test('a manager has a period for its answer also when the question comes late', async t => {
  const on = setUp()
  const stall = stalling(on.clock)
  on.behaviour.onDial = ({ manager }) => manager.send(welcome(8_000))
  on.session.start()
  await advance(on.clock, 8_100, 100)
  on.dialled[0]?.manager.send(make(v1.ManagerMessage, { heartbeatAck: { sequence: 1 } }))
  // The second heartbeat needs no answer; the third is five seconds late.
  await advance(on.clock, 10_000, 100)
  stall(5_000)
  await advance(on.clock, 13_500, 100)
  t.equal(on.dialled.length, 1)
  await advance(on.clock, 1_500, 100)
  t.equal(on.dialled.length, 2, 'no answer within a period')
})

t.test('an agent that was suspended reads what waits before it gives the manager up', async t => {
  const on = setUp()
  const stall = stalling(on.clock)
  on.behaviour.onDial = ({ manager }) => manager.send(welcome(1_000))
  on.session.start()
  await advance(on.clock, 500)
  stall(10_000)
  on.dialled[0]?.manager.send({
    message: 'heartbeatAck',
    heartbeatAck: { sequence: 0, heartbeatMs: 1_000, tablesVersion: 0, returnWithinMs: 0 },
  })
  // Timers fire before the message is read.
  on.clock.advance(600)
  await advance(on.clock, 1_500)
  t.equal(on.dialled.length, 1)
  await advance(on.clock, 2_000)
  t.equal(on.dialled.length, 2, 'silent from then on')
})

t.test('an agent that stays starved keeps reading, and keeps its session', async t => {
  const on = setUp()
  const stall = stalling(on.clock)
  on.behaviour.onDial = ({ manager }) => manager.send(welcome(1_000))
  on.session.start()
  await advance(on.clock, 500)
  // Each timer fires 400 ms late, and nothing of the manager is read meanwhile.
  stall(5_000)
  await advance(on.clock, 500)
  for (let timers = 0; timers < 6; timers++) {
    stall(400)
    await advance(on.clock, 250)
  }
  t.equal(on.dialled.length, 1)
  const beats = on.dialled[0]?.received.filter(({ message }) => message === 'heartbeat').length ?? 0
  t.ok(beats >= 3, `the manager hears from it meanwhile: ${beats} heartbeats`)
  await advance(on.clock, 2_000)
  t.equal(on.dialled.length, 2, 'silent from then on')
})

t.test('the heartbeat period that a manager sends applies at once', async t => {
  const on = setUp()
  on.behaviour.onDial = one => {
    one.manager.send(welcome(1_000))
    one.respond = message => {
      if (message.message !== 'heartbeat') return
      const { sequence } = message.heartbeat
      one.manager.send({
        message: 'heartbeatAck',
        heartbeatAck: { sequence, heartbeatMs: 200, tablesVersion: 0, returnWithinMs: 0 },
      })
    }
  }
  on.session.start()
  await advance(on.clock, 3_000, 20)
  const beats = on.dialled[0]?.received.filter(({ message }) => message === 'heartbeat').length ?? 0
  t.ok(beats >= 9 && beats <= 11, `${beats} heartbeats`)
})
