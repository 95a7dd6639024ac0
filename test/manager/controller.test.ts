// Goal: a controller repeats a decision when its inputs change or it is due, and at no other time.
// Method: count the decisions about volumes, on an in-memory store in virtual time.
import { setImmediate } from 'node:timers/promises'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { ObjectController, type ControllerOptions } from '../../manager/controller/controller.ts'
import { loopDeps } from '../../manager/controller/loop.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import type { Kind, Tables, Tx } from '../../manager/state/store/types.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'

type Options = Pick<ControllerOptions<'volume', void>, 'decide' | 'forget'>

const named = (id: string, name = id) => ({ id, spec: { annotations: { name } } })

/** Selects the volumes "a" and "b", unless they have a `failoverObstacle`. */
async function setUp(t: Test, { decide, ...options }: Options) {
  const base = { clock: new SimClock(), random: seededRandom(1), log: silentLog }
  const store = createMemoryStore(base)
  const deps = loopDeps({ ...base, store, registry: new Registry(), isReachable: async () => true })
  await store.update(tx => {
    for (const id of ['a', 'b', 'other']) tx.create('volume', make(v1.Volume, named(id)))
  })
  const decided: string[] = []
  const loop = new ObjectController(deps, {
    ...options,
    name: 'test',
    kind: 'volume',
    select: ({ id, failoverObstacle }) => id !== 'other' && failoverObstacle === '',
    decide(tx, volume, nowMs) {
      decided.push(volume.id)
      return decide(tx, volume, nowMs)
    },
  })
  loop.start()
  t.teardown(() => loop.stop())
  /** Returns the IDs of the decisions that were made during this time. */
  const pass = async (ms = 10): Promise<string> => {
    for (let turn = 0; turn < 10; turn++) {
      base.clock.advance(ms / 10)
      await setImmediate()
    }
    return decided.splice(0).join(' ')
  }
  const after = async (change: (tx: Tx) => void): Promise<string> => {
    await store.update(change)
    return pass()
  }
  return { loop, store, pass, after }
}

function edit<K extends Kind>(kind: K, id: string, fields: Partial<Tables[K]> = {}) {
  return (tx: Tx): void => tx.update(kind, { ...tx.resolve(kind, id), ...fields })
}

function addTask(id: string, serviceId = 's0', nodeId = 'n0') {
  return (tx: Tx): void => tx.create('task', make(v1.Task, { id, serviceId, nodeId }))
}

t.test('only a change of something that a decision has read repeats it', async t => {
  const { pass, after } = await setUp(t, {
    decide(tx, { id }) {
      tx.get('node', `node-${id}`)
      tx.byName('network', `Net-${id}`)
      tx.tasksOfService(`service-${id}`)
      tx.tasksOnNode(`node-${id}`)
      if (id === 'b') tx.list('secret')
    },
  })
  t.equal(await pass(), 'a b')
  t.equal(await after(edit('volume', 'a')), 'a', 'the object itself')
  t.equal(await after(tx => tx.create('node', make(v1.Node, { id: 'node-b' }))), 'b', 'by ID')
  t.equal(await after(tx => tx.create('network', make(v1.Network, named('x', 'NET-a')))), 'a')
  t.equal(await after(tx => tx.delete('network', 'x')), 'a', 'by name')
  t.equal(await after(tx => tx.create('secret', make(v1.Secret, named('x')))), 'b', 'a list')
  t.equal(await after(addTask('t1', 'service-a')), 'a')
  t.equal(await after(edit('task', 't1', { serviceId: 's0', nodeId: 'node-b' })), 'a b')
  t.equal(await after(edit('task', 't1', { nodeId: 'n0' })), 'b', 'a task leaves the node')
  t.equal(await after(edit('task', 't1')), '')
  t.equal(await after(edit('volume', 'other')), '')
  t.equal(await after(tx => tx.create('node', make(v1.Node, { id: 'n0' }))), '')
  t.equal(await pass(59_000), '', 'an idle loop decides nothing')
  t.equal(await pass(2_000), 'a b', 'until the resync')
})

