// Goal: the operation runner limits, retries and cancels the operations that a control loop
// requests.
// Method: run operations that the test completes manually, on an in-memory store in virtual time.
import { setImmediate } from 'node:timers/promises'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { loopDeps } from '../../manager/controller/loop.ts'
import { type LeaderOperation, OperationRunner } from '../../manager/controller/operations.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'

interface Run {
  readonly key: string
  readonly signal: AbortSignal
  end(error?: Error): void
}

function setUp(t: Test) {
  const base = { clock: new SimClock(), random: seededRandom(1), log: silentLog }
  const store = createMemoryStore(base)
  const deps = loopDeps({ ...base, store, registry: new Registry(), isReachable: async () => true })
  const runs: Run[] = []
  const stored: string[] = []
  let wanted: readonly LeaderOperation<void>[] = []
  let changes = 0
  const runner = new OperationRunner<void>(deps, {
    name: 'test',
    resource: 'volume_copies',
    notice: () => true,
    plan: async () => ({ operations: wanted.filter(({ key }) => !stored.includes(key)) }),
  })
  runner.start()
  t.teardown(() => runner.stop())
  const operation = (
    key: string,
    more: Partial<LeaderOperation<void>> = {},
  ): LeaderOperation<void> => ({
    key,
    subject: { kind: 'volume', id: key },
    run: ({ signal }) =>
      new Promise((resolve, reject) => {
        runs.push({ key, signal, end: error => (error ? reject(error) : resolve()) })
      }),
    store: () => true,
    stored: () => void stored.push(key),
    ...more,
  })
  const pass = async (ms = 200): Promise<void> => {
    for (let turn = 0; turn < 10; turn++) {
      await setImmediate()
      base.clock.advance(ms / 10)
    }
  }
  const want = async (...operations: readonly LeaderOperation<void>[]): Promise<void> => {
    wanted = operations
    const id = `v${++changes}`
    const volume = make(v1.Volume, { id, spec: { annotations: { name: id } } })
    await store.update(tx => tx.create('volume', volume))
    await pass()
  }
  const started = (): string => runs.map(({ key }) => key).join(' ')
  return { runner, runs, stored, operation, pass, want, started }
}

t.test('operations respect the concurrency limit unless they are urgent', async t => {
  const { runs, stored, operation, pass, want, started } = setUp(t)
  const ordinary = ['a', 'b', 'c', 'd', 'e'].map(key => operation(key))
  await want(...ordinary, operation('urgent', { isUrgent: true }))
  t.equal(started(), 'a b c d urgent')
  for (const run of runs.slice(0, 2)) run.end()
  await pass()
  t.equal(started(), 'a b c d urgent e')
  t.same(stored, ['a', 'b'])
})

t.test(
  'a cancelled operation stores nothing, and its replacement waits for it to finish',
  async t => {
    const { runner, runs, stored, operation, pass, want, started } = setUp(t)
    await want(operation('old'))
    await want(operation('new', { subject: { kind: 'volume', id: 'old' } }))
    t.same([runs[0]?.signal.aborted, started()], [true, 'old'])
    runs[0]?.end()
    await pass()
    t.same([stored, started()], [[], 'old new'])
    await runner.stop()
    t.ok(runs[1]?.signal.aborted, 'a leader that steps down cancels its operations')
  },
)

t.test('a failure is retried after its delay, or stored', async t => {
  const { runs, stored, operation, pass, want, started } = setUp(t)
  await want(
    operation('a', { retryInMs: ({ message }) => (/later/.test(message) ? 5_000 : undefined) }),
  )
  runs[0]?.end(new Error('later'))
  await pass(4_000)
  t.equal(started(), 'a')
  await pass(4_000)
  t.same([stored, started()], [[], 'a a'])
  runs[1]?.end(new Error('permanent'))
  await pass()
  t.same([stored, started()], [['a'], 'a a'])
})

t.test('a probe is repeated at its interval, and immediately if it is listed anew', async t => {
  const { runs, operation, pass, want, started } = setUp(t)
  const probe = operation('a', { everyMs: 5_000, stored: () => {} })
  await want(probe)
  runs[0]?.end()
  await pass(4_000)
  t.equal(started(), 'a')
  await pass(4_000)
  t.equal(started(), 'a a')
  runs[1]?.end()
  await pass()
  await want()
  await want(probe)
  t.equal(started(), 'a a a')
})
