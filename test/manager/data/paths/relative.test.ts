// Goal: a relative path in a Compose file maps to a directory if the deploy runs on a node, and to
// a volume otherwise. Later deploys from any machine use the same data.
// Method: run the leader's loops in virtual time, with three nodes that each have their own disk.
import t from 'tap'
import { pathVolumeName } from '../../../../manager/workloads/stack/paths/known-locations.ts'
import { MountType, StackChange, v1 } from '../../../../proto/index.ts'
import { parseCompose } from '../../../../services/compose/parse.ts'
import { pendingTasks } from '../../../compose/placement.ts'
import { SECOND } from '../../world.ts'
import { aPathWorld, constrained, type PathWorld, planOf, service } from './path-world.ts'
import { make } from '../../../../proto/codec.ts'
import { deployRequest } from '../../../../services/compose/request/request.ts'
import { deployStack } from '../../../../manager/api/stack/deploy.ts'

const DB = service('db', ['./data:/data'])

function mountsOf(p: PathWorld, name: string): readonly string[] {
  const [service] = p.world.store.view(tx => tx.byName('service', `shop_${name}`))
  return (service?.spec?.task?.container?.mounts ?? []).map(
    ({ type, source, volumeSubpath, target }) =>
      `${type === MountType.VOLUME ? 'volume ' : ''}${[source, volumeSubpath].filter(Boolean).join('/')} at ${target}`,
  )
}

t.test('deploying on a node creates and uses a directory on that node', async t => {
  const p = await aPathWorld(t, { 'n1 /app/data': 'directory' })
  const text = service('db', ['./data:/data'], 'deploy: { replicas: 2 }')
  t.same(planOf(await p.deploy(text, { on: 'n2' })), ['./data: /app/data on n2 (to be created)'])
  t.same(
    [p.where('db'), p.having('/app/data')],
    [
      ['n2', 'n2'],
      ['n1', 'n2'],
    ],
  )
})

t.test(
  'a writable file or a large read-only directory pins the service to the deploying node',
  async t => {
    const p = await aPathWorld(t, {
      'n3 /app/a.conf': 'file',
      'n3 /app/site': 'directory',
      'n1 /app/site': 'directory',
    })
    await p.deploy(service('a', ['./a.conf:/a']) + service('b', ['./site:/b:ro']), { on: 'n3' })
    t.same([p.where('a'), p.where('b')], [['n3'], ['n3']])
  },
)

t.test('deploying from a remote client uses one volume that all replicas share', async t => {
  const p = await aPathWorld(t)
  const plan = planOf(await p.deploy(service('db', ['./data:/data'], 'deploy: { replicas: 3 }')))
  const [node] = p.where('db')
  t.same(plan, [`./data: volume shop_path-data on ${node}`])
  t.same(
    [p.where('db'), mountsOf(p, 'db')],
    [[node, node, node], ['volume shop_path-data at /data']],
  )
})

t.test(
  'directories and files become volumes when the service is constrained to another node',
  async t => {
    const p = await aPathWorld(t, { 'n1 /app/app.conf': 'file', 'n1 /app/data': 'directory' })
    await p.deploy(service('db', ['./app.conf:/a.conf', './data:/data'], constrained('n2')), {
      on: 'n1',
    })
    t.same(p.where('db'), ['n2'])
    t.same(mountsOf(p, 'db'), [
      `volume ${pathVolumeName('shop', './app.conf')}/app.conf at /a.conf`,
      'volume shop_path-data at /data',
    ])
  },
)

t.test("a client is treated as remote if its node does not have the client's files", async t => {
  const p = await aPathWorld(t)
  await p.deploy(DB, { on: 'n1', files: { '/app/data': 'directory' } })
  t.same(mountsOf(p, 'db'), ['volume shop_path-data at /data'])
})

t.test('nested paths show the same files, in whichever order they are added', async t => {
  const p = await aPathWorld(t)
  const db = service('db', ['./data/db:/db'])
  await p.deploy(db)
  const inner = pathVolumeName('shop', './data/db')
  await p.deploy(db + service('dump', ['./data:/all']) + service('web', ['./data/www:/www']))
  t.same(mountsOf(p, 'db'), [`volume ${inner} at /db`])
  t.same(mountsOf(p, 'dump'), ['volume shop_path-data at /all', `volume ${inner} at /all/db`])
  t.same(mountsOf(p, 'web'), ['volume shop_path-data/www at /www'])
  t.equal(new Set(['db', 'dump', 'web'].flatMap(name => p.where(name))).size, 1)
  await p.deploy(service('web', ['./data/www:/www']))
  t.same(mountsOf(p, 'web'), ['volume shop_path-data/www at /www'])
})

t.test('later deploys from other machines keep the node’s directory', async t => {
  const p = await aPathWorld(t, { 'n3 /other/data': 'directory' })
  await p.deploy(DB, { on: 'n2' })
  for (const from of [{}, { on: 'n1' }, { on: 'n3', directory: '/other' }]) {
    const { steps } = await p.deploy(DB, from)
    t.same(new Set(steps.map(({ change }) => change)), new Set([StackChange.KEEP]))
  }
  await p.remove()
  t.same(planOf(await p.deploy(DB, { directory: '/laptop' })), ['./data: /app/data on n2'])
  t.same(p.where('db'), ['n2'])
})

