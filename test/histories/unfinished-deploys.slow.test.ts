// Goal: a deploy succeeds only once its ports and routes have passed, and its networks are empty.
// Method: deploy with the real CLI to simulated nodes, whose containers all listen on port 80.
import t, { type Test } from 'tap'
import { keptPorts } from '../../manager/allocator/ports.ts'
import { pendingMoves } from '../../manager/routes/moves.ts'
import { TaskState } from '../../proto/index.ts'
import { isReachedOnlyByName } from '../../services/task/listening.ts'
import { isRunnable } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

async function aStack(t: Test, first: string, ports = [80]) {
  const cluster = await aCluster(t, { nodes: [{}] })
  for (const node of cluster.nodes) {
    const { details } = node
    node.details = (task, state) => ({
      ...details(task, state),
      // An agent looks for listeners only if the task's spec has ports or routes.
      container: isReachedOnlyByName(task) ? {} : { listeners: { ports } },
    })
    node.stopMs = () => 2 * SECOND
  }
  const deploy = (file: string, ...flags: string[]) =>
    cluster.deploy({ 'compose.yml': file }, '--prune', ...flags)
  t.equal((await deploy(first)).exit, 0)
  const list = <K extends 'service' | 'task'>(kind: K) => cluster.store.view(tx => tx.list(kind))
  return { cluster, deploy, list }
}

const PUBLISHED = 'services: { web: { image: "web:1", ports: ["8090:80"] } }'
const behindProxy = (target: number, version = 1): string => `services:
  web: { image: "web:${version}", volumes: ["data:/data"] }
  proxy: { image: "proxy:1", depends_on: [web], ports: ["8090:${target}"] }
volumes: { data: {} }`
const renamed = (target: number): string =>
  `services: { site: { image: "web:1", ports: ["8090:${target}"] } }`

t.test('a port stays with its service while the successor does not listen', async t => {
  const { cluster, deploy, list } = await aStack(t, PUBLISHED)
  const kept = () => list('service').flatMap(keptPorts).length
  const failed = await deploy(behindProxy(81))
  t.match(failed, { exit: 1, output: /app_proxy: cannot take over .*nothing listens on port 81/ })
  t.match((await cluster.skein('status')).output, /port 8090 .*nothing listens on port 81/)
  t.equal((await deploy(behindProxy(81))).exit, 1, 'a repeated deploy fails too')
  t.same([(await deploy(behindProxy(81, 2))).exit, kept()], [1, 1], 'a stop-first update')
  t.same([(await deploy(behindProxy(80, 2))).exit, kept()], [0, 0])
})

t.test('an atomic rename is rolled back if the successor does not listen', async t => {
  const { deploy, list } = await aStack(t, PUBLISHED)
  t.match((await deploy(renamed(81), '--atomic')).output, /rolled back to revision 1/)
  t.match(list('service'), { length: 1, 0: { spec: { annotations: { name: 'app_web' } } } })
})

t.test('a successor need not open a port that has never been open', async t => {
  const { deploy } = await aStack(t, PUBLISHED, [])
  t.equal((await deploy(renamed(80))).exit, 0)
})

t.test('a route stays with its service while the successor does not listen', async t => {
  const route = (port: number) => `x-skein: { routes: [{ host: a.test, port: ${port} }] }`
  const web = (version: number, more = '') =>
    `web: { image: "web:${version}", deploy: { update_config: { order: stop-first } }, ${more} }`
  const file = (version: number) =>
    `services: { ${web(version)}, proxy: { image: "proxy:1", ${route(81)} } }`
  const { cluster, deploy } = await aStack(t, `services: { ${web(1, route(80))} }`)
  t.match(await deploy(file(1)), { exit: 1, output: /cannot take over .*listens on port 81/ })
  await deploy(file(2))
  t.equal(cluster.store.view(pendingMoves).length, 1)
})

