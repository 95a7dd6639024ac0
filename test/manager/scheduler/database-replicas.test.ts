// Goal: two replicas never open one database, and replicas of other programs still share volumes.
// Method: run the leader's loops in virtual time, with three replicas on two nodes.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../../proto/index.ts'
import { aTask, aWorld } from '../world.ts'
import { mounting, volumeOn } from './data-world.ts'

for (const [name, image, source, target, args, expected] of [
  ['an image that extends PostgreSQL', 'shop-db', 'db', '/var/lib/postgresql/data', [], 2],
  ['NATS', 'nats:2', 'db', '/data', ['-js', '-sd', '/data', '-n', '$HOSTNAME'], 2],
  ['Redis in another image', 'tools', 'db', '/data', ['redis-server'], 2],
  ['a database whose volume has one copy', 'redis:8', 'shared', '/data', [], 1],
  ['a volume for each slot', 'redis:8', 'db-{{.Task.Slot}}', '/data', [], 3],
  ['a variable in the directory', 'redis:8', 'db', '/data', ['--dir', '/data/$HOSTNAME'], 2],
  ['Redis in a script', 'tools', 'db', '/data', ['sh', '-c', 'redis-server --port 1'], 2],
  ['a client of Redis', 'tools', 'db', '/data', ['sh', '-c', 'work -h redis-server'], 3],
  ["a database's configuration", 'redis:8', 'db', '/etc/redis', [], 3],
  ['uploads', 'shop-web', 'db', '/data', [], 3],
] as const)
  t.test(`${name}: ${expected} of 3 replicas run`, async t => {
    const world = await aWorld(t, ['n1', 'n2'])
    const container = { image, args, mounts: [{ type: MountType.VOLUME, source, target }] }
    const service = mounting('db', [], { replicas: 3, container })
    await world.store.update(tx => {
      tx.create('volume', volumeOn('shared', 'n1'))
      tx.create('service', service)
    })
    await world.run(1_000)
    t.equal(world.running(service.id).length, expected)
    const pending = world.store.view(tx => tx.list('task')).filter(({ nodeId }) => nodeId === '')
    for (const { status } of pending) t.match(status?.error, /would write to one database/)
  })

for (const [files, databases, crashes, expected] of [
  ['a database for each replica', 'a\nb\nc', 1, 3],
  ['a database for each replica', 'a\nb\nc', 3, 3],
  ['no known files', undefined, 1, 3],
  ['a single database', '.', 1, 2],
] as const)
  t.test(`${files}: ${crashes} of 3 replicas on one copy crash, and ${expected} run`, async t => {
    const world = await aWorld(t, ['n1'])
    const mounts = [{ type: MountType.VOLUME, source: 'shared', target: '/data' }]
    const service = mounting('db', [], { replicas: 4, container: { image: 'redis:8', mounts } })
    const marks = [make(v1.DataMark, { nodeId: 'n1', ...(databases && { databases }) })]
    // An earlier release has placed three replicas together. The fourth would be an added writer.
    await world.store.update(tx => {
      tx.create('volume', { ...volumeOn('shared', 'n1'), marks })
      tx.create('service', service)
      for (const slot of [1, 2, 3]) {
        const status = { state: TaskState.ASSIGNED }
        tx.create('task', aTask(service, { id: `old${slot}`, slot, nodeId: 'n1', status }))
      }
    })
    await world.run(61_000)
    t.equal(world.running(service.id).length, 3)
    for (const task of world.running(service.id).slice(0, crashes))
      world.agent('n1').report(task, TaskState.FAILED)
    await world.run(10_000)
    const slots = world.running(service.id).map(({ slot }) => slot)
    t.equal(slots.filter(slot => slot < 4).length, expected)
    if (crashes === 1) t.notOk(slots.includes(4))
  })
