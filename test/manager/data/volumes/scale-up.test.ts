// Goal: a replica gets an empty volume in place of existing data only if the file declares that.
// Method: deploy compose files, and run the leader's loops on three nodes in virtual time.
import t, { type Test } from 'tap'
import { replaceSlot } from '../../../../manager/api/service/replace.ts'
import { aDirectoryWorld } from '../paths/directory-world.ts'

const ONE_PER_NODE = 'placement: { max_replicas_per_node: 1 }'

const file = (replicas: number, { image = 'app:1', deploy = '', volume = 'data' } = {}): string =>
  `  db: { image: '${image}', volumes: ['${volume}:/data'], deploy: { replicas: ${replicas}, ${deploy} } }
volumes: { ${volume}: {} }`

async function deployed(t: Test, first: string) {
  const p = await aDirectoryWorld(t, first)
  await p.settle()
  const nodesAfter = async (text: string): Promise<readonly string[]> => {
    await p.deploy(text)
    await p.settle()
    return p.where('db')
  }
  return { p, nodesAfter, home: p.where('db')[0] ?? '' }
}

for (const from of [0, 1])
  t.test(`replicas that are added to ${from} share the only copy`, async t => {
    const { nodesAfter, home } = await deployed(t, file(1))
    await nodesAfter(file(from))
    t.same(await nodesAfter(file(3)), [home, home, home])
  })

t.test('one replica per node declares separate copies, even after sharing', async t => {
  const { p, nodesAfter, home } = await deployed(t, file(1))
  await nodesAfter(file(3))
  await nodesAfter(file(1))
  await nodesAfter(file(3, { deploy: ONE_PER_NODE }))
  const { copies } = p.volume('shop_data')
  t.equal(new Set(copies.map(({ nodeId }) => nodeId)).size, 3)
  t.match(copies[0], { nodeId: home, owner: 'shop_db.1' })
})

t.test('a server that cannot share its directory must declare separate copies', async t => {
  const image = 'redis:8'
  const { p, nodesAfter } = await deployed(t, file(1, { image }))
  await t.rejects(p.deploy(file(2, { image })), /separate, empty database/)
  await nodesAfter(file(0, { image }))
  await t.rejects(p.deploy(file(2, { image })), /separate, empty database/)
  await t.resolves(p.deploy(file(2, { image, deploy: ONE_PER_NODE })))
})

t.test('a first deploy gives each replica a copy, and says so', async t => {
  const { p, nodesAfter } = await deployed(t, file(0, { volume: 'other' }))
  t.match(
    JSON.stringify(await p.deploy(file(2))),
    /each of the 2 tasks of shop_db has its own copy/,
  )
  await p.settle()
  t.equal(new Set(await nodesAfter(file(3))).size, 3)
})

t.test('a replica can be replaced only when it no longer shares its copy', async t => {
  const { p, nodesAfter, home } = await deployed(t, file(1))
  await nodesAfter(file(2))
  await p.lose(home)
  await t.rejects(
    p.during(replaceSlot(p.deps, { id: 'shop_db', slot: 1, dryRun: true })),
    /volume shop_data/,
  )
  await nodesAfter(file(1))
  const { toNode } = await p.during(replaceSlot(p.deps, { id: 'shop_db', slot: 0, dryRun: false }))
  t.same(await nodesAfter(file(2)), [toNode, toNode])
})

t.test('a volume that is renamed in the file stays, and renaming it back finds it', async t => {
  const { p, nodesAfter, home } = await deployed(t, file(1))
  const { id, copies } = p.volume('shop_data')
  const deploy = `placement: { constraints: ['node.id!=${home}'] }`
  t.notSame(await nodesAfter(file(1, { volume: 'other', deploy })), [home])
  t.same(await nodesAfter(file(1)), [home])
  t.has(p.volume('shop_data'), { id, copies })
})

const CACHE = `redis-server --save "" --appendonly no`

for (const [before, after, scales] of [
  [CACHE, CACHE, true],
  ['redis-server', CACHE, false],
  [CACHE, `${CACHE} --appendonly yes`, false],
  [CACHE, `${CACHE} --save 60 1`, false],
  [CACHE, 'redis-server /etc/redis.conf --save ""', false],
  [CACHE, '--save ""', true],
] as const)
  t.test(`Redis ${scales ? 'scales' : 'does not scale'} from ${before} to ${after}`, async t => {
    const redis = (replicas: number, command: string): string =>
      file(replicas, { image: 'redis:8' }).replace('image:', `command: '${command}', image:`)
    const { p, nodesAfter } = await deployed(t, redis(1, before))
    if (scales) t.same((await nodesAfter(redis(3, after))).toSorted(), ['n1', 'n2', 'n3'])
    else await t.rejects(p.deploy(redis(3, after)), /separate, empty database/)
  })
