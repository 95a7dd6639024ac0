// Goal: tasks are unchanged after being written to a snapshot and read back, and the parts that
// they share are written only once.
// Method: encode and decode fixed and random tasks, and decode data in earlier formats.
import * as fc from 'fast-check'
import protobuf from 'protobufjs/minimal.js'
import t from 'tap'
import { decodeSnapshot } from '../../../../manager/state/store/snapshot.ts'
import { equal } from '../../../../runtime/equal.ts'
import { TaskReader, TaskWriter } from '../../../../manager/state/store/task-codec.ts'
import { codec, make } from '../../../../proto/codec.ts'
import { type Task, v1 } from '../../../../proto/index.ts'

const TASK_TAG = (6 << 3) | 2

/** Decodes all tasks from a snapshot's parts, and counts the shared template entries. */
function readAll(bytes: Uint8Array): { readonly tasks: readonly Task[]; readonly common: number } {
  const parts = protobuf.Reader.create(bytes)
  const reader = new TaskReader()
  const tasks: Task[] = []
  let common = 0
  while (parts.pos < parts.len) {
    if (parts.uint32() === TASK_TAG) tasks.push(reader.read(parts, parts.uint32() + parts.pos))
    else {
      reader.addCommon(parts.bytes())
      common += 1
    }
  }
  return { tasks, common }
}

t.test('common parts of a service’s tasks are written once', async t => {
  const { spec } = make(v1.Task, { spec: { container: { image: 'web:1', env: ['A=1'] } } })
  const web = { ...make(v1.Task, { id: 'a', serviceId: 'web', slot: 1, nodeId: 'n' }), spec }
  const relabelled = { ...web, serviceLabels: { x: 'y' }, specVersion: 2 }
  const list = [
    web,
    { ...web, id: 'b', slot: 2 },
    make(v1.Task, { id: 'c', serviceLabels: { x: 'y' }, crashCount: 3 }),
    make(v1.Task, { id: 'd', spec: {}, startAfterMs: 2 ** 40 }),
    { ...relabelled, id: 'e', slot: 3 },
    { ...web, id: 'f', slot: 4 },
    { ...relabelled, id: 'g', slot: 5 },
  ]
  const writer = new TaskWriter()
  const bytes = Buffer.concat([
    writer.encode(list.slice(0, 2), TASK_TAG),
    writer.encode(list.slice(2), TASK_TAG),
  ])
  const { tasks, common } = readAll(bytes)
  t.strictSame(tasks, list)
  t.equal(common, 4, 'one shared entry per generation, even when generations are interleaved')
  t.equal(tasks[0]?.spec, tasks[5]?.spec)
  const message = codec(v1.StoreSnapshot).decode(bytes)
  t.equal(message.commonTasks.length, 4, 'the generated codec agrees')
  t.throws(
    () => readAll(writer.encode([web], TASK_TAG)),
    /shared entry 1, but the snapshot has only 0/,
  )
})

t.test('snapshots of former formats are read as well', async t => {
  const spec = { container: { image: 'web:1' } }
  const tasks = ['a', 'b'].map(id => make(v1.Task, { id, spec, serviceLabels: { of: id } }))
  const snapshots = codec(v1.StoreSnapshot)
  const first = snapshots.encode(make(v1.StoreSnapshot, { format: 1, tasks }))
  const read = decodeSnapshot(first).tables.of('task').list()
  t.strictSame(read, tasks)
  t.equal(read[0]?.spec, read[1]?.spec, 'equal specs are one object')

  const NUMBER_1 = [0xf8, 0x01, 1]
  const withNumbers = tasks.map(task => {
    const bytes = codec(v1.Task).encode({ ...task, spec: null })
    return Buffer.concat([Buffer.of(TASK_TAG, bytes.length + 3), bytes, Buffer.from(NUMBER_1)])
  })
  const second = Buffer.concat([
    snapshots.encode(make(v1.StoreSnapshot, { format: 2, taskSpecs: [spec] })),
    ...withNumbers,
  ])
  t.strictSame(decodeSnapshot(second).tables.of('task').list(), tasks)

  const later = snapshots.encode(make(v1.StoreSnapshot, { format: 4 }))
  t.throws(() => decodeSnapshot(later), {
    code: 'FailedPrecondition',
    message: /format version 4.*up to 3/,
  })
})

t.test('tasks are decoded as they were encoded, for all fields and neighbours', async () => {
  const few = <T>(...values: T[]) => fc.constantFrom(...values)
  const address = fc.record({
    networkId: few('n1', 'n2'),
    address: few('10.0.0.1/16', '10.0.0.2/16'),
  })
  const task = fc.record({
    id: few('t1', 't2', 't3'),
    serviceId: few('web', 'web', 'api'),
    slot: few(1, 300),
    nodeId: few('', 'node-1', 'node-2'),
    status: few(undefined, { state: 512, message: 'started' }, { state: 512, observedAtMs: 7 }),
    networks: fc.array(address, { maxLength: 3 }),
    serviceLabels: few({}, {}, { a: 'b' }),
    spec: few({ container: { image: 'web:1' } }, { container: { image: 'web:2' } }),
  })
  await fc.assert(
    fc.property(fc.array(task, { maxLength: 12 }), list => {
      const given = list.map(({ status, ...init }) =>
        make(v1.Task, { ...init, ...(status && { status }) }),
      )
      const { tasks } = readAll(new TaskWriter().encode(given, TASK_TAG))
      return (
        equal(tasks, given) &&
        tasks.every((task, n) => Object.keys(task).join() === Object.keys(given[n] ?? {}).join())
      )
    }),
    { numRuns: 300 },
  )
})
