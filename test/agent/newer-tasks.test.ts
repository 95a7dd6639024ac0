// Goal: a service container that is newer than a restored backup is kept and reported, and is never
// a second writer.
// Method: run the real worker against a simulated engine, in virtual time.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { MountType, type Task, v1 } from '../../proto/index.ts'
import { advance, aTask } from './builders.ts'
import { complete, type Node, node, reported, stateOf } from './worker-node.ts'

const task = (id: string, version: number, createdAtMs: number): Task => ({
  ...aTask({ id, serviceId: id, serviceName: id }),
  meta: make(v1.Meta, { version, createdAtMs }),
  spec: make(v1.TaskSpec, {
    container: {
      image: 'db',
      mounts: [{ type: MountType.BIND, source: '/srv/db', target: '/db' }],
    },
  }),
})
const [OLDER, NEWER, LATER] = [task('older', 10, 1), task('newer', 11, 2), task('later', 99, 6)]

async function connect(on: Node, ...tasks: Task[]): Promise<Node> {
  on.objects.setNode(make(v1.Node, { id: 'n1', lostChanges: { afterVersion: 10, untilMs: 5 } }))
  on.worker.sessionOpened()
  on.worker.apply(complete(tasks))
  await advance(on.clock, 2_000)
  return on
}

t.test('only the newer container is kept, until the user removes it', async t => {
  const first = await connect(await connect(await node(), OLDER, NEWER, LATER))
  await connect(first)
  await first.worker.stop()
  const on = await connect(await node(first))
  t.same(
    [...on.engine.containers].map(([id, { phase }]) => [id, phase]),
    [['newer', 'exited']],
  )
  t.match(on.newer.at(-1), /^\S+$/)
  on.engine.containers.delete('newer')
  await advance(on.clock, 40_000)
  t.same([on.newer.at(-1), on.fs.files.has('/state/tasks/newer')], ['', false])
})

t.test('a restarted agent reports its tasks, except those that the managers dropped', async t => {
  const first = await connect(await node(), NEWER)
  await first.worker.stop()
  const on = await node(first)
  t.same(on.worker.work()?.taskIds, ['newer'])
  t.same((await connect(on)).worker.work()?.taskIds, [])
})

t.test('another writer waits until it has stopped', async t => {
  const on = await connect(await node(), NEWER)
  on.engine.setTimes({ stopMs: 5_000 })
  await connect(on, LATER)
  t.equal(stateOf(on, 'later'), 'STARTING')
  await advance(on.clock, 6_000)
  t.same([stateOf(on, 'later'), on.engine.containers.get('newer')?.phase], ['RUNNING', 'exited'])
})

t.test('managers that are restored from a later backup learn that it has stopped', async t => {
  const on = await connect(await connect(await connect(await node(), NEWER)), NEWER)
  t.same([reported(on, 'newer').at(-1), on.newer.at(-1)], ['SHUTDOWN', ''])
})

for (const isOfFormerNode of [true, false])
  t.test(
    `a host without task files keeps it as ${isOfFormerNode ? 'a new' : 'the same'} node`,
    async t => {
      const first = await connect(await node(), NEWER)
      await first.worker.stop()
      await first.fs.remove('/state')
      for (const each of first.engine.containers.values()) each.listing = { isOfFormerNode }
      const on = await node(first)
      if (isOfFormerNode) on.worker.apply(complete([]))
      else await connect(on)
      await advance(on.clock, 70_000)
      t.equal(on.engine.containers.get('newer')?.phase, 'exited')
    },
  )
