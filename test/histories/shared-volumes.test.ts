// Goal: a service that shares another one's volume runs on its data, and the plan says so once.
// Method: deploy with the real CLI to simulated nodes.
import t from 'tap'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isDesired } from '../../services/task/task.ts'
import { aCluster } from './cluster.ts'

const SPREAD = 'placement: { preferences: [{ spread: node.labels.zone }] }'
const file = (deploy: string, mount: string, writer = '') => ({
  'compose.yml': `services:
  site:
    image: "site:1"
    volumes: ["html:/html"]
    deploy: { ${writer} placement: { constraints: [node.hostname == n3] } }
  proxy: { image: "proxy:1", volumes: ["${mount}"], deploy: { ${deploy} } }
volumes: { html: {} }`,
})

for (const [mount, writer] of [
  ['html:/html:ro', ''],
  ['html:/html', ''],
  ['html:/html:ro', 'mode: global,'],
] as const)
  t.test(`replicas of a global service follow the writer: ${writer} ${mount}`, async t => {
    const cluster = await aCluster(t)
    await cluster.deploy(file('mode: global', '/html', writer))
    await cluster.deploy(file('mode: global', mount, writer))
    const { exit, output } = await cluster.deploy(file('replicas: 2', mount, writer))
    const [tasks, volumes] = cluster.store.view(tx => [tx.list('task'), tx.list('volume')] as const)
    const copies = volumes.find(volume => nameOf(volume) === 'app_html')?.copies ?? []
    const nodeIds = [...tasks.filter(isDesired), ...copies].map(({ nodeId }) => nodeId)
    t.same([exit, [...new Set(nodeIds)]], [0, ['n3']])
    t.notMatch(output, /keeps the data in .* on n[12]/)
  })

t.test('a dry run has the warnings of the deploy, and later deploys count the advice', async t => {
  const cluster = await aCluster(t)
  const warned = async (files: Record<string, string>, ...flags: string[]) => {
    const { output } = await cluster.deploy(files, ...flags)
    // Only a real deploy ends by repeating the plan's marks (see volume-typo.test.ts).
    const lines = output.split('\n').filter(line => !/^Warning: .*: data left behind: /.test(line))
    return lines.filter(line => /^Warning|left behind/.test(line))
  }
  await cluster.deploy(file('replicas: 1', 'html:/html'))
  await cluster.deploy(file('replicas: 1', '/html'))
  await cluster.deploy(file('mode: global', '/html'))
  for (const [deploy, expected] of [
    ['mode: global', /separate, empty volume/],
    ['replicas: 2', /has data on n3.* x-skein\.volumes\.html\.shared/],
  ] as const) {
    const planned = await warned(file(deploy, 'html:/html:ro'), '--dry-run')
    t.match(planned.join('\n'), expected)
    t.same(planned, [...new Set(planned)])
    t.same(await warned(file(deploy, 'html:/html:ro')), planned)
  }
  t.same(await warned(file('replicas: 2', 'html:/html:ro')), [])
})

t.test('a plan does not list the copies that settling a volume has set aside', async t => {
  const cluster = await aCluster(t)
  const copies = (replicas: number, version: number) => ({
    'compose.yml': `services:
  site: { image: "site:${version}", volumes: ["html:/html"], deploy: { replicas: ${replicas}, ${SPREAD} } }
volumes: { html: {} }`,
  })
  await cluster.deploy(copies(3, 1))
  await cluster.deploy(copies(0, 1))
  const settled = await cluster.skein('volume', 'settle', 'app_html', '--node', 'n3')
  t.equal(settled.exit, 0, settled.output)
  t.match((await cluster.deploy(copies(1, 2), '--dry-run')).output, /data: volume app_html on n3\n/)
})

t.test('the plan says that replicas on one volume cannot all bind a host port', async t => {
  const web = (replicas: number, ports = '', placement = '') => ({
    'compose.yml': `services:
  web: { image: "web:1", volumes: ["html:/html"], ports: [${ports}], deploy: { replicas: ${replicas}, ${placement} } }
volumes: { html: {} }`,
  })
  const withPort = web(2, '{ target: 80, published: 8080, mode: host }')
  for (const [history, isBlocked] of [
    [[1, 2], true],
    [[1], false],
    [[2], false],
  ] as const) {
    const cluster = await aCluster(t)
    const placement = history[0] > 1 ? SPREAD : ''
    for (const replicas of history) await cluster.deploy(web(replicas, '', placement))
    const { exit, output } = await cluster.deploy(withPort)
    const isAnnounced = /only one of them can bind host port 8080/.test(output)
    t.same([exit !== 0, isAnnounced], [isBlocked, isBlocked], `after ${history.join(' and ')}`)
  }
})
