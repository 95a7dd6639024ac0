// Goal: a client receives responses in the format of its own API version, regardless of which
// version was used to query the engine.
// Method: convert responses from current and old engines, for client versions just before and just
// after each API change.
import t from 'tap'
import {
  translateRequestPath,
  variesByApiVersion,
  toApiVersion,
} from '../../../services/docker/api-compat.ts'

const read = (minor: number, path: string, json: unknown): unknown =>
  toApiVersion(json, path, `1.${minor}`)

t.test('old CLIs can list untagged images', async t => {
  const today = [{ Id: 'a', RepoTags: [], RepoDigests: [], Size: 7, Containers: 2 }]
  const old = [{ Id: 'a', RepoTags: ['<none>:<none>'], RepoDigests: ['<none>@<none>'], Size: 7 }]
  const path = '/images/json?all=1'
  t.same(read(41, path, today), [{ ...old[0], VirtualSize: 7, Containers: -1 }])
  t.same(read(51, path, today), today)
  t.same(read(51, path, old), [{ Id: 'a', RepoTags: [], RepoDigests: [], Size: 7 }])
  t.match(read(41, '/system/df', { Images: today, Volumes: [] }), {
    Images: [{ VirtualSize: 7 }],
    Volumes: { length: 0 },
  })
})

t.test('an image’s configuration is where docker-compose 1 expects it', async t => {
  const image = { Id: 'a', Size: 7, Config: { Volumes: { '/data': {} } } }
  const path = '/images/registry:5000/team/app:1/json'
  t.match(read(40, path, image), { ContainerConfig: image.Config, VirtualSize: 7, Container: '' })
  t.same(read(45, path, image), image)
})

t.test('before 1.45 the short id is among the aliases on user networks', async t => {
  const Networks = { bridge: { Aliases: null }, front: { Aliases: ['web', 'host1'] } }
  const container = {
    Id: 'c0ffee'.padEnd(64, '0'),
    Config: { Hostname: 'host1' },
    NetworkSettings: { Networks },
  }
  t.match(read(44, '/containers/web/json', container), {
    NetworkSettings: {
      Networks: { bridge: { Aliases: null }, front: { Aliases: ['web', 'host1', 'c0ffee000000'] } },
    },
  })
  t.same(read(45, '/containers/web/json', container), container)
})

t.test('passes through responses that are the same in every API version', async t => {
  t.notOk(variesByApiVersion('/containers/web/logs'))
  t.equal(read(24, '/events', 'text'), 'text')
  t.equal(read(24, '/images/json', undefined), undefined)
})

t.test('a prune by an old client includes named volumes', async t => {
  const filters = encodeURIComponent('{"label":["a"]}')
  const asked = new URLSearchParams(
    translateRequestPath(`/volumes/prune?filters=${filters}`, '1.41').split('?')[1],
  )
  t.same(JSON.parse(asked.get('filters') ?? ''), { label: ['a'], all: ['true'] })
  t.equal(translateRequestPath('/volumes/prune', '1.42'), '/volumes/prune')
  t.equal(translateRequestPath('/images/prune?a=1', '1.24'), '/images/prune?a=1')
})
