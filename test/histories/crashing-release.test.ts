// Goal: the restart of a service's own clients does not excuse its crashes.
// Method: deploy with the real CLI to simulated nodes, on which one image exits at once.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aCluster } from './cluster.ts'

const file = (name: string, version: number) => ({
  'compose.yml': `services:
  db: { image: "store:1" }
  ${name}: { image: "site:${version}", restart: always, depends_on: [db], volumes: ["html:/html"] }
  proxy:
    image: "proxy:${version}"
    depends_on: [${name}]
    volumes: [/cache]
    deploy: { mode: ${version === 1 ? 'replicated' : 'global'} }
volumes: { html: {} }`,
})

for (const [name, ...flags] of [['site'], ['renamed', '--prune', '--atomic']] as const)
  t.test(`a release of ${name} fails while its dependents are updated`, async t => {
    const cluster = await aCluster(t)
    await cluster.deploy(file('site', 1))
    await cluster.run(70_000)
    let crashes = 0
    for (const node of cluster.nodes) {
      node.stopMs = () => 8_000
      node.onReport = (task, state) => {
        if (state !== TaskState.RUNNING || !task.spec?.container?.image.startsWith('site:2')) return
        crashes++
        cluster.clock.after(800, () => node.report(task, TaskState.FAILED))
      }
    }
    const { exit, output } = await cluster.deploy(file(name, 2), '--timeout', '150s', ...flags)
    t.not(exit, 0)
    t.notMatch(output, /retrying, because/)
    t.ok(crashes <= 3, `${crashes} crashes`)
  })
