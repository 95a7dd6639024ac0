// Goal: replicas that a Compose file deploys get separate volumes only if the file says so.
// Method: deploy with the real CLI to simulated nodes, and look at the volumes on their disks.
import t from 'tap'
import { aCluster, type SimulatedCluster } from './cluster.ts'

const WEB = { image: 'site:1', volumes: ['data:/uploads'], deploy: { replicas: 3 } }
const REJECTED = { exit: 1, output: /shared: true.*shared: false/s }

const file = (web: object = {}, others: object = {}, data: object = {}) => ({
  'compose.yml': JSON.stringify({
    services: { web: { ...WEB, ...web }, ...others },
    volumes: { data },
  }),
})
const setting = (data: object) => ({ 'x-skein': { volumes: { data } } })
const placed = (placement: object) => ({ deploy: { replicas: 3, placement } })
const copies = ({ nodes }: SimulatedCluster): number =>
  nodes.filter(({ disk }) => disk.hasData('app_data')).length

for (const [choice, expected] of [
  [true, 1],
  [false, 3],
] as const)
  t.test(`a new service is rejected until it has the error's line shared: ${choice}`, async t => {
    const cluster = await aCluster(t)
    for (const flags of [['--dry-run'], ['--force']])
      t.match(await cluster.deploy(file(), ...flags), REJECTED, flags.join())
    const { exit, output } = await cluster.deploy(file())
    t.same([exit, cluster.store.view(tx => tx.list('service'))], [1, []])
    const line = new RegExp(`x-skein: {[^}]*shared: ${choice} } } }`).exec(output)?.[0]
    const text = `services:
  web:
    image: site:1
    volumes: ["data:/uploads"]
    deploy: { replicas: 3 }
    ${line}
volumes: { data: {} }`
    t.match(await cluster.deploy({ 'compose.yml': text }), { exit: 0 })
    t.equal(copies(cluster), expected)
  })

t.test('the size of the cluster and the source of the count make no difference', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  t.match(await cluster.deploy(file()), REJECTED)
  t.match(await cluster.deploy(file({ deploy: undefined, scale: 2 })), REJECTED)
})

t.test('a file that leaves no doubt needs no line', async t => {
  const cluster = await aCluster(t)
  const nfs = { driver_opts: { type: 'nfs', o: 'addr=nfs.test', device: ':/data' } }
  const templated = { type: 'volume', source: 'data', target: '/uploads' }
  for (const [title, files] of Object.entries({
    global: file({ deploy: { mode: 'global' } }),
    'a templated name': file({ volumes: [templated] }, {}, { name: 'data-{{.Task.Slot}}' }),
    per_slot: file(setting({ per_slot: true })),
    'preferred locality': file(setting({ locality: 'preferred' })),
    'a limit per node': file(placed({ max_replicas_per_node: 1 })),
    'a spread preference': file(placed({ preferences: [{ spread: 'node.labels.zone' }] })),
    'a host port': file({ ports: [{ target: 80, published: 80, mode: 'host' }] }),
    'network storage': file({}, {}, nfs),
    'a read-only mount': file({ volumes: ['data:/uploads:ro'] }),
    'a second service': file({}, { worker: { image: 'worker:1', volumes: ['data:/in'] } }),
  }))
    t.match(await cluster.deploy(files, '--dry-run'), { exit: 0 }, title)
})

for (const isRemote of [false, true])
  t.test(`a relative path needs no line (remote: ${isRemote})`, async t => {
    const cluster = await aCluster(t, { isRemote })
    t.match(await cluster.deploy(file({ volumes: ['./uploads:/uploads'] })), { exit: 0 })
  })

t.test('added replicas share the data that exists', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(file({ deploy: { replicas: 1 } }))
  t.match(await cluster.deploy(file()), { exit: 0 })
  t.equal(copies(cluster), 1)
})

t.test('a service that has separate copies keeps them without the line', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(file(placed({ max_replicas_per_node: 1 })))
  for (const web of [{}, { image: 'site:2' }, { deploy: { replicas: 0 } }, {}])
    t.match(await cluster.deploy(file(web)), { exit: 0 }, JSON.stringify(web))
  t.equal(copies(cluster), 3)
})

for (const [title, before] of [
  ['gains the volume', { volumes: [] }],
  ['gets its first replicas', { deploy: { replicas: 0 } }],
] as const)
  t.test(`a service that ${title} needs the line too`, async t => {
    const cluster = await aCluster(t)
    t.match(await cluster.deploy(file(before)), { exit: 0 })
    t.match(await cluster.deploy(file()), REJECTED)
  })

t.test('service create gives each replica a copy, as Swarm does', async t => {
  const cluster = await aCluster(t)
  const flags = '--name web --replicas 3 --mount source=app_data,target=/uploads'.split(' ')
  t.match(await cluster.skein('service', 'create', ...flags, 'site:1'), { exit: 0 })
  t.equal(copies(cluster), 3)
})
