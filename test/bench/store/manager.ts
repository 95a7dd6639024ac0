// Runs a manager's store in a separate process. The process either handles writes until a snapshot
// is on disk, or starts from a snapshot.
import { monitorEventLoopDelay, performance } from 'node:perf_hooks'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { RaftNode } from 'raft-ts'
import { type Encryption, aesSealer, nodeFs, seedMember } from 'raft-ts/storage'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { StoreStateMachine } from '../../../manager/state/raft/state-machine.ts'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import type { MemoryStore } from '../../../manager/state/store/memory-store.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { systemClock, yieldToEventLoop } from '../../../runtime/clock.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom, systemRandom } from '../../../runtime/random.ts'
import { serveParent } from '../child.ts'
import { aRunningTask } from '../task.ts'

const TASKS = 100_000
const NODES = 1_000
const BATCH = 200
const UPDATES = 20_000
/** Segments are small because this benchmark does not measure the Raft log. */
const SEGMENT_BYTES = 64 * 1024
const IDLE_MS = 300

export interface Question {
  readonly ask: 'serve' | 'restore'
  /** Data directory of the Raft member. */
  readonly dir: string
  /** Encryption key in hexadecimal. */
  readonly key: string
  /** Number of concurrent writers. Each writer has one update in flight at a time. */
  readonly writers: number
}

/** The duration of an operation, and the longest event loop stall during that operation. */
export interface Restored {
  readonly seconds: number
  readonly blockMs: number
}

/** Measurements of the snapshot, and of the store before the snapshot was taken. */
export interface Served extends Restored {
  readonly idleBlockMs: number
  readonly storedKb: number
  readonly viewedKb: number
  readonly updatesPerSecond: number
}

serveParent<Question>(({ ask, dir, key, writers }) => {
  const encrypt = aesSealer(Buffer.from(key, 'hex'), systemRandom)
  return ask === 'serve' ? serve(dir, encrypt, writers) : watched(() => start(dir, encrypt))
})

/** Fills a store and writes its snapshot. */
async function serve(dir: string, encrypt: Encryption, writers: number): Promise<Served> {
  const emptyBytes = heapBytes()
  const store = await filled()
  const storedKb = (heapBytes() - emptyBytes) / TASKS / 1000
  const viewedKb = viewedBytes(store, emptyBytes) / TASKS / 1000
  const idle = await watched(() => new Promise(resume => setTimeout(resume, IDLE_MS)))
  const updated = await watched(() => manyUpdates(store, writers))
  const taken = await watched(() => besideWrites(store, () => written(store, dir, encrypt)))
  return {
    ...taken,
    storedKb,
    viewedKb,
    idleBlockMs: idle.blockMs,
    updatesPerSecond: UPDATES / updated.seconds,
  }
}

/** Returns the combined heap size of the store and the scheduler's view. */
function viewedBytes(store: MemoryStore, emptyBytes: number): number {
  const view = store.view(tx => ClusterView.of(tx))
  const bytes = heapBytes() - emptyBytes
  if (view.nodes.size !== NODES) throw new Error(`the view has ${view.nodes.size} nodes`)
  return bytes
}

function createStore(): MemoryStore {
  return createMemoryStore({ clock: systemClock, random: systemRandom, log: silentLog })
}

async function filled(): Promise<MemoryStore> {
  const store = createStore()
  const random = seededRandom(7)
  await store.update(tx => {
    for (let n = 0; n < NODES; n++) tx.create('node', make(v1.Node, { id: `node-${n}` }))
  })
  for (let at = 0; at < TASKS; at += BATCH) {
    await store.update(tx => {
      for (let n = at; n < at + BATCH; n++) tx.create('task', aRunningTask(random, n, NODES))
    })
  }
  return store
}

/** Runs `work` while writing to the store continuously. */
async function besideWrites(store: MemoryStore, work: () => Promise<void>): Promise<void> {
  const ids = store.view(tx => tx.list('task').slice(0, 1_000)).map(task => task.id)
  let isOver = false
  const writing = (async () => {
    for (let n = 0; !isOver; n++) {
      await touch(store, ids[n % ids.length] ?? '', n)
      await new Promise(resume => setImmediate(resume))
    }
  })()
  try {
    await work()
  } finally {
    isOver = true
    await writing
  }
}

function touch(store: MemoryStore, id: string, n: number): Promise<void> {
  return store.update(tx => {
    const task = tx.get('task', id)
    if (task?.status) tx.update('task', { ...task, status: { ...task.status, observedAtMs: n } })
  })
}

/** Writes a snapshot as Raft's snapshot store does: framed, encrypted, verified, synced. */
async function written(store: MemoryStore, dir: string, encrypt: Encryption): Promise<void> {
  const data = await new StoreStateMachine(store, systemClock).snapshot()
  await seedMember({
    fs: nodeFs,
    dir,
    encrypt,
    self: { id: 1, address: '', learner: false },
    index: store.version,
    term: 1,
    removed: [],
    data,
    pause: () => yieldToEventLoop(systemClock),
  })
}

/** Performs all startup work that a manager must do before it can serve requests. */
async function start(dir: string, encrypt: Encryption): Promise<void> {
  const store = createStore()
  await RaftNode.open({
    id: 1,
    dir,
    fs: nodeFs,
    clock: systemClock,
    random: Math.random,
    stateMachine: new StoreStateMachine(store, systemClock),
    send: () => undefined,
    encrypt,
    segmentBytes: SEGMENT_BYTES,
    onFatal: error => {
      throw error
    },
  })
  const { task } = store.counts()
  if (task !== TASKS) throw new Error(`${task} tasks were restored`)
}

async function manyUpdates(store: MemoryStore, writers: number): Promise<void> {
  const ids = store.view(tx => tx.list('task')).map(task => task.id)
  const worker = async (first: number): Promise<void> => {
    for (let n = first; n < UPDATES; n += writers) await touch(store, ids[n] ?? '', n)
  }
  await Promise.all(Array.from({ length: writers }, (_, first) => worker(first)))
}

async function watched(work: () => Promise<unknown>): Promise<Restored> {
  collect()
  // The histogram records the time between its timer callbacks, so the sampling interval is not
  // counted as part of a stall.
  const delay = monitorEventLoopDelay({ resolution: 1 })
  delay.enable()
  const startMs = performance.now()
  await work()
  const seconds = (performance.now() - startMs) / 1000
  await new Promise(resume => setTimeout(resume, 5))
  delay.disable()
  return { seconds, blockMs: delay.max / 1e6 }
}

function heapBytes(): number {
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

function collect(): void {
  setFlagsFromString('--expose_gc')
  ;(runInNewContext('gc') as () => void)()
}
