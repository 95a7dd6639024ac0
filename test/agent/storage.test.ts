// Goal: tasks and tables are read back from disk as they were written, and corruption affects only
// one file.
// Method: run the real storage on in-memory files that are randomly modified and truncated.
import * as fc from 'fast-check'
import t from 'tap'
import { Storage } from '../../agent/storage.ts'
import { TaskJournal } from '../../agent/task-journal.ts'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { aTask } from './builders.ts'

function setUp() {
  const fs = new MemoryFs()
  const log = new MemoryLog()
  return { fs, log, storage: new Storage({ fs, log, dir: '/state' }) }
}

t.test('saved tasks and tables are loaded', async t => {
  const { storage } = setUp()
  const task = aTask({
    desiredState: TaskState.SHUTDOWN,
    status: { state: TaskState.RUNNING, message: 'ü' },
  })
  await storage.saveTask(task)
  t.strictSame(await storage.loadTasks(), [task])
  const networks = [
    make(v1.NetworkTable, { networkId: 'n', vni: 4097, subnet: '10.0.0.0/24', sealed: true }),
  ]
  const peers = [make(v1.NodePeer, { nodeId: 'n2', address: '10.0.0.2' })]
  await storage.saveNetworks({ networks, peers })
  const stored = await storage.loadNetworks()
  t.strictSame(stored.networks, networks)
  t.strictSame(stored.peers, peers)
  await storage.removeTask('t1')
  t.strictSame(await storage.loadTasks(), [])
})

t.test('an empty disk is not an error', async t => {
  const { storage, log } = setUp()
  t.strictSame(await storage.loadTasks(), [])
  t.strictSame((await storage.loadNetworks()).networks, [])
  t.strictSame(log.lines, [])
})

t.test('logs a corrupt file and loses only that file', async () => {
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.integer({ min: 1, max: 255 }),
      fc.boolean(),
      async (where, flip, cut) => {
        const { fs, log, storage } = setUp()
        await storage.saveTask(aTask())
        await storage.saveTask(aTask({ id: 't2' }))
        const bytes = fs.files.get('/state/tasks/t1') ?? new Uint8Array()
        const at = where % bytes.length
        bytes[at] = (bytes[at] ?? 0) ^ flip
        if (cut) fs.files.set('/state/tasks/t1', bytes.subarray(0, at))
        const loaded = await storage.loadTasks()
        return loaded.length === 1 && loaded[0]?.id === 't2' && log.lines.length === 1
      },
    ),
  )
})

t.test('ignores a file that is named after a different task', async t => {
  const { fs, storage } = setUp()
  await storage.saveTask(aTask())
  fs.files.set('/state/tasks/other', fs.files.get('/state/tasks/t1') ?? new Uint8Array())
  t.strictSame(
    (await storage.loadTasks()).map(task => task.id),
    ['t1'],
  )
})

t.test(
  'the journal writes the latest state even if it changes during a write, and handles a full disk',
  async t => {
    const { fs, log, storage } = setUp()
    const journal = new TaskJournal(storage, log, new SimClock())
    const first = journal.save(aTask())
    for (const slot of [2, 3, 4]) void journal.save(aTask({ slot }))
    await first
    await journal.settled()
    t.equal((await storage.loadTasks())[0]?.slot, 4)
    await journal.save(aTask({ slot: 5 }))
    t.equal((await storage.loadTasks())[0]?.slot, 5, 'a later save causes a separate write')
    fs.write = async () => {
      throw new Error('ENOSPC')
    }
    await t.resolves(journal.save(aTask()))
    t.match(log.lines.at(-1)?.fields, { error: 'ENOSPC' })
    await journal.remove('t1')
    t.strictSame(await storage.loadTasks(), [])
  },
)

t.test('batches deferred changes into one write, and flushes them on stop', async t => {
  const { fs, log, storage } = setUp()
  const clock = new SimClock()
  const journal = new TaskJournal(storage, log, clock)
  const slots = async (): Promise<number[]> =>
    (await storage.loadTasks()).map(({ slot }) => slot).toSorted((a, b) => a - b)
  const write = fs.write.bind(fs)
  let writes = 0
  fs.write = (...given) => {
    writes += 1
    return write(...given)
  }
  for (const slot of [1, 2]) journal.saveSoon(aTask({ slot }))
  t.strictSame(await slots(), [])
  clock.advance(2_000)
  await journal.settled()
  t.strictSame([await slots(), writes], [[2], 1])
  journal.saveSoon(aTask({ slot: 3 }))
  await journal.save(aTask({ slot: 4 }))
  clock.advance(2_000)
  await journal.settled()
  t.strictSame(
    [await slots(), writes],
    [[4], 2],
    'an immediate write supersedes the deferred state',
  )
  journal.saveSoon(aTask({ id: 't2', slot: 5 }))
  await journal.settled()
  t.strictSame(await slots(), [4, 5])
  journal.saveSoon(aTask({ slot: 6 }))
  await journal.remove('t1')
  clock.advance(2_000)
  await journal.settled()
  t.strictSame(await slots(), [5])
})
