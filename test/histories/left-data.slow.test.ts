// Goal: an edit that takes a path or an anonymous volume from a service has a mark and an event.
// Method: deploy through the real CLI to a simulated node, and compare with the volumes it mounts.
import t, { type Test } from 'tap'
import { aCluster } from './cluster.ts'

const FAIL_ON = ['--dry-run', '--fail-on', 'data-left-behind']

async function deployed(t: Test, { isOnNode = true, image = 'app:1', target = '/data' } = {}) {
  const cluster = await aCluster(t, { nodes: [{}] })
  for (const node of cluster.nodes) {
    node.imageVolumes.set('declares:1', ['/data'])
    if (isOnNode) node.builtImages.add(image).add('app:2')
  }
  const deploy = (keys: object, ...flags: readonly string[]) => {
    const file = { services: { db: { image, ...keys } }, volumes: { named: {} } }
    return cluster.deploy({ 'compose.yml': JSON.stringify(file) }, ...flags)
  }
  const volumes = () =>
    cluster.running(cluster.store.view(tx => tx.resolve('service', 'app_db').id))[0]?.status
      ?.anonymousVolumes?.names ?? {}
  const events = () =>
    cluster.store.events.filter(({ action }) => ['volume-lost', 'data-unmounted'].includes(action))
  await deploy({ volumes: [target] })
  return { cluster, deploy, volumes, events, name: volumes()[target] ?? 'none' }
}

const EDITS = {
  'another target': { volumes: ['/data2'] },
  'no mount': {},
  'another target and image': { image: 'app:2', volumes: ['/data2'] },
  'a named volume in its place': { volumes: ['named:/data'] },
}
for (const isOnNode of [true, false])
  for (const [edit, keys] of Object.entries(EDITS))
    t.test(`${edit} (the node lists the image: ${isOnNode})`, async t => {
      const { cluster, deploy, volumes, events, name } = await deployed(t, { isOnNode })
      const plan = await deploy(keys, ...FAIL_ON)
      t.equal(plan.exit, 10)
      t.match(plan.output.match(/! data left behind.*/g), { length: 1, 0: name })
      t.equal((await deploy(keys)).exit, 0)
      t.match(
        events().map(each => JSON.stringify(each)),
        { length: 1, 0: name },
      )
      t.equal((await deploy({ ...keys, environment: ['A=1'] }, ...FAIL_ON)).exit, 0)
      t.equal((await cluster.skein('stack', 'rollback', 'app')).exit, 0)
      t.same(volumes(), { '/data': name })
    })

t.test('a volume that the image declares too stays, and is not marked', async t => {
  const { deploy, volumes, events, name } = await deployed(t, { image: 'declares:1' })
  t.equal((await deploy({}, '--fail-on', 'data-left-behind')).exit, 0)
  t.same([volumes(), events()], [{ '/data': name }, []])
})

t.test('an added volume, or another spelling of the target, is not marked', async t => {
  const { deploy } = await deployed(t)
  t.equal((await deploy({ volumes: ['/data/', '/more'] }, ...FAIL_ON)).exit, 0)
})

for (const [image, data] of [
  ['app:1', []],
  ['declares:1', ['data: anonymous volume at /data on n1']],
] as const)
  t.test(`the plan lists the old target only if it stays mounted (${image})`, async t => {
    const { deploy } = await deployed(t, { image })
    const moved = await deploy({ volumes: ['/data2'] })
    t.same(moved.output.match(/data: .*/g) ?? [], data)
    const next = await deploy({ volumes: ['/data2'], environment: ['A=1'] }, '--dry-run')
    t.match(next.output, /data: .*\/data2 on n1/)
    t.equal(/data: .*\/data on n1/.test(next.output), data.length > 0)
  })

t.test('a database is marked, and not rejected', async t => {
  const { deploy } = await deployed(t, { image: 'postgres:17', target: '/var/lib/postgresql/data' })
  t.match(await deploy({ volumes: ['/data2'] }), { exit: 0, output: '! data left behind' })
})

for (const isRemote of [false, true])
  for (const source of ['./up', '/opt/up'])
    for (const volumes of [[`${source}3:/u`], []])
      t.test(`${source} becomes [${volumes.join()}] (remote client: ${isRemote})`, async t => {
        const cluster = await aCluster(t, { isRemote, nodes: [{}], parentDirectory: '/tmp' })
        const file = (list: readonly string[]) => ({
          'compose.yml': JSON.stringify({ services: { web: { image: 'web:1', volumes: list } } }),
        })
        await cluster.deploy({ ...file([`${source}:/u`]), 'up/photo': 'data' })
        const output = /! data left behind: .*up is no longer mounted at \/u/
        t.match(await cluster.deploy(file(volumes), ...FAIL_ON), { exit: 10, output })
        t.equal((await cluster.deploy(file(volumes))).exit, 0)
        t.equal(cluster.store.events.filter(({ action }) => action === 'data-unmounted').length, 1)
      })

for (const mode of ['replicated', 'global'])
  for (const [source, isData] of [
    ['./up', true],
    ['/tmp/up', false],
    ['/run/up', false],
  ] as const)
    t.test(`a ${mode} service in /tmp mounts ${source} (data: ${isData})`, async t => {
      const cluster = await aCluster(t, { nodes: [{}], parentDirectory: '/tmp' })
      const deploy = (volumes: readonly string[]) => {
        const services = { web: { image: 'web:1', volumes, deploy: { mode } } }
        return cluster.deploy({ 'compose.yml': JSON.stringify({ services }) })
      }
      t.equal(/data: path .*up/.test((await deploy([`${source}:/u`])).output), isData)
      const moved = await deploy([`${source}:/v`])
      if (mode === 'replicated') t.equal(moved.output.includes('! data left behind'), isData)
      t.equal((await deploy([])).exit, 0)
      const hasEvent = cluster.store.events.some(({ action }) => action === 'data-unmounted')
      t.equal(hasEvent, isData)
    })
