// Goal: restoring etcd from a snapshot under running managers loses no acknowledged change, and
// the managers never continue with different states.
// Method: replace the data directory of a real etcd with an earlier copy.
import t from 'tap'
import type { EtcdMember } from '../../../../manager/state/etcd/member.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { until } from '../../../daemon/node-fixture.ts'
import { aSecret } from '../store/builders.ts'
import { EtcdGroup } from './group.ts'
import { EtcdProxy, EtcdServer } from './server.ts'

const create = (member: EtcdMember, id: string): Promise<void> =>
  member.store.update(tx => tx.create('secret', aSecret(id, id, 10)))
const secrets = (member: EtcdMember): string[] =>
  member.store.view(tx => tx.list('secret').map(({ id }) => id)).toSorted()

for (const snapshotEntries of [10_000, 2])
  t.test(`the state is written back, with a snapshot every ${snapshotEntries} entries`, async t => {
    const server = await EtcdServer.up(t)
    const group = new EtcdGroup(t, server)
    const first = await group.bootstrap({ snapshotEntries })
    await create(first, 'a')
    const restore = await server.backUp()
    const members = [first, await group.join(2, { snapshotEntries })]
    for (const id of 'bcde') await create(first, id)
    await first.transferLeadership()
    const expected = ['a', 'b', 'c', 'd', 'e']

    for (const id of 'fg') {
      const leader = () => members.find(({ leadership }) => leadership.leader)
      await until(() => leader() !== undefined, 'a leader')
      let reloads = 0
      const stops = members.map(({ store }) => store.watch(({ reset }) => reset && reloads++))
      await restore()
      await until(() => reloads === 2 && leader() !== undefined, 'both members to reload')
      for (const stop of stops) stop()
      await create(leader() as EtcdMember, id)
      expected.push(id)
      const fresh = await group.open(3)
      for (const member of [...members, fresh]) {
        await member.readIndex()
        t.same(secrets(member), expected)
        t.equal(member.status().members.length, 2)
      }
      await fresh.stop()
    }
    t.same(group.fatal, [])
  })

t.test('a manager that returns late does not undo the changes since the restore', async t => {
  const server = await EtcdServer.up(t)
  const proxy = await EtcdProxy.to(t, server)
  const group = new EtcdGroup(t, server)
  const first = await group.bootstrap()
  const etcd = { ...group.options(2).etcd, endpoints: [proxy.endpoint] }
  const away = await group.join(2, { etcd })
  const restore = await server.backUp()
  await create(first, 'lost')
  await away.readIndex()
  proxy.cut()
  await first.stop({ transfer: false })
  await restore()
  const clock = { ...systemClock, now: () => systemClock.now() + 3_600_000 }
  const restarted = await group.open(1, { clock })
  await until(() => restarted.leadership.leader, 'a leader')
  await create(restarted, 'later')
  proxy.heal()
  await until(() => group.fatal.length > 0, 'the returning manager to stop')
  t.match(group.fatal[0]?.message, 'etcd was restored to an older state')
  t.same(secrets(await group.open(3)), ['later'])
})

t.test('a manager that was removed since the snapshot stays removed', async t => {
  const server = await EtcdServer.up(t)
  const group = new EtcdGroup(t, server)
  const first = await group.bootstrap()
  await (await group.join(2)).stop()
  const restore = await server.backUp()
  await first.leave(2)
  await create(first, 'a')
  let isReloaded = false
  t.teardown(first.store.watch(({ reset }) => (isReloaded ||= Boolean(reset))))
  await restore()
  await until(() => isReloaded && first.leadership.leader, 'the member to reload')
  t.equal(first.status().members.length, 1)
})
