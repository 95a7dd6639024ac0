// Goal: a call to an engine outlasts a slow election, and fails soon without a quorum.
// Method: a leader that appears after 8 s of virtual time.
import t from 'tap'
import { framesToLeader } from '../../../daemon/engine/leader.ts'
import { SimClock } from '../../../runtime/clock.ts'

async function outcome(isExpected: boolean): Promise<unknown> {
  const clock = new SimClock()
  const leadership = {
    isLeader: () => false,
    leaderAddress: () => (clock.monotonic() >= 8_000 ? 'h2:2377' : undefined),
    onChange: (listener: () => void) => clock.after(8_000 - clock.monotonic(), listener),
  }
  const deps = { leadership, clock, expectsLeader: () => isExpected, there: String }
  const result = framesToLeader(deps as never, {} as never).catch(String)
  for (let second = 0; second < 10; second++) {
    clock.advance(1_000)
    await new Promise(setImmediate)
  }
  return result
}

t.equal(await outcome(true), 'h2:2377')
t.match(await outcome(false), /no leader/)
