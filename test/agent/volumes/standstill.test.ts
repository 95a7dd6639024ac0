// Goal: containers that stand still for a backup continue after it, also when the agent restarted
// meanwhile.
// Method: one agent's half with volumes in directories; a user of the volume is a name in a set.
import t from 'tap'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import { resumeAll, whileStopped } from '../../../agent/volumes/standstill.ts'
import { twoNodes } from './two-nodes.ts'

t.test(
  'a standalone container is stopped for the work, and started again after a failure',
  async t => {
    const [side] = await twoNodes(t)
    const { signal } = new AbortController()
    const { users } = side.volumes
    users.add('box')
    const seen = await whileStopped(side, 'db', signal, async () => [...users])
    t.same(seen, [])
    t.same([...users], ['box'])
    const failing = whileStopped(side, 'db', signal, () => Promise.reject(new Error('no space')))
    await t.rejects(failing, { message: 'no space' })
    t.same([...users], ['box'])
  },
)

t.test('a restarted agent starts what was stopped', async t => {
  const [side] = await twoNodes(t)
  const { users } = side.volumes
  users.add('box')
  void whileStopped(side, 'db', new AbortController().signal, () => new Promise(() => undefined))
  while (users.size > 0) await new Promise(resume => setTimeout(resume, 5))
  await resumeAll(side)
  t.same([...users], ['box'])
})

t.test('resuming is retried while the engine is absent, and ends with its success', async t => {
  const [side] = await twoNodes(t)
  const record = `${side.stateDir}/stopped/db`
  await side.fs.write(record, 'box')
  const absent = { ...side.volumes, start: () => Promise.reject(new Error('connect ENOENT')) }
  const deps = { ...side, volumes: absent as typeof side.volumes }
  const orders = new VolumeOrders(deps)
  await t.rejects(orders.resume(), { message: 'connect ENOENT' })
  deps.volumes = side.volumes
  await orders.resume()
  t.same([...side.volumes.users], ['box'])
  await side.fs.write(record, 'other')
  await orders.resume()
  t.same([...side.volumes.users], ['box'], 'the containers of a later backup stay stopped')
})
