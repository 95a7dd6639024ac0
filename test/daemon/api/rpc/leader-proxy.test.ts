// Goal: every manager serves unary calls, calls wait for elections, no write is executed twice, and
// no call is forwarded in a loop.
// Method: run two managers over real TLS, move leadership manually, and kill the leader during a
// call.
import t from 'tap'
import { RaftError } from 'raft-ts'
import { resourcesInUse } from '../../../support/resources.ts'
import { fromRaftError } from '../../../../manager/state/raft/errors.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { clock } from './fixture.ts'
import { cluster, registry, member, call } from './members.ts'

t.test('a follower forwards a call on behalf of its caller', async t => {
  const [leader, follower] = [await member(), await member()]
  leader.leadership.move(true)
  follower.leadership.move(false, leader.address)
  const worker = await cluster.node('worker')
  t.match(await call(follower, 'issue', worker), { nodeId: leader.identity.nodeId })
  t.match(leader.calls.at(-1), {
    nodeId: worker.nodeId,
    role: 'worker',
    forwardedFrom: follower.identity.nodeId,
    address: /127\.0\.0\.1/,
  })
  await call(follower, 'issue')
  t.match(leader.calls.at(-1), { nodeId: '', role: 'none' })
  t.equal(follower.calls.length, 0)
})

t.test('an in-process caller on a follower receives the decoded response', async t => {
  const [leader, follower] = [await member(), await member()]
  leader.leadership.move(true)
  follower.leadership.move(false, leader.address)
  const caller = { nodeId: follower.identity.nodeId, role: 'local', address: 'local' } as const
  const answer = await follower.handlers.issueCertificate(
    make(v1.IssueCertificateRequest, {}),
    caller,
  )
  t.match(answer, { nodeId: leader.identity.nodeId })
})

t.test('a slow leader is not reported as a missing leader or a lost connection', async t => {
  const [leader, follower] = [await member(), await member(2_000, { timeoutMs: 300 })]
  leader.leadership.move(true)
  follower.leadership.move(false, leader.address)
  leader.handle = () => new Promise(() => undefined)
  await t.rejects(call(follower, 'root'), {
    code: 'Unavailable',
    message: /^the leader \(.*\) did not respond within 0.3 s$/,
  })
  await t.rejects(call(follower, 'issue'), {
    code: 'Aborted',
    message: /did not respond within 0.3 s, so the request may or may not have been applied/,
  })
})

t.test('errors from the leader are returned unchanged', async t => {
  const [leader, follower] = [await member(), await member()]
  leader.leadership.move(true)
  follower.leadership.move(false, leader.address)
  leader.handle = async () => {
    throw new StatusError('NotFound', 'network web not found')
  }
  await t.rejects(call(follower, 'issue'), { code: 'NotFound', message: 'network web not found' })
})

t.test('a call waits for an election', async t => {
  const [leader, follower] = [await member(), await member()]
  leader.leadership.move(true)
  const calling = call(follower, 'issue')
  setTimeout(() => follower.leadership.move(false, leader.address), 200)
  t.match(await calling, { nodeId: leader.identity.nodeId })
})

t.test('retries on the next leader if leadership was lost before any change', async t => {
  const [old, next] = [await member(), await member()]
  old.leadership.move(true)
  next.leadership.move(true)
  old.handle = async () => {
    old.leadership.move(false, next.address)
    throw new StatusError('Unavailable', 'no leader here')
  }
  t.match(await call(old, 'issue'), { nodeId: next.identity.nodeId })
})

t.test('a call times out when there is no leader', async t => {
  const lonely = await member(300)
  await t.rejects(call(lonely, 'root'), {
    code: 'Unavailable',
    message: /the cluster has no leader/,
  })
})

t.test('with etcd, a missing leader is not blamed on the quorum', async t => {
  const locked = await member(50, { etcdError: () => 'wrong password' })
  await t.rejects(call(locked, 'root'), { message: /has no leader; wrong password; check/ })
})

t.test('calls are not forwarded in a loop', async t => {
  const [a, b] = [await member(600), await member(600)]
  a.leadership.move(false, b.address)
  b.leadership.move(false, a.address)
  await t.rejects(call(a, 'issue'), {
    code: 'Unavailable',
    message: new RegExp(`is not the leader; the leader is at ${a.address}`),
  })
  t.equal(a.calls.length + b.calls.length, 0)
})

