// Goal: an agent disconnects from an unresponsive manager, but not when the agent's own stall
// caused the delay.
// Method: run the real session against simulated in-memory managers, in virtual time.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { advance } from './builders.ts'
import { setUp, welcome } from './session-fixture.ts'

/** @returns a function that advances time as if the agent's process were suspended */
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
  t.equal(on.dialled.length, 1, 'the session continues while heartbeats are acknowledged')
  await advance(on.clock, 2_500, 50)
  t.equal(on.dialled.length, 1, 'the session continues after two missed periods')
  await advance(on.clock, 1_100, 50)
  t.equal(on.dialled.length, 2, 'the session ends after three missed periods')
})

t.test(
  'with long periods, requests a response to every second heartbeat, or to every heartbeat while holding a lease',
  async t => {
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
  },
)

t.test(
  'gives the manager a full period to respond even when the heartbeat is sent late',
  async t => {
    const on = setUp()
    const stall = stalling(on.clock)
    on.behaviour.onDial = ({ manager }) => manager.send(welcome(8_000))
    on.session.start()
    await advance(on.clock, 8_100, 100)
    on.dialled[0]?.manager.send(make(v1.ManagerMessage, { heartbeatAck: { sequence: 1 } }))
    // It does not matter that the second heartbeat gets no response. The third is sent five seconds
    // late.
    await advance(on.clock, 10_000, 100)
    stall(5_000)
    await advance(on.clock, 13_500, 100)
    t.equal(on.dialled.length, 1)
    await advance(on.clock, 1_500, 100)
    t.equal(on.dialled.length, 2, 'reconnects if there is no response within one period')
  },
)

t.test(
  'an agent that was suspended reads pending messages before it disconnects from the manager',
  async t => {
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
    // Advance the clock so that the timers fire before the message is read.
    on.clock.advance(600)
    await advance(on.clock, 1_500)
    t.equal(on.dialled.length, 1)
    await advance(on.clock, 2_000)
    t.equal(on.dialled.length, 2, 'reconnects once the manager stops responding')
  },
)

t.test('an agent that is starved of CPU continues reading and keeps its session', async t => {
  const on = setUp()
  const stall = stalling(on.clock)
  on.behaviour.onDial = ({ manager }) => manager.send(welcome(1_000))
  on.session.start()
  await advance(on.clock, 500)
  // Each timer fires 400 ms late, and no message from the manager is read in the meantime.
  stall(5_000)
  await advance(on.clock, 500)
  for (let timers = 0; timers < 6; timers++) {
    stall(400)
    await advance(on.clock, 250)
  }
  t.equal(on.dialled.length, 1)
  const beats = on.dialled[0]?.received.filter(({ message }) => message === 'heartbeat').length ?? 0
  t.ok(beats >= 3, `the manager still receives heartbeats (${beats} sent)`)
  await advance(on.clock, 2_000)
  t.equal(on.dialled.length, 2, 'reconnects once the manager stops responding')
})

t.test('applies a new heartbeat period from the manager immediately', async t => {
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