t.test('later deploys on a node keep the volume', async t => {
  const p = await aPathWorld(t)
  await p.deploy(DB)
  await p.remove()
  await p.deploy(DB, { on: 'n3' })
  t.same([mountsOf(p, 'db'), p.having('/app/data')], [['volume shop_path-data at /data'], []])
})

t.test('a project that was moved to another node runs there', async t => {
  const p = await aPathWorld(t)
  await p.deploy(DB, { on: 'n2' })
  p.disk.clear()
  t.match((await p.deploy(DB)).warnings.join(), '/app/data no longer exists on node n2')
  p.disk.set('n3 /srv/data', 'directory')
  await p.deploy(DB, { on: 'n3', directory: '/srv' })
  await p.world.run(15 * SECOND)
  t.same([p.where('db'), mountsOf(p, 'db')], [['n3'], ['/srv/data at /data']])
})

t.test('a read-only path follows the directory of each release', async t => {
  const p = await aPathWorld(t, { 'n1 /r1/site': 'directory', 'n1 /r2/site': 'directory' })
  const web = service('web', ['./site:/site:ro'])
  await p.deploy(web, { on: 'n1', directory: '/r1' })
  await p.deploy(web, { on: 'n1', directory: '/r2' })
  t.same(mountsOf(p, 'web'), ['/r2/site at /site'])
})

t.test('a stack that 0.2 deployed keeps its path and its tasks', async t => {
  const p = await aPathWorld(t)
  const text = service('db', ['./data:/data'], constrained('n2'))
  // Release 0.2 mounted the client's path on any node, where the engine created it.
  const options = { fileName: 'compose.yml', env: {}, projectName: 'shop', directory: '/app' }
  const stack = parseCompose(`services:\n${text}`, options)
  const request = make(v1.DeployStackRequest, deployRequest(stack, { prune: true, dryRun: false }))
  for (const mount of request.services[0]?.task?.container?.mounts ?? [])
    Object.assign(mount, { source: '/app/data', bindCreateSource: true })
  await p.during(deployStack(p.deps, request, { nodeId: 'test', role: 'local', address: '' }))
  await p.world.run(SECOND)
  p.disk.set('n1 /app/data', 'directory')
  const before = p.tasks('db').map(({ id }) => id)
  t.same(p.having('/app/data'), ['n1', 'n2'])
  await p.forgetPaths()
  t.same(planOf(await p.deploy(text, { on: 'n1' })), ['./data: /app/data on n2'])
  await p.deploy(text, { directory: '/ci/build-7' })
  t.same(
    p.tasks('db').map(({ id }) => id),
    before,
  )
})

t.test(
  'a global service has a volume on each node, and files that cannot reach them are rejected',
  async t => {
    const p = await aPathWorld(t)
    const text = service('agent', ['./state:/state'], 'deploy: { mode: global }')
    t.same(planOf(await p.deploy(text, { on: 'n1' })), [
      './state: volume shop_path-state on the node of each task',
    ])
    t.same(p.where('agent'), ['n1', 'n2', 'n3'])
    const large = service('agent', ['./maps:/maps'], 'deploy: { mode: global }')
    await t.rejects(
      p.deploy(large, { files: { '/app/maps': 'file' } }),
      /cannot copy \.\/maps to every node/,
    )
  },
)

t.test('an absolute path below the project is found on the nodes', async t => {
  const p = await aPathWorld(t, { 'n3 /app/data': 'directory' })
  await p.deploy(service('db', ['/app/data:/data']), { on: 'n1' })
  t.same([p.where('db'), p.having('/app/data')], [['n3'], ['n3']])
})

t.test('different paths never share a volume name', async t => {
  const names = [
    '.',
    '..',
    './a-b',
    './a/b',
    './A-b',
    '../a-b',
    './project',
    `./${'x'.repeat(90)}`,
    './данные',
  ]
  const volumes = names.map(name => pathVolumeName('shop', name))
  t.equal(new Set(volumes).size, names.length)
  for (const volume of volumes) t.match(volume, /^shop_path(?:-[a-z0-9]+){0,4}$/)
})

t.test(
  'the placement check accepts shared data and reports a task that would stay pending',
  async t => {
    const options = { fileName: '/app/compose.yml', env: {}, projectName: 'shop' }
    const check = (services: string) =>
      pendingTasks(parseCompose(`services:\n${services}`, options))
    t.same(
      await check(
        DB + service('web', ['/opt/web:/w']) + service('dump', ['./data:/d:ro', '/opt/web:/w:ro']),
      ),
      [],
    )
    const vpn = service('vpn', [], 'deploy: { replicas: 0 }')
    t.equal(
      (await check(vpn + service('web', ['./data:/d'], 'network_mode: "service:vpn"'))).length,
      2,
    )
  },
)
