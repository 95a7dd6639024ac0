// Goal: a manager keeps its lease while etcd answers late or only at some endpoints, and never
// counts on it for longer than etcd does.
// Method: a simulated clock, and a client whose renewals take as long as each test says.
import t from 'tap'
import { Presence } from '../../../../manager/state/etcd/presence.ts'
import { SimClock, sleep } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'

const STEP_MS = 50

/** @param answer to the nth renewal: its delay, and whether the lease lives */
function presenceWith(answer: (n: number) => { readonly ms: number; readonly lives?: boolean }) {
  const clock = new SimClock(0)
  let [leases, renewals] = [0, 0]
  const presence = new Presence({
    client: {
      grantLease: async () => `lease${(leases += 1)}`,
      write: async () => ({ done: true, revision: 1 }),
      revokeLease: async () => undefined,
      async renewLease(_id, limitMs) {
        const { ms, lives = true } = answer((renewals += 1))
        await sleep(clock, Math.min(ms, limitMs))
        if (ms > limitMs) throw new StatusError('Unavailable', 'etcd does not answer')
        return lives
      },
    },
    key: 'present/1',
    seconds: 3,
    clock,
    random: seededRandom(1),
    log: silentLog,
    changed: () => undefined,
  })
  presence.trigger()
  /** @returns the times at which the lease was not valid */
  const run = async (ms: number): Promise<readonly number[]> => {
    const invalid: number[] = []
    for (let at = 0; at < ms; at += STEP_MS) {
      clock.advance(at === 0 ? 0 : STEP_MS)
      await new Promise(setImmediate)
      if (!presence.isValid) invalid.push(clock.monotonic())
    }
    return invalid
  }
  return { presence, run }
}

t.test('answers that are read two seconds late keep the lease', async t => {
  const { presence, run } = presenceWith(() => ({ ms: 2_000 }))
  t.same(await run(20_000), [])
  t.match(presence, { lease: 'lease1', trouble: undefined })
})

t.test('an endpoint that answers keeps the lease while two others are silent', async t => {
  const { presence, run } = presenceWith(n => ({ ms: n % 3 === 0 ? 10 : Infinity }))
  t.same(await run(20_000), [])
  t.equal(presence.trouble, undefined)
})

t.test('the lease counts from before the last request that was answered', async t => {
  const { presence, run } = presenceWith(n => ({ ms: n === 1 ? 1_000 : Infinity }))
  const [firstMs] = await run(6_000)
  t.equal(firstMs, 3_500, 'that request was sent after 500 ms')
  t.match(presence.trouble, { message: 'etcd does not answer' })
})

t.test('a lease that etcd has ended is replaced, once', async t => {
  const { presence, run } = presenceWith(n => ({ ms: 800, lives: n > 2 }))
  await run(5_000)
  t.match(presence, { lease: 'lease2', isValid: true })
})
