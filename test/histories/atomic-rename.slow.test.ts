// Goal: an atomic deploy that renames a service never stays in effect if the new service crashes.
// Method: deploy with the real CLI to a simulated node, on which the second image exits.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const VOLUME = 'volumes: ["html:/html"],'
const PORT = 'ports: ["8090:80"],'
const ROUTE = 'x-skein: { routes: [{ host: a.test, port: 80 }] },'
const CHECK = 'healthcheck: { test: [CMD, check] },'
const restart = (policy: string): string => `deploy: { restart_policy: { ${policy} } },`

interface Rename {
  readonly keys: string
  /** How long each new container runs. */
  readonly seconds: number
  readonly hasDependent?: boolean
}

const RENAMES: readonly Rename[] = [
  ...['', CHECK].flatMap(check =>
    [1, 4].flatMap(seconds => [
      ...['', VOLUME, PORT, ROUTE].map(keys => ({ keys: keys + check, seconds })),
      ...['', VOLUME + PORT].map(keys => ({ keys: keys + check, seconds, hasDependent: true })),
    ]),
  ),
  ...['', VOLUME, ROUTE].flatMap(keys => [
    { keys: keys + restart('condition: none'), seconds: 4 },
    { keys: keys + restart('delay: 70s'), seconds: 4 },
    { keys, seconds: 40 },
  ]),
]

function fileOf({ keys, hasDependent }: Rename, name: string, version: number) {
  return {
    'compose.yml': `services:
  db: { image: "store:1" }
  ${name}: { ${keys} image: "site:${version}", depends_on: [db] }
  ${hasDependent ? `proxy: { image: "proxy:1", depends_on: [${name}] }` : ''}
volumes: { html: {} }`,
  }
}

async function deployRename(t: Test, rename: Rename, crashes = Infinity) {
  const cluster = await aCluster(t, { nodes: [{}] })
  for (const node of cluster.nodes) {
    const { details } = node
    node.details = (task, state) => ({
      ...details(task, state),
      container: { listeners: { ports: [80] } },
    })
    node.stopMs = () => SECOND
    const doomed = new Set<string>()
    node.onReport = (task, state) => {
      if (state !== TaskState.RUNNING || !task.spec?.container?.image.startsWith('site:2')) return
      if (doomed.has(task.id) || doomed.size >= crashes) return
      doomed.add(task.id)
      cluster.clock.after(rename.seconds * SECOND, () => node.report(task, TaskState.FAILED))
    }
  }
  await cluster.deploy(fileOf(rename, 'site', 1))
  await cluster.run(70 * SECOND)
  const flags = ['--prune', '--atomic', '--wait-watch']
  const { exit, output } = await cluster.deploy(fileOf(rename, 'renamed', 2), ...flags)
  await cluster.run(10 * SECOND)
  const names = cluster.store.view(tx => tx.list('service').map(nameOf))
  return { result: [exit, names.filter(name => /site|renamed/.test(name))], output }
}

for (const rename of RENAMES)
  t.test(`a rename is rolled back: ${JSON.stringify(rename)}`, async t => {
    const { result, output } = await deployRename(t, rename)
    if (!t.same(result, [4, ['app_site']])) t.comment(output)
  })

t.test('a rename stays if the new service recovers from one late crash', async t => {
  const { result } = await deployRename(t, { keys: VOLUME, seconds: 58 }, 1)
  t.same(result, [0, ['app_renamed']])
})
