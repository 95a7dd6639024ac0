// Goal: a replica gets an empty volume in place of existing data only if the file declares that,
// and a database gets no second server.
// Method: deploy compose files, and run the leader's loops on three nodes in virtual time.
import t, { type Test } from 'tap'
import { replaceSlot } from '../../../../manager/api/service/replace.ts'
import { updateService } from '../../../../manager/api/service/service.ts'
import { settleVolume } from '../../../../manager/api/volume/volume.ts'
import { make } from '../../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { sharesOneCopy } from '../../../../services/data/shared-copy.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { aDirectoryWorld, LOCAL } from '../paths/directory-world.ts'
import { NODES } from '../paths/path-world.ts'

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

t.test('replicas that have a copy each keep that layout, and the plan says so', async t => {
  const { p, nodesAfter } = await deployed(t, file(2, { deploy: ONE_PER_NODE }))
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

const service = (replicas: number, more = '', shared?: boolean, target = '/data'): string =>
  `  db: { image: 'app:1', volumes: ['data:${target}'], deploy: { replicas: ${replicas} }, ${more}
    ${shared === undefined ? '' : `x-skein: { volumes: { data: { shared: ${shared} } } }`} }
volumes: { data: {} }`

/** Deploys replicas that have separate copies, although their spec no longer asks for that. */
async function undeclared(t: Test, replicas: number) {
  const world = await deployed(t, file(replicas, { deploy: replicas > 1 ? ONE_PER_NODE : '' }))
  await world.nodesAfter(service(replicas))
  return world
}

for (const [more, target] of [
  [`command: [sh, -c, 'redis-server --appendonly yes'],`, '/data'],
  [`command: [sh, -c, 'cd /; exec redis-server --dir /store'],`, '/store'],
  [`command: 'redis-server --save "" --appendonly no',`, '/data'],
  ['environment: [POSTGRES_DB=cluster_admin],', '/var/lib/postgresql/data'],
])
  t.test(`a known server scales only with a declaration: ${more}`, async t => {
    const { p, nodesAfter } = await deployed(t, service(1, more, undefined, target))
    await t.rejects(p.deploy(service(2, more, undefined, target)), /holds a database.*shared/)
    t.same((await nodesAfter(service(3, more, false, target))).toSorted(), NODES)
  })

/** Deploys one replica of an unknown program, on nodes that mark data and report `found`. */
async function withFiles(t: Test, first = service(1)) {
  const { p, nodesAfter } = await deployed(t, '')
  const found: { databases?: string } = {}
  for (const agent of p.world.agents.values()) {
    const { onStream, nodeId } = agent
    agent.onStream = request => {
      if (request.kind !== 'volume' || request.volume.kind !== 'check') return onStream(request)
      const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
      const streamId = request.id
      p.world.dispatcher.attachStream({ nodeId }, make(v1.StreamFrame, { streamId }), theirs)
      const volume = { checked: { mark: 'm', ...found } }
      ours.send(make(v1.StreamFrame, { streamId, volume, end: true }))
    }
  }
  const [home = ''] = await nodesAfter(first)
  return { p, nodesAfter, home, found }
}

for (const databases of ['.', 'pg'])
  t.test(`files that appear in ${databases} prevent scaling, unless it is declared`, async t => {
    const { p, nodesAfter, home, found } = await withFiles(t)
    found.databases = databases
    await t.rejects(p.deploy(service(2)), /volume shop_data holds a database/)
    t.same(await nodesAfter(service(2, '', true)), [home, home])
  })

t.test('replicas that share a database get no sibling, and are reported', async t => {
  const { p, nodesAfter, home, found } = await withFiles(t)
  await nodesAfter(service(2))
  found.databases = '.'
  t.match(await nodesAfter(service(3)), [home, home, /write to one database.*shared: true/])
  const codes = async () => (await problemsIn(p.world)).map(({ code }) => code)
  t.ok((await codes()).includes('database-shared'))
  t.same(await nodesAfter(service(3, '', true)), [home, home, home])
  t.same(await codes(), [])
})

t.test("another service's database among the files does not prevent scaling", async t => {
  const both = (replicas: number): string =>
    `  pg: { image: 'pg:1', volumes: ['data:/data'] }\n${service(replicas)}`
  const { nodesAfter, home, found } = await withFiles(t, both(1))
  found.databases = 'pg'
  t.same(await nodesAfter(both(2)), [home, home])
})

t.test("dump workers share a volume, although they use a database's image", async t => {
  const workers = (replicas: number): string =>
    service(replicas, '', undefined, '/backups').replace('app:1', 'postgres:17')
  const { nodesAfter, home } = await deployed(t, workers(1))
  t.same(await nodesAfter(workers(2)), [home, home])
})

const HISTORIES: Readonly<Record<string, readonly string[]>> = {
  'a first deploy': [],
  'one replica': [service(1)],
  'a stopped service': [service(1), service(0)],
  'replicas that shared': [service(1), service(3)],
  'declared sharing': [service(3, '', true)],
  'declared sharing and a stop': [service(3, '', true), service(0, '', true)],
}
for (const [name, history] of Object.entries(HISTORIES))
  for (const shared of [true, false])
    t.test(`shared: ${shared} decides after ${name}`, async t => {
      const { p, nodesAfter } = await deployed(t, '')
      const used: string[] = []
      for (const text of history) used.push(...(await nodesAfter(text)))
      await nodesAfter(service(3, '', shared))
      await p.world.run(120_000)
      const nodes = p.where('db')
      const [home = nodes[0]] = used
      t.same(nodes.toSorted(), shared ? [home, home, home] : NODES)
      t.equal(sharesOneCopy({}, p.volume('shop_data')), shared)
    })

t.test('the plan names the replicas that leave a shared copy', async t => {
  const { p, home } = await deployed(t, service(2, '', true))
  t.match(
    JSON.stringify(await p.deploy(service(2, '', false))),
    /shop_db.2 will start with an empty/,
  )
  await p.world.run(60_000)
  t.equal(p.where('db')[0], home)
})

t.test('shared: false keeps existing copies, and gives no node two replicas', async t => {
  const { p, nodesAfter } = await undeclared(t, 3)
  const nodes = p.where('db')
  await nodesAfter(service(4, '', false))
  await p.world.run(120_000)
  t.match(p.where('db'), [...nodes, /is not shared, so each replica needs a node/])
})

t.test('shared: true hides no existing copy until the volume is settled', async t => {
  const { p, nodesAfter } = await undeclared(t, 2)
  const nodes = p.where('db')
  t.match(JSON.stringify(await p.deploy(service(3, '', true))), /volume settle shop_data/)
  await p.world.run(120_000)
  t.match(p.where('db'), [...nodes, /choose the copy to use/])
  await nodesAfter(service(0, '', true))
  const [, nodeId = ''] = nodes
  await p.during(settleVolume(p.deps, { id: 'shop_data', nodeId }))
  t.same(await nodesAfter(service(3, '', true)), [nodeId, nodeId, nodeId])
})

for (const [from, notice] of [
  [1, /all 3 tasks of shop_db will run there and share it.*\.shared/],
  [2, /each of the 3 tasks of shop_db has its own copy.*\.shared/],
] as const)
  t.test(`scaling from ${from} and the next plan say which layout applies`, async t => {
    const { p } = await undeclared(t, from)
    const { id, meta, spec } = p.world.store.view(tx => tx.resolve('service', 'shop_db'))
    const request = make(v1.UpdateServiceRequest, { id, specVersion: meta?.specVersion })
    const scaled = make(v1.ServiceSpec, {
      annotations: spec!.annotations,
      task: spec!.task,
      replicated: { replicas: 3 },
    })
    const response = await p.during(updateService(p.deps, { ...request, spec: scaled }, LOCAL))
    t.match(response.dataWarnings.join('\n'), notice)
    await p.settle()
    t.match(JSON.stringify(await p.deploy(service(3), { dryRun: true })), notice)
  })
