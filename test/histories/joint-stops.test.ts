// Goal: tasks that have to stop together do so only once their new images are on the nodes.
// Method: deploy with the real CLI to simulated nodes, whose pulls can be slow or fail.
import t, { type Test } from 'tap'
import { type Task, TaskState } from '../../proto/index.ts'
import { isActive } from '../../services/model/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const services = (image: string, more: string): string => `services:
  db: { image: "store:1", ${more} }
  web: { image: "${image}", depends_on: [db], ${more} }`

const EDITS: Record<string, (image: string, version: number) => string> = {
  'an overlapping subnet': (image, version) => `${services(image, '')}
networks: { default: { ipam: { config: [{ subnet: 10.77.0.0/${25 - version} }] } } }`,
  'another export': (image, version) => `${services(image, 'volumes: ["data:/data"]')}
volumes: { data: { driver_opts: { type: nfs, o: addr=files, device: ":/v${version}" } } }`,
}

const imageOf = ({ spec }: Task): string => spec?.container?.image ?? ''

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
    const failed = await deploy('web:typo', 2)
    t.not(failed.exit, 0)
    t.match(failed.output, /web:typo.*not found/)
    await cluster.run(30 * SECOND)
    t.same([ids(), serviceCount()], [before, 2])
    const fixed = await deploy('web:2', 2)
    t.equal(fixed.exit, 0, fixed.output)
    t.same([ids().length, ids().filter(id => before.includes(id)), serviceCount()], [2, [], 2])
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
    t.same([ids().length, ids().filter(id => before.includes(id))], [2, []])
    t.ok(running().some(task => imageOf(task).startsWith('web:2')))
  })
}
