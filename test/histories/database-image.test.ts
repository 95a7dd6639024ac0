// Goal: a database from a Compose file keeps its pulled image until the user asks for a newer one.
// Method: run the real CLI against simulated nodes, and move every tag in their registry.
import t, { type Test } from 'tap'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const DB = { image: 'postgres', volumes: ['data:/var/lib/postgresql/data'] }
const file = (db: object) => ({
  'compose.yml': JSON.stringify({
    services: { web: { image: 'site' }, db },
    volumes: { data: {} },
  }),
})

async function afterPush(t: Test, db: object) {
  const cluster = await aCluster(t)
  await cluster.deploy(file(db))
  await cluster.run(120 * SECOND)
  const digestOf = (name: string) =>
    cluster.store.view(tx => tx.resolve('service', name)).spec?.task?.container?.imageDigest
  const before = new Map(['app_web', 'app_db'].map(name => [name, digestOf(name)]))
  for (const node of cluster.nodes) node.registryVersion = 'next major version'
  const upgraded = () => [...before.keys()].filter(name => digestOf(name) !== before.get(name))
  return { cluster, upgraded }
}

t.test('only an update that names the image upgrades a database', async t => {
  const { cluster, upgraded } = await afterPush(t, DB)
  t.match(await cluster.deploy(file({ ...DB, environment: { LEVEL: 'debug' } })), {
    exit: 0,
    output: /a newer postgres may not be.*skein service update --image postgres app_db/s,
  })
  t.strictSame(upgraded(), ['app_web'])
  await cluster.skein('service', 'update', '--image', 'postgres', 'app_db')
  t.strictSame(upgraded(), ['app_web', 'app_db'])
})

for (const [title, db, expected] of [
  ['a database without a mount keeps its image', { image: 'postgres' }, ['app_web']],
  ['a derived image is recognised by its mount', { ...DB, image: 'shop/store' }, ['app_web']],
  ['pull_policy: always follows the tag', { ...DB, pull_policy: 'always' }, ['app_web', 'app_db']],
] as const)
  t.test(title, async t => {
    const { cluster, upgraded } = await afterPush(t, db)
    await cluster.deploy(file(db))
    t.strictSame(upgraded(), expected)
  })
