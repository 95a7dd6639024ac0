// Goal: a sealed copy's tasks survive a restart of their agent, but not its downgrade.
// Method: restart a real worker, on the task files as an agent without the seal decodes them.
import t from 'tap'
import { Storage } from '../../agent/storage.ts'
import { codec, make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { sealConstraint } from '../../services/seal/constraint.ts'
import { advance, aTask } from './builders.ts'
import { complete, type Node, node, stateOf } from './worker-node.ts'

const HEADER_BYTES = 8

const placement = make(v1.Placement, { constraints: [sealConstraint('shop')] })
const ofCopy = { ...aTask(), spec: make(v1.TaskSpec, { ...aTask().spec, placement }) }
const TASKS = [ofCopy, aTask({ id: 't2', slot: 2 })]

/** Assigns both tasks, stops the agent, and returns their states. */
async function run(on: Node): Promise<readonly string[]> {
  on.worker.apply(complete(TASKS))
  await advance(on.clock, 5_000)
  await on.worker.stop()
  return TASKS.map(({ id }) => stateOf(on, id))
}

t.test('only an agent that does not know the seal stops the task of a copy', async t => {
  const first = await node()
  await run(first)
  t.strictSame(await run(await node(first)), ['RUNNING', 'RUNNING'])

  const storage = new Storage({ ...first, dir: '/state' })
  for (const { id } of TASKS) {
    const file = first.fs.files.get(`/state/tasks/${id}`) ?? new Uint8Array()
    await storage.saveTask(codec(v1.Task).decode(file.subarray(HEADER_BYTES)))
  }
  t.strictSame(await run(await node(first)), ['SHUTDOWN', 'RUNNING'])
})
