// Goal: two replicas never open one database, and replicas of other programs still share volumes.
// Method: run the leader's loops in virtual time, with three replicas on two nodes.
import t from 'tap'
import { MountType } from '../../../../proto/index.ts'
import { aWorld } from '../../world.ts'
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
