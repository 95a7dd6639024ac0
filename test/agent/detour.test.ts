// Goal: the agent changes its route to the leader only when its own route has failed.
// Method: run the session loop against in-memory managers, in virtual time.
import t from 'tap'
import type { ManagerMessage } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { advance } from './builders.ts'
import { setUp, welcome } from './session-fixture.ts'

const LEADER = 'm1:1'
const RELAYED: ManagerMessage = { message: 'probeAck', probeAck: { relayedTo: LEADER } }

/** Returns an agent whose first heartbeat to the leader is about to be a period overdue. */
async function unanswered() {
  const on = setUp([LEADER, 'm2:1', 'm3:1'])
  const run = (ms: number): Promise<void> => advance(on.clock, ms, 50)
  on.remotes.follow(LEADER)
  on.session.start()
  on.dialled[0]?.manager.send(welcome())
  await run(1_900)
  return { ...on, run }
}

t.test('the next session goes through the manager that reached the leader', async t => {
  const { probes, dialled, run } = await unanswered()
  t.same(
    probes.map(({ address }) => address),
    ['m2:1', 'm3:1'],
  )
  probes[1]?.manager.send(RELAYED)
  await run(1_400)
  t.match(dialled[1], { address: 'm3:1', received: [{ hello: { unreachable: [LEADER] } }] })
})

t.test('an agent that was stalled reads its messages before it sends probes', async t => {
  const { clock, remotes, session, dialled, probes } = setUp([LEADER, 'm2:1', 'm3:1'])
  remotes.follow(LEADER)
  session.start()
  dialled[0]?.manager.send(welcome())
  await advance(clock, 1_700, 50)
  const monotonic = clock.monotonic.bind(clock)
  clock.monotonic = () => monotonic() + 200
  await advance(clock, 100, 50)
  t.equal(probes.length, 0)
  await advance(clock, 300, 50)
  t.equal(probes.length, 2, 'the leader is really silent')
})

t.test('a leader that was only slow keeps the session', async t => {
  const { probes, dialled, run } = await unanswered()
  probes[0]?.manager.send(RELAYED)
  await run(500)
  dialled[0]?.manager.send({ message: 'reportAck', reportAck: { sequence: 0 } })
  await run(2_000)
  t.equal(dialled.length, 1)
})

t.test('a clone opens no further session, and keeps reporting itself', async t => {
  const { probes, dialled, session, run } = await unanswered()
  dialled[0]?.manager.end(new StatusError('AlreadyExists', 'a clone', { reason: 'clone' }))
  await run(100)
  probes.length = 0
  await run(20_000)
  t.same([dialled.length, probes.length, session.status().error], [1, 3, 'a clone'])
})
