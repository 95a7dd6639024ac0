// Goal: no service starts without its data unannounced when its image moves or drops a VOLUME.
// Method: deploy through the real CLI to a simulated node, whose images declare volumes.
import t, { type Test } from 'tap'
import { aCluster } from './cluster.ts'

const [OLD, NEW] = ['/var/lib/postgresql/data', '/var/lib/postgresql']
const IMAGES = {
  'postgres:17': [OLD],
  'postgres:18': [NEW],
  'app:1': ['/state'],
  'app:2': [],
  'app:3': ['/files/sub'],
  'app:4': ['/elsewhere'],
}

async function aStack(t: Test, { isOnNode }: { readonly isOnNode: boolean }) {
  const cluster = await aCluster(t, { nodes: [{}] })
  for (const node of cluster.nodes)
    for (const [image, targets] of Object.entries(IMAGES)) {
      node.imageVolumes.set(image, targets)
      if (isOnNode) node.builtImages.add(image)
    }
  return {
    cluster,
    deploy: (image: string, keys: object = {}, ...flags: readonly string[]) => {
      const file = { services: { db: { image, ...keys } }, volumes: { data: {} } }
      return cluster.deploy({ 'compose.yml': JSON.stringify(file) }, ...flags)
    },
    volumes: () =>
      cluster.running(cluster.store.view(tx => tx.resolve('service', 'app_db').id))[0]?.status
        ?.anonymousVolumes?.names ?? {},
    losses: () => JSON.stringify(cluster.store.events.filter(it => it.action === 'volume-lost')),
  }
}

t.test(
  'an image that no node has is reported once it runs, and a rollback finds the data',
  async t => {
    const { cluster, deploy, volumes, losses } = await aStack(t, { isOnNode: false })
    await deploy('postgres:17')
    const first = volumes()
    const text = `volume ${first[OLD]}, which is left behind on n1; to mount it again, add "- ${OLD}"`
    t.match(await deploy('postgres:18'), { exit: 0, output: text })
    t.match(losses(), `volume ${first[OLD]}, which is left behind`)
    const reported = losses()
    t.notMatch((await deploy('postgres:18', { environment: ['A=1'] })).output, /left behind/)
    t.equal(losses(), reported)
    t.equal((await cluster.skein('stack', 'rollback', '--to', '1', 'app')).exit, 0)
    t.same(volumes(), first)
  },
)

t.test('the plan marks a dropped volume, and the advised line mounts it again', async t => {
  const { deploy, volumes } = await aStack(t, { isOnNode: true })
  await deploy('app:1')
  const first = volumes()
  const plan = await deploy('app:2', {}, '--dry-run', '--fail-on', 'data-left-behind')
  t.not(plan.exit, 0)
  t.match(plan.output, `anonymous volume ${first['/state']}`)
  t.equal((await deploy('app:2')).exit, 0)
  t.notMatch((await deploy('app:2', { volumes: ['/state'] })).output, /left behind/)
  t.same(volumes(), first)
})

t.test('a database that would start empty is rejected unless it is forced', async t => {
  const { cluster, deploy, volumes } = await aStack(t, { isOnNode: true })
  await deploy('postgres:17')
  const first = volumes()
  t.match(await deploy('postgres:18'), { exit: 1, output: /does not declare VOLUME.*--force/s })
  const update = await cluster.skein('service', 'update', '--image', 'postgres:18', 'app_db')
  t.match(update, { exit: 1, output: /does not declare VOLUME/ })
  t.equal((await deploy('postgres:18', {}, '--force')).exit, 0)
  t.equal((await deploy('postgres:17')).exit, 0, 'the way back is open')
  t.same(volumes(), first)
})

t.test('a named volume that a database no longer uses is rejected too', async t => {
  const { deploy } = await aStack(t, { isOnNode: true })
  const keys = { volumes: [`data:${OLD}`] }
  await deploy('postgres:17', keys)
  const output = `may be used instead of volume app_data at ${OLD}`
  t.match(await deploy('postgres:18', keys), { exit: 1, output })
  t.match(await deploy('postgres:18', { ...keys, environment: { PGDATA: OLD } }), { exit: 0 })
})

for (const isOnNode of [true, false])
  t.test(`a new VOLUME beside a named volume is reported (on the node: ${isOnNode})`, async t => {
    const { deploy, losses } = await aStack(t, { isOnNode })
    const keys = { volumes: ['data:/files'] }
    await deploy('app:2', keys)
    t.match(await deploy('app:3', keys), { exit: 0, output: /hides that part of volume app_data/ })
    t.match(losses(), /hides that part/)
    t.match(await deploy('app:4', keys), { exit: 0, output: /mount the data at \/elsewhere/ })
  })
