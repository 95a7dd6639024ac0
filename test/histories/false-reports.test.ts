// Goal: events and status do not report a loss of data or a bad release that did not happen.
// Method: deploy with the real CLI on simulated nodes, and read the events and the problems.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aCluster } from './cluster.ts'

const file = (image: string, volume: string) => ({
  'compose.yml': JSON.stringify({
    services: { web: { image, volumes: [volume] } },
    volumes: { data: {} },
  }),
})

for (const isRemote of [false, true])
  for (const [before, after, count] of [
    ['./a.conf:/u', './a.conf:/u:ro', 0],
    ['./up:/u', './up:/u:ro', 0],
    ['data:/u', './a.conf:/u:ro', 1],
    ['./up:/u', './conf:/u:ro', 1],
  ] as const)
    t.test(`${before} becomes ${after} (remote client: ${isRemote})`, async t => {
      const cluster = await aCluster(t, { isRemote, nodes: [{}] })
      cluster.write({ 'a.conf': 'a', 'up/photo': 'b', 'conf/c': 'c' })
      await cluster.deploy(file('web:1', before))
      t.match(await cluster.deploy(file('web:1', after)), { exit: 0 })
      t.equal(cluster.store.events.filter(it => it.action === 'data-unmounted').length, count)
    })

for (const isReboot of [true, false])
  t.test(`a new release on its data stops (its host rebooted: ${isReboot})`, async t => {
    const cluster = await aCluster(t, { nodes: [{}, { isWorker: true }] })
    await cluster.skein('node', 'update', '--availability', 'pause', 'n1')
    await cluster.deploy(file('web:1', 'data:/data'))
    await cluster.run(120_000)
    t.match(await cluster.deploy(file('web:2', 'data:/data')), { exit: 0 })
    const node = cluster.agent('n2')
    const tasks = [...node.tasks.values()].filter(it => it.desiredState === TaskState.RUNNING)
    if (isReboot) {
      node.silent = true
      node.cut()
      await cluster.run(8_000)
      node.silent = false
      node.hangs = true
      cluster.connect('n2')
      await cluster.run(1_000)
      node.hangs = false
    }
    for (const task of tasks) node.report(task, TaskState.FAILED)
    await cluster.run(15_000)
    for (const command of [['status'], ['why', 'app_web']]) {
      const { output } = await cluster.skein(...command)
      t.equal(output.includes('has crashed'), !isReboot, output)
    }
  })
