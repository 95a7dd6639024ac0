// Goal: groups are found in ordinary stacks, and nowhere else.
// Method: list the groups of small sets of services.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { MountType, type Service, v1 } from '../../../proto/index.ts'
import { groupsOf } from '../../../services/group/group.ts'

function service(
  id: string,
  { image = 'etcd:3', replicas = 1, owner = 'shop', labels = {}, mount = {} } = {},
): Service {
  const mounts = [{ type: MountType.VOLUME, source: id, target: '/data', ...mount }]
  const task = { container: { image, mounts } }
  const spec = { annotations: { name: id, labels }, task, replicated: { replicas } }
  return make(v1.Service, { id, owner, spec })
}
const found = (...all: Service[]) =>
  groupsOf(all, []).map(({ name, services }) => `${name}: ${services.map(({ id }) => id).join('')}`)
const [a, b] = [service('a'), service('b')]

t.test('three services need the same image and their own data at one path', async t => {
  t.same(found(a, b, service('c', { image: 'etcd:4' })), ['etcd: abc'])
  const mounts = [{ source: 'a' }, { target: '/other' }, { readOnly: true }].map(mount => ({
    mount,
  }))
  const others = [{ image: 'redis' }, { owner: 'other' }, { labels: { 'skein.group': 'false' } }]
  for (const change of [...mounts, ...others])
    t.same(found(a, b, service('c', change)), [], JSON.stringify(change))
})

t.test('replicas need data of their own', async t => {
  t.same(found(service('a', { replicas: 2 })), ['a: a'])
  t.same(found(service('a', { replicas: 2 }), service('b', { mount: { source: 'a' } })), [])
  for (const mount of [
    { volumeOptions: { type: 'nfs' } },
    { type: MountType.BIND, source: '/srv' },
  ])
    t.same(found(service('a', { replicas: 2, mount })), [])
})

t.test('a name joins any services of one stack', async t => {
  const labels = { 'skein.group': 'db' }
  const all = [{}, { image: 'redis' }, { owner: 'other' }]
  t.same(found(...all.map((each, at) => service(`${at}`, { labels, ...each }))), [
    'db: 01',
    'db: 2',
  ])
})

t.test("an image's volume joins only services that run the same program", async t => {
  const running = (...commands: string[]) =>
    found(
      ...commands.map((command, at) =>
        make(v1.Service, {
          id: `${at}`,
          owner: 'shop',
          spec: {
            task: { container: { image: 'app', args: command.split(' ') } },
            replicated: { replicas: 1 },
          },
          keptVolumes: { slots: [{ slot: 1, nodeId: 'n1', volumes: { '/data': `v${at}` } }] },
        }),
      ),
    )
  t.same(running('server a.conf', 'server b.conf', 'server --port 3'), ['app: 012'])
  t.same(running('bundle exec puma', 'bundle exec sidekiq', 'bundle exec clock'), [])
})

t.test('replicas that share one copy are no group', async t => {
  const withCopies = (...owners: string[]) => {
    const copies = owners.map(owner => ({ nodeId: 'n1', owner }))
    const volume = make(v1.Volume, { spec: { annotations: { name: 'a' } }, copies })
    return groupsOf([service('a', { replicas: 2 })], [volume]).length
  }
  t.same([withCopies('a.1'), withCopies('a.1', '')], [1, 0])
})
