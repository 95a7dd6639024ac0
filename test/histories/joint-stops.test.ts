// Goal: tasks that have to stop together do so only once their new images are on the nodes.
// Method: deploy with the real CLI to simulated nodes, whose pulls can be slow or fail.
import t, { type Test } from 'tap'
import { type Task, TaskState } from '../../proto/index.ts'
import { isActive } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster, type SimulatedCluster } from './cluster.ts'

const services = (image: string, more: string): string => `services:
  db: { image: "store:1", ${more} }
  api: { image: "api:1", depends_on: [db], ${more} }
  web: { image: "${image}", depends_on: [db], ${more} }`

const EDITS: Record<string, (image: string, version: number) => string> = {
  'an overlapping subnet': (image, version) => `${services(image, '')}
networks: { default: { ipam: { config: [{ subnet: 10.77.0.0/${25 - version} }] } } }`,
  'another export': (image, version) => `${services(image, 'volumes: ["data:/data"]')}
volumes: { data: { driver_opts: { type: nfs, o: addr=files, device: ":/v${version}" } } }`,
}

const imageOf = ({ spec }: Task): string => spec?.container?.image ?? ''

t.test('the plan says that a joint stop takes down a whole group', async t => {
  const cluster = await aCluster(t)
  const file = (bits: number) => ({
    'compose.yml': `services:
  db: { image: "store:1", deploy: { replicas: 3 }, x-skein: { group: store } }
networks: { default: { ipam: { config: [{ subnet: 10.77.0.0/${bits} }] } } }`,
  })
  await cluster.deploy(file(24))
  t.match((await cluster.deploy(file(23), '--dry-run')).output, /the whole group store stops/)
})

for (const [edit, file] of Object.entries(EDITS)) {
  const aStack = async (t: Test) => {
    const cluster = await aCluster(t)
    const deploy = (image: string, version: number, ...flags: string[]) =>
      cluster.deploy({ 'compose.yml': file(image, version) }, ...flags)
    const running = () =>
      cluster.store
        .view(tx => tx.list('task'))
        .filter(task => isActive(task) && task.status?.state === TaskState.RUNNING)
    const ids = () => running().map(({ id }) => id)
    const serviceCount = () => cluster.store.view(tx => tx.list('service').length)
    await deploy('web:1', 1)
    return { cluster, deploy, running, ids, serviceCount, before: ids() }
  }

  t.test(`${edit}: a missing image fails the deploy, and stops nothing`, async t => {
    const { cluster, deploy, ids, before, serviceCount } = await aStack(t)
    for (const node of cluster.nodes)
      node.pull = task => (imageOf(task).startsWith('web:typo') ? 'missing' : 'done')
    const sinceMs = cluster.clock.now()
    const failed = await deploy('web:typo', 2, '--timeout', '40s')
    t.not(failed.exit, 0)
    t.ok(cluster.clock.now() - sinceMs < 30 * SECOND, 'the command does not wait for the others')
    t.match(failed.output, /web:typo.*not found/)
    await cluster.run(30 * SECOND)
    t.same([ids(), serviceCount()], [before, 3])
    const fixed = await deploy('web:2', 2)
    t.equal(fixed.exit, 0)
    t.match(fixed.output, /app_db[^=~]*stop-first, because \w+ \w+ is created again/)
    t.same([ids().length, ids().filter(id => before.includes(id)), serviceCount()], [3, [], 3])
  })

  t.test(`${edit}: a slow pull is a wait, during which the old tasks serve`, async t => {
    const { cluster, deploy, running, ids, before } = await aStack(t)
    for (const node of cluster.nodes)
      node.pull = task => (imageOf(task).startsWith('web:2') ? 'slow' : 'done')
    await deploy('web:2', 2, '--detach')
    await cluster.run(40 * SECOND)
    t.same(ids(), before)
    t.match((await cluster.skein('why', 'app_db')).output, /image of app_web.* n\d/)
    for (const node of cluster.nodes) node.finishPulls()
    await cluster.run(40 * SECOND)
    t.same([ids().length, ids().filter(id => before.includes(id))], [3, []])
    t.ok(running().some(task => imageOf(task).startsWith('web:2')))
  })
}

const onDevice = (options: string) => ({
  'compose.yml': `services: { db: { image: "store:1", volumes: ["data:/data"] } }
volumes: { data: { driver_opts: { ${options} } } }`,
})
const deviceOf = ({ spec }: Task) => spec?.container?.mounts[0]?.volumeOptions['device']
const runningTasks = ({ store }: SimulatedCluster): readonly Task[] =>
  store.view(tx => tx.list('task')).filter(({ status }) => status?.state === TaskState.RUNNING)

t.test('a missing bind device fails the deploy, and stops nothing', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const file = (name: string) => onDevice(`type: none, o: bind, device: ${cluster.project}/${name}`)
  await cluster.deploy({ ...file('old'), 'old/file': '' })
  await cluster.run(5 * SECOND)
  const before = runningTasks(cluster).map(({ id }) => id)
  const failed = await cluster.deploy(file('new'), '--timeout', '40s')
  t.not(failed.exit, 0)
  t.match(failed.output, /new of volume app_data does not exist on n1, so no task was stopped/)
  await cluster.run(30 * SECOND)
  t.same(
    runningTasks(cluster).map(({ id }) => id),
    before,
  )
  const marks = cluster.store.view(tx => tx.list('volume')).flatMap(volume => volume.marks)
  t.notOk(
    marks.some(({ missing }) => missing),
    'the old task could be restarted',
  )
  cluster.write({ 'new/file': '' })
  await cluster.skein('service', 'resume', 'app_db')
  await cluster.run(30 * SECOND)
  t.same(runningTasks(cluster).map(deviceOf), [`${cluster.project}/new`])
})

for (const state of [TaskState.REJECTED, TaskState.FAILED])
  t.test(`the old options return if the new ones cannot be mounted: ${state}`, async t => {
    const cluster = await aCluster(t)
    const file = (path: string) => onDevice(`type: nfs, o: addr=files, device: ":/${path}"`)
    await cluster.deploy(file('old'))
    for (const node of cluster.nodes)
      node.outcome = task => (deviceOf(task) === ':/typo' ? state : TaskState.RUNNING)
    const failed = await cluster.deploy(file('typo'), '--timeout', '40s')
    t.not(failed.exit, 0)
    t.match(failed.output, /a failure rolls the failed tasks back/)
    await cluster.run(20 * SECOND)
    t.same(runningTasks(cluster).map(deviceOf), [':/old'])
  })
