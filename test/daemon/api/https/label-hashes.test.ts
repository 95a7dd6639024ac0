// Goal: password hashes in labels require the "secrets" permission, and survive an update by a user
// who cannot see them.
// Method: read a service through both APIs, with a fake engine, and send the spec back.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { NodeState, type ServiceSpec, TaskState, v1 } from '../../../../proto/index.ts'
import { aTask } from '../../../manager/api/fixture.ts'
import { startTeams } from './teams.ts'

const hash = (letter: string): string => `{SHA}private${letter.repeat(20)}=`
const USERS = 'traefik.http.middlewares.staff.basicAuth.users'
const labels = {
  [USERS]: `ada:${hash('a')}, bob:${hash('b')}`,
  'traefik.http.middlewares.old.digestauth.users': 'ada:realm:private',
  'traefik.frontend.auth.basic': `ada:${hash('c')}`,
  'skein.route.admin': `shop.test,"basic_auth=ada:${hash('d')}",Basic-Auth=bob:${hash('e')},tls=off`,
}
const ID = 'c'.repeat(64)

function engine(line: string): unknown {
  const Labels = { ...labels, 'io.skein.task.id': 'task' }
  const row = {
    Id: ID,
    Names: ['/web'],
    Created: 1,
    Labels,
    NetworkSettings: {},
    RepoTags: ['a:1'],
  }
  if (/^GET \/(containers|images)\/json/.test(line)) return [row]
  if (line.startsWith('GET /system/df')) return { Containers: [row], Images: [row] }
  if (line.startsWith('GET /events'))
    return { Type: 'container', Actor: { ID, Attributes: Labels }, timeNano: 2_000_000_000 }
  return line.startsWith('GET /containers/') ? { Id: ID, Config: { Labels } } : undefined
}

async function setUp(t: Test) {
  const teams = await startTeams(t, engine)
  const task = { container: { image: 'web:1', labels } }
  await teams.admin.save('shop', 'shop_web', { labels, task })
  return teams
}

t.test('every read hides the hashes', async t => {
  const { admin, userOf, store, service, ask } = await setUp(t)
  const { id: serviceId, spec } = service('shop_web')
  await store.update(tx => {
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING, container: { containerId: ID } })
    const fields = {
      serviceId,
      nodeId: 'm1',
      spec: spec?.task ?? null,
      serviceLabels: labels,
      status,
    }
    tx.create('task', aTask('task', fields))
    tx.update('node', {
      ...tx.resolve('node', 'm1'),
      description: make(v1.NodeDescription, { hostname: 'm1', engine: {} }),
      status: make(v1.NodeStatus, { state: NodeState.NODE_READY }),
    })
  })
  const viewer = await userOf('viewer')
  const check = async (what: string, read: (user: typeof admin) => Promise<unknown>) => {
    t.match(JSON.stringify(await read(admin)), 'private', `${what} as an admin`)
    const shown = JSON.stringify(await read(viewer))
    t.notMatch(shown, 'private', what)
    t.match(shown, 'ada:(hidden), bob:(hidden)', what)
  }
  for (const method of ['getService', 'listRevisions'])
    await check(method, user => user.call(method, { id: 'shop_web' }))
  await check('listTasks', user => user.call('listTasks', {}))
  const paths = `services tasks containers/json containers/${ID}/json images/json system/df events?since=1&until=3`
  for (const path of paths.split(' '))
    await check(path, ({ token }) => ask(`GET /${path}`, { token }))
})

t.test('an update keeps the hashes of the users that it lists', async t => {
  const { shop, service } = await setUp(t)
  const before = service('shop_web').spec
  const response = await shop.call('getService', { id: 'shop_web' })
  const { spec } = (response as { service: { spec: ServiceSpec } }).service
  await shop.call('updateService', { id: 'shop_web', spec })
  t.same(service('shop_web').spec, before)
  const setUsers = (users: string) => shop.save('shop', 'shop_web', { labels: { [USERS]: users } })
  await setUsers(`bob:(hidden),eve:${hash('f')}`)
  t.equal(service('shop_web').spec?.annotations?.labels[USERS], `bob:${hash('b')},eve:${hash('f')}`)
  await t.rejects(setUsers('joe:(hidden)'), /user joe .* no stored value/)
})
