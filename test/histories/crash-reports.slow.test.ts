// Goal: status and `why` describe a failed release as it is now, and a reboot is not its failure.
// Method: deploy with the real CLI on simulated nodes, end tasks, and read the reports.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { isRunningAsDesired } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster, type SimulatedCluster } from './cluster.ts'

const file = (image: string, more: object = {}) => ({
  'compose.yml': JSON.stringify({ services: { web: { image, ...more } }, volumes: { data: {} } }),
})
const running = (cluster: SimulatedCluster) =>
  cluster.store.view(tx => tx.list('task')).filter(isRunningAsDesired)

t.test('a release that keeps crashing on its data is reported with its latest cause', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const more = { volumes: ['data:/data'] }
  await cluster.deploy(file('web:1', more))
  await cluster.run(90 * SECOND)
  await cluster.deploy(file('web:2', more))
  const node = cluster.agent('n1')
  const { details } = node
  for (const [exitCode, line] of [
    [1, 'no URL'],
    [1, 'no URL'],
    [2, 'no table'],
  ] as const) {
    const container = { exitCode, lastLogLines: [line] }
    node.details = (task, state) =>
      state === TaskState.FAILED ? { container } : details(task, state)
    for (const task of running(cluster)) node.report(task, TaskState.FAILED)
    do await cluster.run(SECOND)
    while (running(cluster).length === 0)
  }
  for (const command of [['status'], ['why', 'app_web']]) {
    const { output } = await cluster.skein(...command)
    t.match(output, /the new revision was restarted after 3 crashes in a row/)
    t.match(output, /no table/)
    t.notMatch(output, /is serving|no URL|cause: .*code 1/)
  }
})

for (const isReboot of [true, false])
  t.test(`a watched release stops (its host rebooted: ${isReboot})`, async t => {
    const cluster = await aCluster(t, { nodes: [{}, { isWorker: true }] })
    await cluster.skein('node', 'update', '--availability', 'pause', 'n1')
    await cluster.deploy(file('web:1'))
    await cluster.run(90 * SECOND)
    await cluster.deploy(file('web:2'))
    await cluster.run(10 * SECOND)
    const node = cluster.agent('n2')
    const tasks = running(cluster)
    if (isReboot) {
      node.silent = true
      node.cut()
      await cluster.run(8 * SECOND)
      node.silent = false
      node.hangs = true
      cluster.connect('n2')
      await cluster.run(SECOND)
      node.hangs = false
    }
    for (const task of tasks) node.report(task, TaskState.FAILED)
    await cluster.run(20 * SECOND)
    await cluster.deploy(file('web:3'))
    await cluster.skein('service', 'rollback', 'app_web')
    t.same(
      running(cluster).map(task => task.spec?.container?.image),
      [isReboot ? 'web:2' : 'web:1'],
      'a rollback skips only a release that has crashed',
    )
  })