const onSubnet = (subnet: number, mode = 'replicated'): string => `services:
  api: { image: "api:1", deploy: { replicas: 3 } }
  web:
    image: web:1
    volumes: ["files:/files"]
    depends_on: [api]
    deploy: { mode: ${mode}, update_config: { monitor: 30s } }
volumes: { files: {} }
networks: { default: { ipam: { config: [{ subnet: 10.${subnet}.0.0/24 }] } } }`

t.test('a deploy returns once the tasks have left a replaced network', async t => {
  const { deploy, list } = await aStack(t, onSubnet(77))
  const { exit, output } = await deploy(onSubnet(78))
  t.equal(exit, 0)
  t.match(output, /replaced twice/)
  t.same(
    list('task')
      .filter(isRunnable)
      .map(({ networks, status }) => [networks.length, status?.state]),
    Array.from({ length: 4 }, () => [1, TaskState.RUNNING]),
  )
})

t.test('a plan marks the interruption of a service whose task is leaving a network', async t => {
  const published = (file: string) => file.replace('web:1', 'web:1\n    ports: ["8090:80"]')
  const { cluster, deploy, list } = await aStack(t, published(onSubnet(77)))
  await deploy(published(onSubnet(78)), '--detach')
  const isLeaving = () =>
    list('task').some(it => it.serviceName === 'app_web' && it.displaced && !isRunnable(it))
  for (let step = 0; step < 200 && !isLeaving(); step++) await cluster.run(SECOND / 2)
  t.ok(isLeaving())
  t.match((await deploy(published(onSubnet(78, 'global')), '--dry-run')).output, /! interruption/)
})

const WITH_VOLUME = `services:
  web: { image: "web:1", volumes: ["data:/data"], ports: ["8090:80"] }
volumes: { data: {} }`

for (const [target, exit, ...flags] of [
  [80, 0],
  [81, 1],
  [81, 4, '--atomic'],
] as const)
  t.test(
    `a service that only gives a port away keeps running: ${target}, exit ${exit}`,
    async t => {
      const { cluster, deploy, list } = await aStack(t, WITH_VOLUME)
      const tasks = () => list('task').filter(({ serviceName }) => serviceName === 'app_web')
      const [first] = tasks()
      const result = await deploy(behindProxy(target), ...flags)
      t.equal(result.exit, exit)
      t.notMatch(result.output, /will be replaced|! interruption/)
      await cluster.run(70 * SECOND)
      const served = tasks().map(it => [it.id, isRunnable(it), it.endpoint?.ports.length])
      t.same(served, [[first?.id, true, exit === 0 ? 0 : 1]])
      t.equal((await deploy(behindProxy(80), '--wait-watch')).exit, 0)
      t.match(tasks(), { length: 1, 0: { id: first?.id, endpoint: { ports: { length: 0 } } } })
    },
  )

t.test('a service keeps running if its port is dropped before it has passed', async t => {
  const { deploy, list } = await aStack(t, WITH_VOLUME)
  const [first] = list('task')
  await deploy(behindProxy(81))
  await deploy(WITH_VOLUME.replace(', ports: ["8090:80"]', ''), '--wait-watch')
  t.match(list('task').filter(isRunnable), { length: 1, 0: { id: first?.id } })
})

t.test('a mistyped port fails every deploy, however often its holder is replaced', async t => {
  const { cluster, deploy } = await aStack(t, WITH_VOLUME)
  for (let version = 2; version < 9; version++) {
    t.match(await deploy(behindProxy(81, version)), { exit: 1, output: /listens on port 81/ })
    await cluster.run(70 * SECOND)
  }
})

t.test('a mistyped port fails a rename whose old service stops first', async t => {
  const { deploy } = await aStack(t, WITH_VOLUME)
  const file = WITH_VOLUME.replace('web: {', 'site: {').replace('8090:80', '8090:81')
  t.match(await deploy(file, '--atomic'), { exit: 4, output: /nothing listens on port 81/ })
})
