// Goal: the heartbeats of a large cluster arrive in a few groups, without a change of their period.
// Method: apply the pure function to arrival times that cover a whole period.
import t from 'tap'
import { heartbeatShiftMs } from '../../../../manager/nodes/dispatcher/heartbeat-slots.ts'
import { codec, make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'

const LARGE = { heartbeatMs: 1_000, returnMs: 900 }
const arrivals = Array.from({ length: 1_000 }, (_, ms) => 70_000 + ms)

t.test('one shift of at most a tenth of the period moves a heartbeat into a group', async t => {
  const shifts = arrivals.map(ms => heartbeatShiftMs(ms, LARGE))
  t.same([Math.min(...shifts), Math.max(...shifts)], [-99, 100])
  const next = arrivals.map(ms => ms + LARGE.heartbeatMs + heartbeatShiftMs(ms, LARGE))
  t.ok(next.every(ms => (ms + 1) % 200 <= 16))
  t.ok(next.every(ms => heartbeatShiftMs(ms, LARGE) === 0))
})

t.test('small clusters and short periods are left alone', async t => {
  t.equal(heartbeatShiftMs(70_050, { ...LARGE, returnMs: 0 }), 0)
  t.equal(heartbeatShiftMs(70_050, { ...LARGE, heartbeatMs: 500 }), 0)
})

t.test('a negative shift reaches the agent unchanged', async t => {
  const acks = codec(v1.HeartbeatAck)
  t.equal(acks.decode(acks.encode(make(v1.HeartbeatAck, { shiftMs: -99 }))).shiftMs, -99)
})