t.test('a decision depends only on its latest reads', async t => {
  const { pass, after } = await setUp(t, {
    decide: (tx, { id, isRecreated }) => void (id === 'a' && !isRecreated && tx.tasksOnNode('n0')),
  })
  await pass()
  t.equal(await after(edit('volume', 'a', { isRecreated: true })), 'a')
  t.equal(await after(addTask('t1')), '')
})

t.test('decisions that list all tasks do not follow every change of a task', async t => {
  const { store, pass, after } = await setUp(t, {
    decide: tx => void [tx.list('task'), tx.get('node', 'n0')],
  })
  await store.update(tx => {
    for (let at = 0; at < 1_000; at++) addTask(`t${at}`)(tx)
  })
  await pass()
  // Two decisions with 1,000 tasks each may run every 200 ms. These changes take 500 ms.
  const decided: string[] = []
  for (let at = 0; at < 50; at++) decided.push(await after(edit('task', `t${at}`)))
  t.same(decided.filter(Boolean), ['a b', 'a b'])
  t.equal(await pass(200), 'a b', 'the last change is not lost')
  t.equal(await pass(10_000), '')
  await after(edit('task', 't0'))
  t.equal(await after(tx => tx.create('node', make(v1.Node, { id: 'n0' }))), 'a b', 'other reads')
})

t.test('each object has its own due time, which ends with its selection', async t => {
  const forgotten: string[] = []
  const { loop, pass, after } = await setUp(t, {
    decide: (_, { id }, nowMs) => ({ dueMs: nowMs + (id === 'a' ? 1_000 : 2_500) }),
    forget: id => forgotten.push(id),
  })
  await pass()
  t.same([await pass(1_000), await pass(1_000), await pass(600)], ['a', 'a', 'b'])
  t.equal(await after(edit('volume', 'a', { failoverObstacle: 'none' })), '')
  t.same([await pass(3_000), forgotten], ['b', ['a']])
  await loop.stop()
  t.same(forgotten, ['a', 'b'])
})

t.test('a rejected decision is retried, and does not block the others', async t => {
  const committed: string[] = []
  let isRejected = true
  const { store, pass } = await setUp(t, {
    decide(tx, volume) {
      if (volume.isRecreated) return {}
      tx.update('volume', { ...volume, isRecreated: true })
      if (volume.id === 'b' && isRejected) throw new StatusError('FailedPrecondition', 'not yet')
      return { committed: () => committed.push(volume.id) }
    },
  })
  await pass()
  t.same(committed, ['a'], 'once, although its first transaction was discarded')
  t.notOk(store.view(tx => tx.get('volume', 'b')?.isRecreated))
  isRejected = false
  t.equal(await pass(500), '')
  await pass(1_000)
  t.same(committed, ['a', 'b'])
})

t.test('operations follow the current decision', async t => {
  const runs: { readonly signal: AbortSignal; end(): void }[] = []
  let isWanted = true
  const { pass, after } = await setUp(t, {
    decide: (_, { id }) => ({
      operations: (id === 'a' && isWanted ? [id] : []).map(key => ({
        key,
        run: ({ signal }) => new Promise<void>(end => runs.push({ signal, end })),
        store: () => true,
      })),
    }),
  })
  await pass()
  await after(edit('volume', 'a'))
  t.same([runs.length, runs[0]?.signal.aborted], [1, false], 'a new decision does not restart it')
  isWanted = false
  runs[0]?.end()
  t.same([await pass(), runs.length], ['a', 1], 'its end causes a decision')
  isWanted = true
  await after(edit('volume', 'a'))
  await after(tx => tx.delete('volume', 'a'))
  t.ok(runs[1]?.signal.aborted, 'it is cancelled with its object')
})

t.test('the operations of an outdated decision do not start', async t => {
  let runs = 0
  const { pass } = await setUp(t, {
    decide(tx, volume) {
      // This write is committed after the decision about "a" has been made.
      if (volume.id === 'b' && !volume.isRecreated)
        tx.update('volume', { ...volume, isRecreated: true })
      if (volume.id === 'b' || tx.get('volume', 'b')?.isRecreated) return {}
      return { operations: [{ key: 'a', run: async () => void runs++ }] }
    },
  })
  t.same([(await pass()).split(' ').sort(), runs], [['a', 'a', 'b', 'b'], 0])
})