t.test('retries a read after a broken connection, but not a write', async t => {
  const [dying, next, follower] = [await member(), await member(), await member()]
  dying.leadership.move(true)
  next.leadership.move(true)
  follower.leadership.move(false, dying.address)
  dying.handle = () => {
    dying.stop()
    follower.leadership.move(false, next.address)
    return new Promise(() => {})
  }
  await t.rejects(call(follower, 'issue'), {
    code: 'Aborted',
    message: /may or may not have been applied/,
  })
  t.equal(next.calls.length, 0)

  const dyingToo = await member()
  dyingToo.leadership.move(true)
  follower.leadership.move(false, dyingToo.address)
  dyingToo.handle = () => {
    dyingToo.stop()
    follower.leadership.move(false, next.address)
    return new Promise(() => {})
  }
  await call(follower, 'root')
  t.equal(next.calls.length, 1)
})

t.test('abandons a call to an unresponsive leader that has been replaced', async t => {
  const probe = (_client: unknown, _ms: number, done: (responds: boolean) => void) => done(false)
  const [one, two, three] = [await member(2_000, { probe }), await member(), await member()]
  three.leadership.move(true)
  for (const method of ['issue', 'root'] as const) {
    two.leadership.move(true)
    one.leadership.move(false, two.address)
    // The old leader is partitioned: it receives the request but never responds.
    const asked = new Promise<void>(resolve => {
      two.handle = () => {
        resolve()
        return new Promise(() => undefined)
      }
    })
    const answer = call(one, method, one.identity)
    await asked
    one.leadership.move(false, undefined)
    one.leadership.move(false, three.address)
    if (method === 'issue')
      await t.rejects(answer, { code: 'Aborted', message: /may or may not have been applied/ })
    else await t.resolves(answer, 'a read is retried on the new leader')
  }
  t.equal(three.calls.length, 1)
})

t.test('a write waits for a replaced leader that still responds', async t => {
  const [old, next, follower] = [await member(), await member(), await member()]
  old.leadership.move(true)
  next.leadership.move(true)
  follower.leadership.move(false, old.address)
  old.handle = async () => {
    follower.leadership.move(false, next.address)
    await call(follower, 'root')
    await sleep(clock, 1_200)
    return { nodeId: 'old' }
  }
  t.match(await call(follower, 'issue'), { nodeId: 'old' })
})

t.test('a call waits longer while a quorum is electing a leader', async t => {
  const slow = await member(1, { expectsLeader: () => true })
  const caller = { nodeId: '', role: 'local', address: 'local' } as const
  clock.after(100, () => slow.leadership.move(true))
  await t.resolves(slow.handlers.issueCertificate(make(v1.IssueCertificateRequest, {}), caller))
})

t.test("a leadership error extends the wait, but a handler's own error does not", async t => {
  const limits = { expectsLeader: () => true }
  const [leader, follower] = [await member(0, limits), await member(0, limits)]
  leader.leadership.move(true)
  follower.leadership.move(false, leader.address)
  await call(follower, 'issue')
  const failThrice = (error: StatusError): void => {
    let left = 3
    leader.handle = async () => (left-- > 0 ? Promise.reject(error) : {})
  }
  for (const to of [leader, follower]) {
    failThrice(new StatusError('Unavailable', 'node n1 is not connected'))
    await t.rejects(call(to, 'issue'), { message: /node n1 is not connected/ })
    failThrice(fromRaftError(new RaftError('ProposalDropped', 'transferring'), () => undefined))
    await t.resolves(call(to, 'issue'))
  }
})

t.test('returns Unavailable when the leader is unreachable', async t => {
  const follower = await member(300)
  follower.leadership.move(false, '127.0.0.1:1')
  await t.rejects(call(follower, 'issue'), {
    code: 'Unavailable',
    message: /127\.0\.0\.1:1 is unreachable/,
  })
})

t.test('the gauge of forwarded calls returns to zero', async t => {
  t.same(await resourcesInUse(registry), {})
})
